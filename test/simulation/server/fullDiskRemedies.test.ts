/** Every remedy that `disk-full` and the manual name works while all disks are full. */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { alterConfigs, type ConfigChange } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { deleteOffsets, listGroups, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { deleteShareOffsets, setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { createTopic, deleteTopic, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { deleteGroupAndRetries } from "@chronik-effect/client/letters/GroupDeletion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, type Scope } from "effect"
import { expect, test } from "vitest"
import { deleteRecords } from "../../support/DeleteRecords.ts"
import { listOffset } from "../../support/Offsets.ts"
import { makeProducer } from "../../support/Producer.ts"
import { SHARE_GROUP, ShareWorld } from "./clients/ShareWorld.ts"
import { diskProblemAt } from "./HealthyMajority.ts"
import type { ServerNode } from "./ServerNode.ts"
import { playScene, type Scene } from "./scenes/Scene.ts"

const MIB = 1 << 20
/** The reserve is half a segment, and a restart takes 4 MiB of it. */
const WAL = { chunkBytes: MIB / 2, segmentChunks: 24, blockBytesMax: MIB / 4 }
const EXPIRED = { value: new Uint8Array(MIB / 4), timestamp: 1 }
const HELD_RECORDS = 60
const JOBS = "jobs"
const BROKER = {
  "offsets.topic.num.partitions": "1",
  "replica.lag.time.max.ms": "3000"
}

type Call = (kafka: KafkaClient) => Effect.Effect<unknown, ClientError, Scope.Scope>

const set = (name: string, value: string): ConfigChange => ({ _tag: "Set", name, value })
const onTopic =
  (change: ConfigChange): Call =>
  (kafka) =>
    alterConfigs(kafka, { kind: "topic", name: JOBS }, [change])
const onGroup =
  (change: ConfigChange): Call =>
  (kafka) =>
    alterConfigs(kafka, { kind: "group", name: SHARE_GROUP }, [change])
const deleteTheGroup: Call = (kafka) => deleteGroupAndRetries(kafka, SHARE_GROUP)

const finishAs =
  (group: string): Call =>
  (kafka) =>
    Effect.flatMap(listOffset(kafka, JOBS, 0, LATEST), (offset) =>
      setShareOffsets(kafka, group, [{ topic: JOBS, partition: 0, offset }])
    )

/** With `isKept`, the topic has `retention.unfinished=keep`. Otherwise the group keeps its records by default. */
const REMEDIES: Readonly<Record<string, { readonly apply: Call; readonly isKept?: boolean }>> = {
  "deleting the share group": { apply: deleteTheGroup },
  "deleting the slower of two share groups": {
    apply: (kafka) => Effect.andThen(finishAs("faster")(kafka), deleteTheGroup(kafka)),
    isKept: true
  },
  "deleting the group's offsets": { apply: (kafka) => deleteShareOffsets(kafka, SHARE_GROUP, JOBS) },
  "resetting the group's offsets": { apply: finishAs(SHARE_GROUP), isKept: true },
  "changing the group's config": { apply: onGroup({ _tag: "Unset", name: "share.auto.offset.reset" }) },
  "letting unfinished records expire": { apply: onTopic(set("retention.unfinished", "expire")), isKept: true },
  "setting retention.ms": { apply: onTopic(set("retention.ms", "60000")) },
  "setting retention.bytes": { apply: onTopic(set("retention.bytes", "1")), isKept: true },
  "deleting records": { apply: (kafka) => deleteRecords(kafka, JOBS, 0, -1), isKept: true },
  "deleting the topic": { apply: (kafka) => deleteTopic(kafka, JOBS), isKept: true }
}

/** Repeats a write in a new client, ignoring errors, until the condition holds. */
function writeUntil(scene: Scene, what: string, write: Call, holds: (failures: number) => boolean): void {
  const { cluster } = scene
  const client = cluster.makeClient()
  let failures = 0
  const writes = Effect.gen(function* () {
    const kafka = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, waitForBroker: true, timeoutMs: 300 })
    while (true) failures = (yield* Effect.isSuccess(Effect.scoped(write(kafka)))) ? 0 : failures + 1
  })
  scene.start(writes, client)
  scene.until(what, () => holds(failures))
  cluster.network.died(client.process, true)
  client.process.die()
}

const produce =
  (topic: string): Call =>
  (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: false }), (producer) => producer.send(topic, 0, [EXPIRED]))

/** Many partitions make a commit large, so that a few take the last bytes. */
const commit =
  (partitions: number): Call =>
  (kafka) =>
    setGroupOffsets(
      kafka,
      "billing".repeat(partitions === 1 ? 1 : 400),
      Array.from({ length: partitions }, (_, partition) => ({ topic: "wide", partition, offset: 0 }))
    )

