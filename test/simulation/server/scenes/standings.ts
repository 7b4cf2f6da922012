/** Scenarios for what a node tells its clients while it cannot make progress (rule 48). */
import { transferController } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Standing } from "@chronik-effect/core/node/Standing.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, Exit } from "effect"
import { diskProblemAt } from "../HealthyMajority.ts"
import { brokerOf } from "../ServerCluster.ts"
import type { Begun, Play, Scene } from "./Scene.ts"
import { Writer } from "./Writer.ts"

const SESSION_MS = 1_000
/** The session expires, and a further one passes. */
const CUT_OFF_MS = 2 * SESSION_MS + 300
const STALL_MS = 400
/** The timeout of every request, which no scenario waits for. */
const timeoutMs = 60_000
const groupId = "g"
const READ_COMMITTED = 1
const broker = {
  "broker.heartbeat.interval.ms": "100",
  "broker.session.timeout.ms": String(SESSION_MS),
  "replica.lag.time.max.ms": "30000",
  "disk.stall.timeout.ms": String(STALL_MS),
  "offsets.topic.num.partitions": "1",
  "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"
}

/** A request whose response is reduced to a short text. */
type Call = (to: Connection) => Effect.Effect<string, ClientError>

const write =
  (name: string, acks = -1): Call =>
  (to) => {
    const topicData = [{ name, partitionData: [{ index: 0, records: buildBatch([{ value: null }]) }] }]
    return Effect.map(to.requestIn(ProduceApi, 11, { acks, timeoutMs, topicData }, timeoutMs), ({ responses }) => {
      const { errorCode, currentLeader } = responses[0]!.partitionResponses[0]!
      return errorName(errorCode) + (currentLeader.leaderId < 0 ? "" : " with a hint")
    })
  }

const writeInTransaction: Call = (to) => {
  const records = buildBatch([{ value: null }], {
    producerId: 7,
    producerEpoch: 0,
    baseSequence: 0,
    transactional: true
  })
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }]
  return Effect.map(
    to.requestIn(ProduceApi, 11, { transactionalId: "x", acks: -1, timeoutMs, topicData }),
    ({ responses }) => errorName(responses[0]!.partitionResponses[0]!.errorCode)
  )
}

const producers: Call = (to) =>
  Effect.map(to.request(DescribeProducersApi, { topics: [{ name: "t", partitionIndexes: [0] }] }), ({ topics }) =>
    errorName(topics[0]!.partitions[0]!.errorCode)
  )

const groups: Call = (to) => Effect.map(to.request(ListGroupsApi, {}), ({ errorCode }) => errorName(errorCode))

const move: Call = (to) => {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, replicas: [1, 2] }] }]
  return Effect.map(to.request(AlterPartitionReassignmentsApi, { timeoutMs, topics }, timeoutMs), ({ responses }) =>
    errorName(responses[0]!.partitions[0]!.errorCode)
  )
}

/** It has no leader epoch, like the fetches of KafkaJS. */
const fetch =
  (topic: string, fetchOffset: number, maxWaitMs = 0, rackId = "", isolationLevel = 0): Call =>
  (to) => {
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000 }] }]
    return Effect.map(
      to.requestIn(FetchApi, 11, { maxWaitMs, minBytes: 1, topics, rackId, isolationLevel }, maxWaitMs),
      ({ responses }) => {
        const { errorCode, records, preferredReadReplica } = responses[0]!.partitions[0]!
        if (errorCode !== ErrorCode.NONE) return errorName(errorCode)
        if (preferredReadReplica >= 0) return `node ${preferredReadReplica}`
        return records!.length > 0 ? "records" : "nothing new"
      }
    )
  }

const offsetAt =
  (name: string, timestamp: number): Call =>
  (to) =>
    Effect.map(
      to.request(ListOffsetsApi, { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex: 0, timestamp }] }] }),
      ({ topics }) => {
        const { errorCode, offset } = topics[0]!.partitions[0]!
        return errorCode === ErrorCode.NONE ? `offset ${offset}` : errorName(errorCode)
      }
    )

const endOfEpoch: Call = (to) =>
  Effect.map(
    to.request(OffsetForLeaderEpochApi, { topics: [{ topic: "t", partitions: [{ partition: 0, leaderEpoch: 0 }] }] }),
    ({ topics }) => errorName(topics[0]!.partitions[0]!.errorCode)
  )

const deleteFirst: Call = (to) =>
  Effect.map(
    to.request(
      DeleteRecordsApi,
      { timeoutMs, topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: 1 }] }] },
      timeoutMs
    ),
    ({ topics }) => errorName(topics[0]!.partitions[0]!.errorCode)
  )

