/** Scenarios for transactions, with coordinator failures, late markers and producers that share a transactional id. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { atLeader } from "../../../support/OnePartition.ts"
import { committedOffset, readCommitted } from "../clients/CommittedReads.ts"
import type { Play, Scene } from "./Scene.ts"
import { Writer } from "./Writer.ts"

const TOPIC = "t"
const STATE = "__transaction_state"

const record = (value: string, key?: string) => ({
  value: new TextEncoder().encode(value),
  ...(key === undefined ? {} : { key: new TextEncoder().encode(key) })
})

const makeTopic = (scene: Scene, partitions: number, configs: ReadonlyArray<readonly [string, string]> = []): void => {
  const replicationFactor = scene.cluster.nodes.length
  scene.ask("the topic", (kafka) =>
    createTopic(kafka, { name: TOPIC, partitions, replicationFactor, configs: new Map(configs) })
  )
}

/** Returns everything that a read_committed consumer gets from the start, as one string. */
const committedIn = (scene: Scene, partition = 0): string =>
  scene.ask(`what is committed in ${partition}`, (kafka) =>
    Effect.gen(function* () {
      const all: Array<string> = []
      for (let offset = 0; ;) {
        const { values, next } = yield* readCommitted(kafka, { topic: TOPIC, partition }, offset)
        if (next === offset) return all.join(" ")
        all.push(...values)
        offset = next
      }
    })
  )

/** Returns the error code of a call, or NONE if it succeeds. */
const codeOf = (
  scene: Scene,
  what: string,
  call: (kafka: KafkaClient) => Effect.Effect<unknown, ClientError>
): number =>
  scene.ask(what, (kafka) =>
    Effect.map(Effect.result(call(kafka)), (result) =>
      result._tag === "Success" ? ErrorCode.NONE : result.failure.code
    )
  )

const reads = (scene: Scene, expected: string, partition = 0): void => {
  const found = committedIn(scene, partition)
  scene.must(`readers of partition ${partition} find "${found}", and "${expected}" is committed`, found === expected)
}

const unannounced = (scene: Scene): void => {
  makeTopic(scene, 1)
  const writer = new Writer("a", 1)
  scene.ask("a producer", (kafka) => writer.initialize(kafka))
  const code = codeOf(scene, "a batch", (kafka) => writer.write(kafka, TOPIC, record("lost")))
  scene.must(`a batch outside a transaction is rejected, got code ${code}`, code === ErrorCode.TRANSACTION_ABORTABLE)
  scene.ask("a transaction", (kafka) =>
    Effect.andThen(writer.send(kafka, TOPIC, record("one")), writer.end(kafka, true))
  )
  reads(scene, "one")
}

const open = (scene: Scene): void => {
  makeTopic(scene, 1)
  const [first, second] = [new Writer("a", 1), new Writer("b", 2)]
  scene.ask("two transactions", (kafka) =>
    Effect.gen(function* () {
      yield* first.initialize(kafka)
      yield* second.initialize(kafka)
      yield* first.send(kafka, TOPIC, record("first"))
      yield* second.send(kafka, TOPIC, record("second"))
      yield* second.end(kafka, true)
    })
  )
  scene.pass(500)
  reads(scene, "")
  scene.ask("ending the first", (kafka) => first.end(kafka, false))
  scene.pass(500)
  reads(scene, "second")
}

const fenced = (scene: Scene): void => {
  makeTopic(scene, 1)
  const [before, after] = [new Writer("a", 1), new Writer("a", 1)]
  scene.ask("a producer in the middle of a transaction", (kafka) =>
    Effect.andThen(before.initialize(kafka), before.send(kafka, TOPIC, record("old")))
  )
  scene.ask("another one in its place", (kafka) =>
    Effect.andThen(after.initialize(kafka), after.send(kafka, TOPIC, record("new")))
  )
  const code = codeOf(scene, "a late batch", (kafka) => before.write(kafka, TOPIC, record("late")))
  scene.must(`the old producer is rejected, got code ${code}`, code === ErrorCode.INVALID_PRODUCER_EPOCH)
  scene.ask("the end", (kafka) => after.end(kafka, true))
  scene.pass(500)
  reads(scene, "new")
}

/** Returns the partition of the transaction state topic that holds the only transactional id. */
const coordinatedBy = (scene: Scene): number =>
  [0, 1].findIndex((partition) =>
    scene.cluster.nodes.some(({ node }) => (scene.partition(node, STATE, partition)?.logEndOffset ?? 0) > 0)
  )