const isFull = (node: ServerNode): boolean => diskProblemAt(node) === "full"

const limitedNodes = ({ cluster }: Scene): ReadonlyArray<ServerNode> =>
  cluster.nodes.filter(({ disk }) => disk.space() !== undefined)

function reportSpace({ disk }: ServerNode, totalBytes: number): void {
  disk.space = () => ({ totalBytes, usableBytes: Math.max(0, totalBytes - disk.usedBytes) })
}

/** Uses up the space that the logs have allocated, first with records and then with a consumer's commits. */
function exhaust(scene: Scene): void {
  writeUntil(scene, "records are rejected", produce(JOBS), (failures) => failures > 1)
  for (const partitions of [8, 1]) writeUntil(scene, "commits fail", commit(partitions), (failures) => failures > 1)
  for (const node of limitedNodes(scene))
    writeUntil(scene, "the disk is full", produce(`own${node.node}`), () => isFull(node))
}

function restart(scene: Scene, nodes: ReadonlyArray<ServerNode>): void {
  for (const node of nodes) {
    const space = node.disk.space()
    node.crash("killed")
    if (space !== undefined) reportSpace(node, space.totalBytes)
    node.start()
  }
  scene.until("all nodes are ready", () => scene.cluster.serves, 30_000)
  exhaust(scene)
}

interface Setting {
  readonly nodes: number
  readonly isKept?: boolean | undefined
  /** Whether the disk of node 1, which leads the topic, has no limit. */
  readonly sparesLeader?: boolean | undefined
  readonly broker?: Readonly<Record<string, string>>
}

/** Plays the steps once a share group, whose worker is still a member, has filled all disks with expired records. */
const whenFull = ({ nodes, isKept, sparesLeader, broker }: Setting, steps: (scene: Scene, leave: Call) => void): void =>
  void playScene({
    name: "remedies for a full disk",
    nodes,
    startsNodes: true,
    sets: ["fsyncJitterMs=0.1", "nodeHeartbeatMs=200", "nodeSessionMs=1000", "clockDrift=0"],
    broker: { ...BROKER, ...broker },
    play: (scene) => {
      const { cluster } = scene
      for (const node of cluster.nodes) {
        node.sizes = { wal: WAL }
        node.hasTimeServer = true
      }
      scene.begin()
      const shares = new ShareWorld(cluster, [JOBS])
      const all = scene.othersThan(0)
      scene.ask("the topics and the groups", (kafka) =>
        Effect.gen(function* () {
          const configs = new Map([["segment.bytes", String(MIB)]])
          yield* createTopic(kafka, { name: JOBS, assignments: [all], configs })
          yield* createTopic(kafka, { name: "wide", assignments: Array.from({ length: 8 }, () => [1]) })
          yield* createTopic(kafka, { name: "other", assignments: [all] })
          const kept = new Map([["retention.ms", "-1"]])
          for (const node of all)
            yield* createTopic(kafka, { name: `own${node}`, assignments: [[node]], configs: kept })
          if (isKept) yield* onTopic(set("retention.unfinished", "keep"))(kafka)
          yield* onGroup(set("share.auto.offset.reset", "earliest"))(kafka)
          yield* shares.heartbeat(kafka, "worker", 0)
          yield* commit(1)(kafka)
          yield* Effect.repeat(produce(JOBS)(kafka), { times: HELD_RECORDS })
        })
      )
      scene.pass(2_000)
      for (const node of cluster.nodes.slice(sparesLeader ? 1 : 0)) {
        cluster.disk(node.node).fill(node.disk)
        reportSpace(node, node.disk.usedBytes)
      }
      exhaust(scene)
      steps(scene, (kafka) => shares.heartbeat(kafka, "worker", -1))
    }
  })

function expectRecovery(scene: Scene, remedy: Call): void {
  scene.pass(2_000)
  expect(limitedNodes(scene).every(isFull)).toBe(true)
  scene.ask("the remedy", remedy)
  scene.until("the disks have space", () => !scene.cluster.nodes.some(isFull), 90_000)
  scene.ask("a record and a commit", (kafka) => Effect.andThen(produce("other")(kafka), commit(1)(kafka)))
}

const EVENTS: Readonly<Record<string, (scene: Scene) => void>> = {
  "": () => {},
  " after a restart": (scene) => restart(scene, scene.cluster.nodes),
  " after the leader's restart": (scene) => restart(scene, [scene.cluster.node(scene.leaderOf(JOBS))])
}

const SITUATIONS = [
  [1, ""],
  [1, " after a restart"],
  [3, ""],
  [3, " after a restart"],
  [3, " after the leader's restart"]
] as const