const create =
  (name: string): Call =>
  (to) =>
    Effect.map(
      to.request(CreateTopicsApi, { timeoutMs, topics: [{ name, numPartitions: 1, replicationFactor: 1 }] }, timeoutMs),
      ({ topics }) => errorName(topics[0]!.errorCode)
    )

const commit =
  (committedOffset: number): Call =>
  (to) => {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }]
    return Effect.map(to.requestIn(OffsetCommitApi, 5, { groupId, memberId: "", topics }, timeoutMs), (response) =>
      errorName(response.topics[0]!.partitions[0]!.errorCode)
    )
  }

const committed: Call = (to) =>
  Effect.map(
    to.requestIn(OffsetFetchApi, 5, { groupId, topics: [{ name: "t", partitionIndexes: [0] }] }),
    ({ errorCode, topics }) =>
      errorCode === ErrorCode.NONE ? `offset ${topics[0]!.partitions[0]!.committedOffset}` : errorName(errorCode)
  )

const leaderIn =
  (version: number): Call =>
  (to) =>
    Effect.map(to.requestIn(MetadataApi, version, { topics: [{ name: "t" }] }), ({ topics }) => {
      const { errorCode, leaderId } = topics[0]!.partitions[0]!
      return errorCode === ErrorCode.NONE ? `node ${leaderId}` : errorName(errorCode)
    })

const coordinatorIn =
  (version: number): Call =>
  (to) =>
    Effect.map(to.requestIn(FindCoordinatorApi, version, { key: groupId }), ({ errorCode, nodeId }) =>
      errorCode === ErrorCode.NONE ? `node ${nodeId}` : errorName(errorCode)
    )

const send = (scene: Scene, node: number, call: Call) => scene.start(Effect.flatMap(scene.connection(node), call))

const mustEnd = (scene: Scene, begun: Begun<string, ClientError>, expected: string, withinMs: number): void => {
  scene.until(`a request gets ${expected}`, () => begun.exit !== undefined, withinMs)
  const found = Exit.isSuccess(begun.exit!) ? begun.exit.value : String(begun.exit)
  scene.must(`a request gets ${expected}, not ${found}`, found === expected)
}

const mustGet = (scene: Scene, node: number, call: Call, expected: string, withinMs = 150): void =>
  mustEnd(scene, send(scene, node, call), expected, withinMs)

/** Creates a topic with one record. */
const makeTopic = (scene: Scene, name: string, replicas: ReadonlyArray<number>): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name, assignments: [replicas] }))
  mustGet(scene, replicas[0]!, write(name), "NONE")
  scene.pass(500)
}

/** Returns the coordinator, which also leads "t". */
const makeGroup = (scene: Scene): number => {
  scene.ended("the lookup", send(scene, 1, coordinatorIn(3)))
  const node = scene.leaderOf("__consumer_offsets")
  makeTopic(scene, "t", [node, ...scene.othersThan(node)])
  mustGet(scene, node, commit(1), "NONE")
  return node
}

const NOT_LEADER = "NOT_LEADER_OR_FOLLOWER"

const endsWaitingRequests = (scene: Scene): void => {
  const node = makeGroup(scene)
  const poll = send(scene, node, fetch("t", 1, timeoutMs))
  scene.part(node, scene.othersThan(node))
  const waiting = [
    [poll, NOT_LEADER],
    [send(scene, node, write("t")), NOT_LEADER],
    [send(scene, node, deleteFirst), NOT_LEADER],
    [send(scene, node, commit(2)), "NOT_COORDINATOR"],
    [send(scene, node, create("new")), "REQUEST_TIMED_OUT"]
  ] as const
  scene.pass(1.5 * SESSION_MS)
  const paused = send(scene, node, write("t"))
  scene.must(
    "they wait while the controller may only have changed",
    waiting.every(([{ exit }]) => exit === undefined)
  )
  scene.pass(CUT_OFF_MS - 1.5 * SESSION_MS)
  for (const [begun, expected] of [...waiting, [paused, NOT_LEADER] as const]) mustEnd(scene, begun, expected, 0)
  for (const call of [write("t", 1), writeInTransaction, producers]) mustGet(scene, node, call, NOT_LEADER)
  mustGet(scene, node, groups, "COORDINATOR_NOT_AVAILABLE", 1_100)
  mustGet(scene, node, move, "NOT_CONTROLLER", 1_100)
  mustGet(scene, node, create("newer"), "NOT_CONTROLLER", 1_100)
}

