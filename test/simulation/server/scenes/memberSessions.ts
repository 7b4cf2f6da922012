/** Scenarios in which a coordinator stalls for longer than the sessions of its members, which keep sending heartbeats. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { HeartbeatApi } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { SyncGroupApi } from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { Effect } from "effect"
import type { Play, Scene } from "./Scene.ts"
import { SHIPPED } from "./slowHosts.ts"

const SESSION_MS = 6_000
const HEARTBEAT_MS = 2_000

/** Joins a group on the first call, and sends a heartbeat on the later ones. */
type Member = (connection: Connection) => Effect.Effect<{ readonly errorCode: number }, ClientError>

const classicMember = (groupId: string): Member => {
  let member: { groupId: string; memberId: string; generationId: number } | undefined
  return Effect.fnUntraced(function* (connection) {
    if (member !== undefined) return yield* connection.request(HeartbeatApi, member)
    const protocols = [{ name: "p", metadata: new Uint8Array(0) }]
    const request = { groupId, sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: 60_000, protocolType: "p", protocols }
    const joined = yield* connection.requestIn(JoinGroupApi, 3, request)
    if (joined.errorCode !== ErrorCode.NONE) return joined
    member = { groupId, memberId: joined.memberId, generationId: joined.generationId }
    return yield* connection.requestIn(SyncGroupApi, 3, member)
  })
}

const memberWithEpoch = (groupId: "consumer" | "share"): Member => {
  let memberEpoch = 0
  return Effect.fnUntraced(function* (connection) {
    const request = { groupId, memberId: "m", memberEpoch, subscribedTopicNames: ["t"] }
    const response =
      groupId === "share"
        ? yield* connection.request(ShareGroupHeartbeatApi, request)
        : yield* connection.request(ConsumerGroupHeartbeatApi, {
            ...request,
            rebalanceTimeoutMs: 60_000,
            topicPartitions: []
          })
    if (response.errorCode === ErrorCode.NONE) memberEpoch = response.memberEpoch
    return response
  })
}

/** All groups have the same coordinator. */
const send = (scene: Scene, member: Member) =>
  Effect.flatMap(makeKafkaClient({ bootstrap: scene.cluster.bootstrap, timeoutMs: 30_000 }), (kafka) =>
    kafka.at(toGroup("any"), (connection) =>
      Effect.flatMap(member(connection), ({ errorCode }) =>
        errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, "The request")
      )
    )
  ).pipe(Effect.scoped)

const survives = (stall: (scene: Scene) => void) => (scene: Scene) => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 1 }))
  const dead = classicMember("dead")
  scene.finish("the join", send(scene, dead))
  const live = [classicMember("classic"), memberWithEpoch("consumer"), memberWithEpoch("share")].map((member) =>
    scene.start(Effect.forever(Effect.andThen(send(scene, member), Effect.sleep(HEARTBEAT_MS))))
  )
  scene.pass(HEARTBEAT_MS * 1.9)
  stall(scene)
  scene.pass(SESSION_MS + HEARTBEAT_MS)
  for (const { exit } of live) scene.must(`a live member stays, but: ${exit}`, exit === undefined)
  const { code } = scene.finish("a late heartbeat", Effect.flip(send(scene, dead)))
  scene.must("a silent member is removed", code === ErrorCode.UNKNOWN_MEMBER_ID)
}

const pause = (forMs: number) => (scene: Scene) => {
  for (const { process } of scene.cluster.nodes) process!.pause()
  scene.pass(forMs)
  for (const { process } of scene.cluster.nodes) process!.resume()
}

const stepClock = (byMs: number) => (scene: Scene) => {
  for (const { process } of scene.cluster.nodes) process!.wallOffsetMs += byMs
}

/** The heartbeats wait in the mailbox, behind the commit of another group. */
const slowCommit = (scene: Scene): void => {
  for (const { node } of scene.cluster.nodes) scene.cluster.disk(node).stall()
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }] }]
  const coordinator = scene.connection(scene.leaderOf("__consumer_offsets"))
  scene.start(Effect.flatMap(coordinator, (one) => one.requestIn(OffsetCommitApi, 9, { groupId: "other", topics })))
  scene.pass(4_500)
  for (const { node } of scene.cluster.nodes) scene.cluster.disk(node).cure()
}

const broker = {
  "offsets.topic.num.partitions": "1",
  "group.initial.rebalance.delay.ms": "0",
  "group.consumer.session.timeout.ms": String(SESSION_MS),
  "group.share.min.session.timeout.ms": String(SESSION_MS),
  "group.share.session.timeout.ms": String(SESSION_MS)
}

export const MEMBER_SESSION_SCENES: ReadonlyArray<Play> = [
  { name: "members outlive a long pause of their coordinator", nodes: 1, broker, play: survives(pause(20_000)) },
  { name: "sessions ignore a clock that steps ahead", nodes: 1, broker, play: survives(stepClock(3_600_000)) },
  { name: "sessions ignore a clock that steps back", nodes: 1, broker, play: survives(stepClock(-3_600_000)) },
  {
    name: "members outlive a pause that ends with their sessions",
    nodes: 1,
    broker,
    play: survives(pause(4_200))
  },
  {
    name: "members outlive a slow write of their coordinator",
    nodes: 3,
    broker: { ...SHIPPED, ...broker },
    play: survives(slowCommit)
  }
]