for (const [name, { apply, isKept }] of Object.entries(REMEDIES)) {
  for (const [nodes, event] of SITUATIONS) {
    const isQuick =
      nodes === 1 ? event !== "" : name === "deleting the share group" && event === " after the leader's restart"
    test(`${name} frees ${nodes === 1 ? "one node" : "three nodes"}${event}`, { tags: isQuick ? [] : ["full"] }, () =>
      whenFull({ nodes, isKept }, (scene, leave) => {
        EVENTS[event]!(scene)
        scene.ask("the worker's exit", leave)
        expectRecovery(scene, apply)
      })
    )
  }
}

// DeleteRecords needs a leader that has committed its epoch, and the manual says so.
test.for(["deleting the share group", "setting retention.bytes", "deleting the topic"])(
  "%s frees two followers whose leader has restarted with uncommitted records",
  { tags: ["full"] },
  (name) =>
    whenFull({ nodes: 3, sparesLeader: true }, (scene, leave) => {
      scene.ask("an unacknowledged record", (kafka) =>
        Effect.flatMap(makeProducer(kafka, { idempotent: false, acks: 0 }), (one) => one.send(JOBS, 0, [EXPIRED]))
      )
      scene.pass(100)
      expect(scene.partition(1, JOBS)!.logEndOffset).toBeGreaterThan(scene.partition(2, JOBS)!.logEndOffset)
      restart(scene, [scene.cluster.node(1)])
      scene.ask("the worker's exit", leave)
      expectRecovery(scene, REMEDIES[name]!.apply)
    })
)

test("repeated resets get only their share of the reserve, and a config change still frees the disk", () =>
  whenFull({ nodes: 1 }, (scene) => {
    const reserveBytes = (): number => {
      const file = scene.cluster.node(1).disk.service.open("/data/wal/reserve", "read")
      const bytes = file.size()
      file.close()
      return bytes
    }
    const before = reserveBytes()
    const offsets = Array.from({ length: 8 }, (_, partition) => ({ topic: "wide", partition, offset: 0 }))
    const reset: Call = (kafka) => setShareOffsets(kafka, "long".repeat(250), offsets)
    scene.ask("the first reset", reset)
    const both: Call = (kafka) =>
      Effect.andThen(Effect.ignore(produce("own1")(kafka)), Effect.repeat(reset(kafka), { times: 20 }))
    writeUntil(scene, "resets fail", both, (failures) => failures > 1)
    expect(reserveBytes()).toBeGreaterThan(before / 2)
    expectRecovery(scene, onTopic(set("retention.ms", "60000")))
  }))

test("moving a replica frees a node", { tags: ["full"] }, () =>
  whenFull({ nodes: 3 }, (scene) => {
    for (const node of [2, 3]) {
      scene.cluster.disk(node).cure()
      reportSpace(scene.cluster.node(node), 1024 * MIB)
    }
    scene.until("only node 1 is full", () => scene.cluster.nodes.filter(isFull).length === 1, 90_000)
    expect(scene.ask("the move", (kafka) => reassign(kafka, JOBS, [0], [2, 3]))).toEqual([])
    scene.until("node 1 has space", () => !isFull(scene.cluster.node(1)), 90_000)
    scene.ask("a record", produce("own1"))
  })
)

test.for(["2", "3"])("a group can be deleted with min.insync.replicas=%s", { tags: ["full"] }, (count) =>
  whenFull({ nodes: 3, broker: { "min.insync.replicas": count } }, (scene, leave) =>
    expectRecovery(scene, (kafka) => Effect.andThen(leave(kafka), deleteTheGroup(kafka)))
  )
)

test.for([1, 3])("a crashed worker's session expires on %i full nodes, so that its group can be deleted", (nodes) =>
  whenFull({ nodes }, (scene) => {
    const failure = scene.ask("an early deletion", (kafka) => Effect.flip(deleteTheGroup(kafka)))
    expect(failure.code).toBe(ErrorCode.NON_EMPTY_GROUP)
    scene.pass(45_000)
    expectRecovery(scene, deleteTheGroup)
  })
)

test.for([1, 3])("%i full nodes delete a consumer group and its offsets, but store no commit", (nodes) =>
  whenFull({ nodes }, (scene) => {
    const large = "billing".repeat(400)
    scene.ask("the deletions", (kafka) =>
      Effect.andThen(deleteOffsets(kafka, large, "wide", [0]), deleteGroupAndRetries(kafka, "billing"))
    )
    expect(scene.ask("the groups", listGroups).map(({ groupId }) => groupId)).not.toContain("billing")
    expect(scene.ask("a commit", (kafka) => Effect.flip(commit(8)(kafka))).retriable).toBe(true)
  })
)