const lastNode = (scene: Scene): void => {
  makeTopic(scene, "t", [1, 2, 3])
  makeTopic(scene, "alone", [1])
  for (const node of [2, 3]) scene.cluster.node(node).crash("killed")
  scene.pass(CUT_OFF_MS)
  mustGet(scene, 1, fetch("t", 0), "records")
  mustGet(scene, 1, offsetAt("t", -2), "offset 0")
  for (const call of [fetch("t", 1), fetch("t", 9), offsetAt("t", -1), offsetAt("t", 2 ** 50), endOfEpoch])
    mustGet(scene, 1, call, NOT_LEADER)
  mustGet(scene, 1, fetch("alone", 1), "nothing new")
  mustGet(scene, 1, fetch("alone", 9), "OFFSET_OUT_OF_RANGE")
  mustGet(scene, 1, offsetAt("alone", -1), "offset 1")
  scene.cluster.node(2).start()
  scene.until("it serves again", () => scene.partition(1, "t")!.standing === "leading")
  mustGet(scene, 1, fetch("t", 1), "nothing new")
}

const openTransaction = (scene: Scene): void => {
  makeTopic(scene, "t", [1, 2, 3])
  const writer = new Writer("x", 1)
  scene.ask("a transaction", (kafka) =>
    Effect.andThen(writer.initialize(kafka, timeoutMs), writer.send(kafka, "t", { value: null }))
  )
  const atStableEnd = fetch("t", 1, 0, "", READ_COMMITTED)
  mustGet(scene, 1, atStableEnd, "nothing new")
  scene.part(1, [2, 3])
  scene.pass(CUT_OFF_MS)
  mustGet(scene, 1, fetch("t", 1), "records")
  mustGet(scene, 1, fetch("t", 0, 0, "", READ_COMMITTED), "records")
  mustGet(scene, 1, atStableEnd, NOT_LEADER)
}

const givenUpChange = (scene: Scene): void => {
  scene.pass(500)
  const node = scene.othersThan(scene.controller)[0]!
  const others = scene.othersThan(node).map((other) => scene.cluster.node(other))
  for (const other of others) other.crash("killed")
  scene.pass(500)
  mustGet(scene, node, create("new"), "REQUEST_TIMED_OUT", CUT_OFF_MS)
  for (const other of others) other.start()
  scene.until("all nodes serve", () => scene.cluster.serves)
  scene.pass(2_000)
  mustGet(scene, node, create("new"), "NONE", 1_000)
}

const beyondStaleEnd = (scene: Scene): void => {
  makeTopic(scene, "t", [1, 2, 3])
  mustGet(scene, 1, fetch("t", 9), "OFFSET_OUT_OF_RANGE")
  scene.part(1, [2, 3])
  scene.pass(SESSION_MS + 200)
  mustGet(scene, 1, fetch("t", 9), NOT_LEADER)
}

const refersClients = (scene: Scene): void => {
  const node = makeGroup(scene)
  const [other, last] = scene.othersThan(node)
  scene.part(node, scene.othersThan(node))
  scene.pass(1.5 * SESSION_MS)
  mustGet(scene, node, leaderIn(6), "LEADER_NOT_AVAILABLE")
  mustGet(scene, node, coordinatorIn(2), "COORDINATOR_NOT_AVAILABLE")
  scene.pass(SESSION_MS)
  mustGet(scene, node, leaderIn(6), `node ${other}`)
  mustGet(scene, node, leaderIn(7), "LEADER_NOT_AVAILABLE")
  const threeTimes: Call = (to) =>
    Effect.map(Effect.all([2, 3, 3].map((version) => coordinatorIn(version)(to))), String)
  mustGet(scene, node, threeTimes, `node ${other},node ${last},node ${other}`)
}

const cutFromController = (scene: Scene): void => {
  const node = makeGroup(scene)
  const others = scene.othersThan(node)
  if (scene.controller === node) scene.ask("the transfer", (kafka) => transferController(kafka, others[0]!))
  scene.pass(500)
  scene.part(node, [scene.controller])
  scene.pass(5_000)
  const twice: Call = (to) => Effect.map(Effect.all([3, 3].map((version) => coordinatorIn(version)(to))), String)
  mustGet(scene, node, twice, others.map((other) => `node ${other}`).join())
}