const coordinatorOf = (scene: Scene): number => scene.leaderOf(STATE, coordinatedBy(scene))

/** Commits a transaction across all partitions while the coordinator cannot reach the leader of one of them. */
const halfMarked = (scene: Scene, timeoutMs?: number): { readonly coordinator: number; readonly far: number } => {
  makeTopic(scene, 3)
  const writer = new Writer("a", 2)
  scene.ask("a transaction", (kafka) =>
    Effect.gen(function* () {
      yield* writer.initialize(kafka, timeoutMs)
      for (const partition of [0, 1, 2]) yield* writer.send(kafka, TOPIC, record(`in-${partition}`), partition)
    })
  )
  const coordinator = coordinatorOf(scene)
  const leaders = [0, 1, 2].map((partition) => scene.leaderOf(TOPIC, partition))
  const far = leaders.find((leader) => leader !== coordinator && leader !== scene.controller) ?? -1
  scene.must("another node leads a partition", far > 0)
  scene.part(coordinator, [far])
  scene.ask("its end", (kafka) => writer.end(kafka, true))
  return { coordinator, far }
}

const inherited = (scene: Scene): void => {
  const { coordinator, far } = halfMarked(scene)
  // Crash the host, because the kernel of a killed process would still send what it had written.
  scene.cluster.node(coordinator).crash("lost")
  scene.pass(50)
  scene.part(coordinator, [far], false)
  scene.pass(1_000)
  for (const partition of [0, 1, 2]) reads(scene, `in-${partition}`, partition)
}

const decided = (scene: Scene): void => {
  const { coordinator, far } = halfMarked(scene, 400)
  scene.pass(600)
  scene.part(coordinator, [far], false)
  scene.pass(3_000)
  for (const partition of [0, 1, 2]) reads(scene, `in-${partition}`, partition)
}

/**
 * The coordinator first cannot reach the transaction's only partition, and then any other node. When it is back it
 * reloads its log, and its earlier attempt must have been canceled, because two transactions look alike in transactions
 * v1.
 */
const begunTwice = (scene: Scene): void => {
  const writer = new Writer("a", 1)
  scene.ask("a producer", (kafka) => writer.initialize(kafka))
  const coordinator = coordinatorOf(scene)
  const others = scene.cluster.nodes.map(({ node }) => node).filter((node) => node !== coordinator)
  const [third, far] = scene.controller === others[0] ? [others[0]!, others[1]!] : [others[1]!, others[0]!]
  scene.ask("a topic elsewhere", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [[far]] }))
  scene.ask("a transaction", (kafka) => writer.send(kafka, TOPIC, record("one")))
  const epoch = () => scene.partition(coordinator, STATE, coordinatedBy(scene))!.leaderEpoch
  const before = epoch()
  scene.cluster.node(far).crash("killed")
  scene.ask("its end", (kafka) => writer.end(kafka, true))
  scene.pass(3_000)
  scene.cluster.node(third).process!.pause()
  const asked = scene.start(
    Effect.flatMap(scene.connection(coordinator), (connection) =>
      Effect.andThen(Effect.sleep(2_000), writer.endAt(connection, true))
    )
  )
  const rejected = scene.ended("a request to the isolated coordinator", asked)
  const isAlone = rejected._tag === "Success" && rejected.value.errorCode === ErrorCode.NOT_COORDINATOR
  scene.must("it knows that it is isolated", isAlone)
  // The earlier attempt retries once per second.
  scene.pass(300)
  scene.cluster.node(far).start()
  scene.cluster.node(third).process!.resume()
  scene.ask("the next transaction", (kafka) => writer.send(kafka, TOPIC, record("two")))
  scene.must("the coordinator has not changed meanwhile", epoch() === before)
  scene.pass(2_000)
  scene.ask("its end", (kafka) => writer.end(kafka, false))
  scene.pass(500)
  reads(scene, "one")
}

