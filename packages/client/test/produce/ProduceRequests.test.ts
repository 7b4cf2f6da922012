/** The producer's requests depend on the leaders, and not on the partitions or topics. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi, type ProduceRequest } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import * as Batch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Exit, Fiber } from "effect"
import { expect, it } from "vitest"
import { BatchingProducer, type Pending, type ProducerOptions } from "../../src/produce/BatchingProducer.ts"
import { inRequests } from "../../src/produce/ProduceRequests.ts"
import { type Handler, ledBy, on, play, requestsOf, withTopics } from "../MemoryCluster.ts"

const ALL = { concurrency: "unbounded" } as const
const IDS = on(InitProducerIdApi, () => ({ producerId: 1 }))
const WIDE = ledBy(...Array.from({ length: 99 }, (_, at) => 1 + (at % 3)))

/** It lists its results backwards. An offset is the index of its partition. */
const answering = (errorOf: (node: number, partition: number) => number = () => 0): Handler =>
  on(
    ProduceApi,
    ({ topicData }, node) => ({
      responses: topicData.toReversed().map(({ name, partitionData }) => ({
        name,
        partitionResponses: partitionData
          .toReversed()
          .map(({ index }) => ({ index, baseOffset: index, errorCode: errorOf(node, index) }))
      }))
    }),
    12
  )

const everywhere = (producer: BatchingProducer, topics: ReadonlyArray<string>) =>
  Effect.forEach(
    topics.flatMap((topic) => WIDE.map((_, partition) => ({ topic, partition }))),
    ({ topic, partition }) => producer.send(topic, { value: null }, { partition }),
    ALL
  )

const withProducer = <A, E>(
  handlers: ReadonlyArray<Handler>,
  use: (producer: BatchingProducer) => Effect.Effect<A, E>,
  options?: ProducerOptions
) =>
  play([IDS, ...handlers], (client) =>
    Effect.flatMap(Effect.scope, (scope) => use(new BatchingProducer(client, scope, options)))
  )

const countsOf = ({ topicData }: ProduceRequest): Array<number> =>
  topicData.flatMap(({ partitionData }) => partitionData.map(({ records }) => Batch.recordsCount(records!, 0)))

it("sends one request per leader for all topics and partitions, after one for metadata", () => {
  const played = withProducer([withTopics({ a: WIDE, b: WIDE }), answering()], (one) => everywhere(one, ["a", "b"]))
  expect(played.result.map(({ offset }) => offset)).toEqual([...WIDE.keys(), ...WIDE.keys()])
  expect(played.asked.map(({ api }) => api)).toEqual(["Metadata", "InitProducerId", "Produce", "Produce", "Produce"])
})

it("retries all partitions of a deposed leader after one request for metadata", () => {
  let refusals = 33
  const refusing = answering((node) => (node === 2 && refusals-- > 0 ? ErrorCode.NOT_LEADER_OR_FOLLOWER : 0))
  const played = withProducer([withTopics({ a: WIDE }), refusing], (one) => everywhere(one, ["a"]))
  expect([requestsOf(played, MetadataApi).length, requestsOf(played, ProduceApi).length]).toEqual([2, 4])
})

it("writes to the other partitions while one has no leader, and fails all that wait for that one", () => {
  const played = withProducer([withTopics({ a: ledBy(1, -1) }), answering()], (producer) => {
    const send = (partition: number, atMs: number) =>
      Effect.exit(Effect.delay(producer.send("a", { value: null }, { partition }), atMs))
    return Effect.all([send(1, 0), send(0, 100), send(1, 29_000)], ALL)
  })
  expect([played.result.map(Exit.isSuccess), played.seconds]).toEqual([[false, true, false], 29])
})

it.each([
  [{}, [[30]]],
  [{ jobs: true }, [[10, 10, 10]]]
])("with %j, spreads records without a key as %j, and creates the fitting kind of topic", (options, counts) => {
  const played = withProducer(
    [withTopics({ a: ledBy(1, 1, 1) }), answering()],
    (producer) => Effect.forEach(Array.from({ length: 30 }), () => producer.send("a", { value: null }), ALL),
    options
  )
  expect(requestsOf(played, ProduceApi).map(countsOf)).toEqual(counts)
  const [{ allowAutoTopicCreation, createsJobTopics } = {}] = requestsOf(played, MetadataApi)
  expect([allowAutoTopicCreation, createsJobTopics]).toEqual([true, "jobs" in options])
})

it("fails with a defect for a record that cannot be encoded, and goes on", () => {
  const { result } = withProducer([withTopics({ a: ledBy(1) }), answering()], (producer) =>
    Effect.forEach([0.5, 1], (timestamp) => Effect.exit(producer.send("a", { timestamp })))
  )
  expect([Exit.hasDies(result[0]!), Exit.isSuccess(result[1]!)]).toEqual([true, true])
})

it("writes only one copy of a record that its caller keeps giving up and sending again while the broker is frozen", () => {
  let requests = 0
  const freezing = on(ProduceApi, () => (++requests > 1 ? "silent" : { responses: [{ partitionResponses: [{}] }] }))
  const played = withProducer([withTopics({ a: ledBy(1) }), freezing], (producer) =>
    Effect.replicateEffect(Effect.timeoutOption(producer.send("a", { value: null }), 500), 6)
  )
  expect(played.result.map(({ _tag }) => _tag)).toEqual(["Some", ...Array(5).fill("None")])
  expect(requests).toBe(2)
})

it("looks at a record that waits for a lookup only twice when all partitions fail", () => {
  const leaderless = ledBy(...WIDE.map(() => -1))
  const [failed, seen] = [[] as Array<number>, { lookups: 0, looks: 0 }]
  const beforeWrite = () => (++seen.lookups === 1 ? Effect.void : Effect.never)
  const pendingFor = (partition: number): Pending => ({
    record: {},
    key: null,
    bytes: 1,
    isWithdrawn: false,
    get partition() {
      seen.looks++
      return partition
    },
    settle: (result) => void (Exit.isFailure(result) && failed.push(partition))
  })
  const outage = Effect.fnUntraced(function* (producer: BatchingProducer) {
    yield* producer.send("a", {}, { partition: WIDE.length })
    yield* Effect.sleep(10_000)
    const lanes = yield* Effect.forkChild(
      Effect.forEach(WIDE.keys(), (partition) => Effect.exit(producer.send("a", {}, { partition })), ALL)
    )
    // The metadata is old by then, so new records wait for a lookup.
    yield* Effect.sleep(21_000)
    for (const partition of WIDE.keys()) producer.enqueue("a", pendingFor(partition))
    yield* Fiber.join(lanes)
  })
  const topic = [...leaderless, { ...WIDE[0], partitionIndex: WIDE.length }]
  withProducer([withTopics({ a: topic }), answering()], outage, { beforeWrite })
  expect(failed).toEqual([...WIDE.keys()])
  expect(seen).toEqual({ lookups: 2, looks: 2 * WIDE.length })
})

it("splits ready-made batches into requests of a bounded size, in order", () => {
  const batches = [2, 2, 1, 9, 1].map((mib, partition) => ({
    topic: "t",
    topicId: "",
    partition,
    bytes: new Uint8Array(mib * 2 ** 20)
  }))
  expect(inRequests(batches).map((own) => own.map(({ partition }) => partition))).toEqual([[0, 1], [2], [3], [4]])
})