const frozenController = (scene: Scene): void => {
  const { controller } = scene
  const [leader, follower] = scene.othersThan(controller)
  makeTopic(scene, "t", [leader!, follower!, controller])
  const poll = send(scene, leader!, fetch("t", 1, 4 * SESSION_MS))
  scene.cluster.node(controller).process!.pause()
  mustEnd(scene, poll, "nothing new", 5 * SESSION_MS)
}

const followerFalls = (fault: (scene: Scene, follower: number, leader: number) => void) => (scene: Scene) => {
  const { controller } = scene
  const [leader, follower] = scene.othersThan(controller) as [number, number]
  makeTopic(scene, "t", [leader, follower, controller])
  mustGet(scene, follower, fetch("t", 1), "nothing new")
  const poll = send(scene, follower, fetch("t", 1, timeoutMs))
  scene.pass(10)
  fault(scene, follower, leader)
  mustEnd(scene, poll, NOT_LEADER, 8_000)
  mustGet(scene, follower, fetch("t", 0), NOT_LEADER)
  mustGet(scene, follower, fetch("t", 1, 0, "west"), `node ${leader}`)
  mustGet(scene, follower, producers, "NONE")
}

const stall = (scene: Scene, node: number): void => {
  scene.cluster.disk(node).stall()
  scene.ask("a change that the node must store", (kafka) =>
    createTopic(kafka, { name: "other", assignments: [[scene.controller]] })
  )
  scene.until("the stall is noticed", () => diskProblemAt(scene.cluster.node(node)) === "stalled")
}

const followerReturns = (scene: Scene): void => {
  const { controller } = scene
  const [leader, follower] = scene.othersThan(controller) as [number, number]
  makeTopic(scene, "t", [leader, follower, controller])
  const becomes = (standing: Standing): void =>
    scene.until(`the follower is ${standing}`, () => scene.partition(follower, "t")!.standing === standing)
  scene.part(follower, [leader])
  becomes("behind")
  scene.part(follower, [leader], false)
  becomes("following")
  mustGet(scene, follower, fetch("t", 1), "nothing new")
}

const followerInRack = (scene: Scene): void => {
  const shared = [...brokerOf(scene.kernel.options, scene.cluster.nodes.length), ...Object.entries(broker)]
  for (const one of scene.cluster.nodes)
    one.settings = { broker: new Map([...shared, ["broker.rack", `rack-${one.node}`]]) }
  scene.begin()
  const { controller } = scene
  const [leader, follower] = scene.othersThan(controller) as [number, number]
  makeTopic(scene, "t", [leader, follower, controller])
  const fromRack = (offset: number): Call => fetch("t", offset, 0, `rack-${follower}`)
  for (const offset of [0, 1]) mustGet(scene, leader, fromRack(offset), `node ${follower}`)
  scene.part(follower, [leader])
  mustGet(scene, leader, write("t"), "NONE")
  mustGet(scene, leader, fromRack(0), `node ${follower}`)
  mustGet(scene, leader, fromRack(1), "records")
}

const lostQuorum = (scene: Scene): void => {
  const leader = scene.controller
  const follower = scene.othersThan(leader)[0]!
  makeTopic(scene, "t", [leader, follower])
  scene.part(follower, scene.othersThan(follower))
  mustGet(scene, leader, write("t"), "NOT_ENOUGH_REPLICAS_AFTER_APPEND", SESSION_MS + 500)
  mustGet(scene, leader, fetch("t", 1), "nothing new")
}

const cutFromFollower = (scene: Scene): void => {
  const [leader, follower] = scene.othersThan(scene.controller) as [number, number]
  makeTopic(scene, "t", [leader, follower])
  scene.part(leader, [follower])
  mustGet(scene, leader, write("t"), "NOT_ENOUGH_REPLICAS_AFTER_APPEND", 8_000)
  mustGet(scene, leader, write("t"), "NOT_ENOUGH_REPLICAS")
  mustGet(scene, leader, deleteFirst, "REQUEST_TIMED_OUT")
  scene.part(leader, [follower], false)
  scene.until("it can commit again", () => scene.partition(leader, "t")!.standing === "leading", 2_500)
  mustGet(scene, leader, write("t"), "NONE")
}

const killedLeader = (scene: Scene): void => {
  const leader = scene.controller
  const [next, follower] = scene.othersThan(leader) as [number, number]
  makeTopic(scene, "t", [leader, next, follower])
  scene.cluster.node(leader).crash("killed")
  for (let i = 0; i < 20; i++) mustGet(scene, follower, fetch("t", 0, 0, "west"), "records")
}