const deposed = (scene: Scene): void => {
  makeTopic(scene, 1)
  const writer = new Writer("a", 1)
  scene.ask("a transaction, and the beginning of another", (kafka) =>
    Effect.gen(function* () {
      yield* writer.initialize(kafka)
      yield* writer.send(kafka, TOPIC, record("one"))
      yield* writer.end(kafka, true)
      yield* writer.send(kafka, TOPIC, record("two"))
    })
  )
  const { producerId, producerEpoch } = writer
  const marker = { producerId, producerEpoch, transactionResult: false, coordinatorEpoch: -1, transactionVersion: 0 }
  const topics = [{ name: TOPIC, partitionIndexes: [0] }]
  const code = scene.ask("a stale marker", (kafka) =>
    atLeader(kafka, TOPIC, 0, (connection) =>
      Effect.map(
        connection.request(WriteTxnMarkersApi, { markers: [{ ...marker, topics }] }),
        ({ markers }) => markers[0]!.topics[0]!.partitions[0]!.errorCode
      )
    )
  )
  scene.must(`it is rejected, got code ${code}`, code === ErrorCode.TRANSACTION_COORDINATOR_FENCED)
  scene.ask("the end", (kafka) => writer.end(kafka, true))
  scene.pass(500)
  reads(scene, "one two")
}

const reusedSequence = (scene: Scene): void => {
  makeTopic(scene, 1)
  const writer = new Writer("a", 1)
  scene.ask("an aborted transaction", (kafka) =>
    Effect.gen(function* () {
      // The next coordinator's clock may be minutes ahead.
      yield* writer.initialize(kafka, 900_000)
      yield* writer.send(kafka, TOPIC, record("aborted"))
      yield* writer.end(kafka, false)
    })
  )
  writer.rewind(TOPIC)
  const isRejected = (when: string): void => {
    const code = codeOf(scene, "a reused sequence", (kafka) => writer.send(kafka, TOPIC, record("lost")))
    scene.must(`a reused sequence is rejected ${when}, got code ${code}`, code === ErrorCode.UNKNOWN_PRODUCER_ID)
  }
  isRejected("by the first leader")
  const first = scene.leaderOf(TOPIC)
  scene.cluster.node(first).crash("killed")
  scene.leaderOf(TOPIC, 0, first)
  isRejected("after a fail-over")
  for (const node of scene.othersThan(first)) scene.cluster.node(node).crash("killed")
  for (const { node } of scene.cluster.nodes) scene.cluster.node(node).start()
  scene.until("the cluster serves again", () => scene.cluster.serves)
  isRejected("after a restart")
  scene.ask("a transaction in the next epoch, with a retry", (kafka) =>
    Effect.gen(function* () {
      yield* writer.end(kafka, false)
      yield* writer.initialize(kafka)
      yield* writer.send(kafka, TOPIC, record("committed"))
      writer.rewind(TOPIC)
      yield* writer.write(kafka, TOPIC, record("committed"))
      yield* writer.end(kafka, true)
    })
  )
  writer.rewind(TOPIC)
  const late = codeOf(scene, "a late retry", (kafka) => writer.send(kafka, TOPIC, record("committed")))
  scene.must(`a late retry is rejected, got code ${late}`, late === ErrorCode.UNKNOWN_PRODUCER_ID)
  reads(scene, "committed")
}