const minorityOfTwo = (scene: Scene): void => {
  makeTopic(scene, "t", [1, 2, 3])
  for (const node of [1, 2]) scene.part(node, [3, 4, 5])
  scene.pass(5_000)
  mustGet(scene, 1, leaderIn(6), "node 3")
}

const stalledOnlyReplica = (scene: Scene): void => {
  const node = scene.othersThan(scene.controller)[0]!
  makeTopic(scene, "t", [node])
  scene.cluster.disk(node).stall()
  const writes = [-1, 1].map((acks) => send(scene, node, write("t", acks)))
  for (const begun of writes) mustEnd(scene, begun, "NOT_ENOUGH_REPLICAS_AFTER_APPEND", STALL_MS + 500)
  scene.pass(CUT_OFF_MS)
  mustGet(scene, node, offsetAt("t", -1), "offset 1")
}

/** With `min.insync.replicas=3`, the commit stays in the coordinator's log until the follower returns. */
const blockedCoordinator = (scene: Scene): void => {
  const node = makeGroup(scene)
  const follower = scene.othersThan(node).find((other) => other !== scene.controller)!
  scene.part(follower, scene.othersThan(follower))
  mustGet(scene, node, commit(2), "COORDINATOR_NOT_AVAILABLE", SESSION_MS + 500)
  mustGet(scene, node, committed, "COORDINATOR_NOT_AVAILABLE")
  scene.part(follower, scene.othersThan(follower), false)
  scene.until("the write is committed", () => scene.partition(node, "__consumer_offsets")!.isFullyCommitted)
  mustGet(scene, node, committed, "offset 2")
}

const idleCoordinator = (scene: Scene): void => {
  const node = makeGroup(scene)
  const follower = scene.othersThan(node).find((other) => other !== scene.controller)!
  scene.part(follower, scene.othersThan(follower))
  scene.until("it cannot commit", () => scene.partition(node, "__consumer_offsets")!.standing === "blocked")
  mustGet(scene, node, committed, "offset 1")
  mustGet(scene, node, groups, "NONE")
}

const slowLeader = (scene: Scene): void => {
  makeTopic(scene, "t", [1, 2, 3])
  scene.cluster.disk(1).throttle(300)
  mustGet(scene, 1, write("t", 1), "NONE", 50)
  for (const node of [2, 3]) scene.cluster.disk(node).stall()
  mustGet(scene, 1, write("t", 1), "NONE", 700)
}

const play = (name: string, steps: Play["play"], configs = {}): Play => ({
  name,
  nodes: 3,
  broker: { ...broker, ...configs },
  play: steps
})

export const STANDING_SCENES: ReadonlyArray<Play> = [
  play("a node that is cut off ends all its waiting requests, and gives no leader hint", endsWaitingRequests),
  play("the last of three nodes serves its committed records, but does not say where a shared log ends", lastNode),
  play("a leader that is cut off sends away a consumer that waits for an open transaction", openTransaction),
  play("a node does not forward a change later that it has given up", givenUpChange),
  play("a leader that may have been replaced does not make a consumer reset its offset", beyondStaleEnd),
  play("a node that is cut off names other nodes as the coordinator, and for old clients as the leader", refersClients),
  play("a node that is cut only from the controller names each other node as the coordinator", cutFromController),
  play("a frozen controller does not make healthy leaders send their consumers away", frozenController),
  play(
    "a follower that is cut from its leader sends its consumers away",
    followerFalls((scene, follower, leader) => scene.part(follower, [leader]))
  ),
  play("a follower with a stalled disk sends its consumers away", followerFalls(stall)),
  play("a follower serves consumers again once it reaches its leader", followerReturns),
  {
    ...play(
      "a leader refers a consumer to the follower in its rack, unless that lacks the next record",
      followerInRack
    ),
    startsNodes: true
  },
  play("a follower keeps its consumers while a killed leader is replaced", killedLeader),
  { ...play("a node refers no client to one that is cut off with it", minorityOfTwo), nodes: 5 },
  play("a leader that cannot reach its only follower fails its writes until it can", cutFromFollower),
  play("a leader fails a waiting write once its quorum is gone", lostQuorum),
  play("an only replica with a stalled disk fails its waiting writes, and stays readable", stalledOnlyReplica),
  play("a coordinator that cannot commit fails its requests, and still applies its last write", blockedCoordinator, {
    "min.insync.replicas": "3"
  }),
  play("a coordinator that cannot commit stays readable while it has no pending write", idleCoordinator, {
    "min.insync.replicas": "3"
  }),
  play("a commit satisfies acks=1 before the leader's disk does, and that disk is enough too", slowLeader)
]