const mixedEpochs = (scene: Scene): void => {
  makeTopic(scene, 2)
  const writer = new Writer("a", 2)
  scene.ask("a producer", (kafka) => writer.initialize(kafka))
  const { transactionalId, producerId, producerEpoch } = writer
  const partitionData = [0, 1].map((index) => {
    const options = { producerId, producerEpoch: producerEpoch + 5 * index, baseSequence: 0, transactional: true }
    return { index, records: buildBatch([record("mixed")], options) }
  })
  const request = { transactionalId, acks: -1, timeoutMs: 5_000, topicData: [{ name: TOPIC, partitionData }] }
  const { responses } = scene.ask("two epochs in one request", (kafka) =>
    atLeader(kafka, TOPIC, 0, (connection) => connection.requestIn(ProduceApi, 12, request))
  )
  for (const { index, errorCode } of responses[0]!.partitionResponses) {
    scene.must(`batch ${index} is rejected, got code ${errorCode}`, errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    scene.must(`partition ${index} stays empty`, scene.partition(1, TOPIC, index)!.logEndOffset === 0)
  }
}

const offsets = (scene: Scene): void => {
  makeTopic(scene, 1)
  for (const generation of [1, 2] as const) {
    const writer = new Writer(`a${generation}`, generation)
    const group = `g${generation}`
    const commit = (offset: number, committed: boolean) =>
      scene.ask(`offset ${offset}`, (kafka) =>
        Effect.andThen(writer.commitOffset(kafka, group, TOPIC, offset), writer.end(kafka, committed))
      )
    const holds = (expected: number) => {
      scene.pass(500)
      const found = scene.ask("the committed offset", (kafka) => committedOffset(kafka, group, TOPIC))
      scene.must(`group ${group} has ${found} committed, not ${expected}`, found === expected)
    }
    scene.ask("a producer", (kafka) => writer.initialize(kafka))
    commit(3, true)
    holds(3)
    commit(7, false)
    holds(3)
    commit(5, true)
    holds(5)
  }
}

const SEGMENT_MS = 1_000
const CLEANED_MS = 40_000

const compacted = (scene: Scene): void => {
  makeTopic(scene, 1, [
    ["cleanup.policy", "compact"],
    ["segment.ms", String(SEGMENT_MS)],
    ["min.cleanable.dirty.ratio", "0"]
  ])
  const writer = new Writer("a", 2)
  const transaction = (value: string, committed: boolean) =>
    scene.ask(value, (kafka) =>
      Effect.andThen(writer.send(kafka, TOPIC, record(value, "key")), writer.end(kafka, committed))
    )
  scene.ask("a producer", (kafka) => writer.initialize(kafka))
  transaction("old", true)
  transaction("aborted-1", false)
  scene.pass(2 * SEGMENT_MS)
  transaction("new", true)
  scene.pass(2 * SEGMENT_MS)
  transaction("aborted-2", false)
  scene.pass(CLEANED_MS)
  const { cleanedOffset } = scene.partition(1, TOPIC)!.store.manifest.state
  scene.must("there was a pass of compaction", cleanedOffset > 0)
  reads(scene, "new")
}

const OFFSETS = "__consumer_offsets"

/**
 * The coordinator's own log is compacted. An aborted transaction's record must not replace the committed record with
 * the same key.
 */
const compactedOffsets = (scene: Scene): void => {
  makeTopic(scene, 1)
  const writer = new Writer("a", 2)
  const commit = (offset: number, committed: boolean) =>
    scene.ask(`offset ${offset}`, (kafka) =>
      Effect.andThen(writer.commitOffset(kafka, "g", TOPIC, offset), writer.end(kafka, committed))
    )
  scene.ask("a producer", (kafka) => writer.initialize(kafka))
  commit(3, true)
  scene.ask("short segments", (kafka) =>
    alterConfigs(kafka, { kind: "topic", name: OFFSETS }, [
      { _tag: "Set", name: "segment.ms", value: String(SEGMENT_MS) },
      { _tag: "Set", name: "min.cleanable.dirty.ratio", value: "0" }
    ])
  )
  commit(7, false)
  scene.pass(2 * SEGMENT_MS)
  // Commit for another group in the same partition, so that the previous segment is rolled.
  const again = new Writer("b", 2)
  scene.ask("another", (kafka) =>
    Effect.gen(function* () {
      yield* again.initialize(kafka)
      yield* again.commitOffset(kafka, "i", TOPIC, 1)
      yield* again.end(kafka, true)
    })
  )
  scene.pass(CLEANED_MS)
  const cleaned = [0, 1].map((partition) => scene.partition(1, OFFSETS, partition)!.store.manifest.state.cleanedOffset)
  scene.must("there was a pass of compaction", Math.max(...cleaned) > 0)
  scene.cluster.node(1).crash("killed")
  scene.cluster.node(1).start()
  scene.until("it is ready again", () => scene.cluster.serves)
  const found = scene.ask("the committed offset", (kafka) => committedOffset(kafka, "g", TOPIC))
  scene.must(`${found} is committed, not 3`, found === 3)
}

export const TRANSACTION_SCENES: ReadonlyArray<Play> = [
  { name: "a batch of a transaction that its coordinator does not know is rejected", nodes: 3, play: unannounced },
  { name: "readers of committed records stop at the first open transaction", nodes: 3, play: open },
  { name: "a fenced producer writes nothing more", nodes: 3, play: fenced },
  { name: "the next coordinator completes a committed transaction", nodes: 3, play: inherited },
  { name: "a committed transaction stays committed after its timeout", nodes: 3, play: decided },
  { name: "a coordinator that reloads ends each transaction once", nodes: 3, play: begunTwice },
  { name: "a marker of a former coordinator ends nothing", nodes: 3, play: deposed },
  {
    name: "a batch is not acknowledged as a duplicate of one from an ended transaction",
    nodes: 3,
    play: reusedSequence
  },
  { name: "a request with two producer epochs is rejected", nodes: 1, play: mixedEpochs },
  { name: "offsets take effect if their transaction commits, and never if it aborts", nodes: 3, play: offsets },
  { name: "aborted records stay hidden in a compacted log", nodes: 1, play: compacted },
  { name: "committed offsets survive the compaction of aborted ones", nodes: 1, play: compactedOffsets }
]
