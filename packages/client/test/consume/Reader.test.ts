import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi, type FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Connect } from "@chronik-effect/platform/net/NetClient.ts"
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Effect, type Scope } from "effect"
import { expect, it } from "vitest"
import type { ClientError } from "../../src/connection/ClientError.ts"
import { makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { type Feed, Reader, type ReaderOptions } from "../../src/consume/Reader.ts"
import { TopicFeeds } from "../../src/consume/TopicFeeds.ts"
import { BROKERS, ledBy, on, play, requestsOf } from "../MemoryCluster.ts"

const FOREVER = Number.POSITIVE_INFINITY

/** A topic with one record per batch. Its brokers apply Kafka's limits, and hold a fetch that finds nothing. */
class Topic {
  leaders: Array<number>
  readonly ends: Array<number>
  readonly frozen = new Set<number>()
  /** The offsets at which a response ends, although the log goes on. */
  withheld: ReadonlyArray<number> = []
  /** The node of each open connection. */
  readonly connected: Array<number> = []
  brokers = BROKERS
  cleanupPolicy = "delete"
  exists = true
  valueBytes = 1_000
  servedBytes = 0
  #delayMs = 0

  constructor(leaders: Array<number>, end: number) {
    this.leaders = leaders
    this.ends = leaders.map(() => end)
  }

  #fetch({ topics, maxBytes, maxWaitMs }: FetchRequest, node: number) {
    let bytes = 0
    const partitions = topics[0]!.partitions.map(({ partition, fetchOffset, partitionMaxBytes }) => {
      if (!this.exists || this.leaders[partition] !== node)
        return { partitionIndex: partition, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
      const batches: Array<Uint8Array> = []
      for (let [baseOffset, own] = [fetchOffset, 0]; baseOffset < this.ends[partition]!; baseOffset++) {
        if (this.withheld.includes(baseOffset)) break
        const batch = buildBatch([{ value: new Uint8Array(this.valueBytes) }], { baseOffset })
        own += batch.length
        if (bytes > 0 && (own > partitionMaxBytes || bytes + batch.length > maxBytes)) break
        bytes += batch.length
        batches.push(batch)
      }
      const end = this.ends[partition]!
      return { partitionIndex: partition, records: concatBytes(batches), lastStableOffset: end, highWatermark: end }
    })
    this.servedBytes += bytes
    this.#delayMs = bytes > 0 || partitions.some((one) => "errorCode" in one) ? 0 : maxWaitMs
    return { responses: [{ topic: "t", partitions }] }
  }

  #tracking(connect: Connect): Connect {
    return (to, handlers) =>
      Effect.map(connect(to, handlers), (socket) => {
        this.connected.push(to.port)
        return { ...socket, close: () => void this.connected.splice(this.connected.indexOf(to.port), 1) }
      })
  }

  /** Opens a feed for each partition. */
  read<A>(
    end: number,
    use: (feeds: ReadonlyArray<Feed>, reader: Reader) => Effect.Effect<A, ClientError, Scope.Scope>,
    options: ReaderOptions = {}
  ) {
    const handlers = [
      on(MetadataApi, () => ({
        brokers: this.brokers,
        controllerId: 1,
        topics: [this.exists ? { name: "t", partitions: ledBy(...this.leaders) } : { name: "t", errorCode: 3 }]
      })),
      on(DescribeConfigsApi, () => ({
        results: [{ configs: [{ name: "cleanup.policy", value: this.cleanupPolicy }] }]
      })),
      on(FetchApi, (request, node) => this.#fetch(request, node))
    ]
    const delayMsOf = (node: number): number => {
      const delayMs = this.#delayMs
      this.#delayMs = 0
      return this.frozen.has(node) ? FOREVER : delayMs
    }
    const played = play(
      handlers,
      (_, connect) =>
        Effect.gen({ self: this }, function* () {
          const client = yield* makeKafkaClient({ bootstrap: "node:1", connect: this.#tracking(connect) })
          const reader = new Reader(client, yield* Effect.scope, options)
          const range = { topic: "t", topicId: ZERO_UUID, from: 0, end }
          return yield* use(
            this.leaders.map((_, partition) => reader.open({ ...range, partition })),
            reader
          )
        }),
      { delayMsOf }
    )
    return { ...played, fetches: requestsOf(played, FetchApi).length, lookups: requestsOf(played, MetadataApi).length }
  }
}

/** Returns the number of batches up to an offset. */
const drain = Effect.fnUntraced(function* (feed: Feed, end: number) {
  for (let count = 0; ;) {
    const { batches, nextOffset } = yield* feed.take
    count += batches.length
    if (nextOffset >= end) return count
  }
})
const drainAll = (feeds: ReadonlyArray<Feed>, end: number) =>
  Effect.forEach(feeds, (feed) => drain(feed, end), { concurrency: "unbounded" })
const spread = (count: number): Array<number> => Array.from({ length: count }, (_, at) => 1 + (at % 3))

it("reads 300 partitions with one request per leader", () => {
  const played = new Topic(spread(300), 5).read(5, (feeds) => drainAll(feeds, 5))
  expect(played).toMatchObject({ result: Array(300).fill(5), fetches: 3, lookups: 1 })
})

it("sends two requests per second and leader while it is idle", () => {
  const played = new Topic(spread(300), 0).read(FOREVER, ([feed]) => Effect.timeoutOption(feed!.take, 9_900))
  expect(played).toMatchObject({ fetches: 3 * 20, lookups: 1 })
})

it("reads a backlog beside a waiting fetch, although the buffer is full time and again", () => {
  const topic = new Topic([1, 1], 0)
  topic.ends[0] = 200
  const slowly = Effect.fnUntraced(function* ([feed]: ReadonlyArray<Feed>) {
    let takes = 1
    for (; (yield* feed!.take).nextOffset < 200; takes++) yield* Effect.sleep(1)
    return takes
  })
  const played = topic.read(FOREVER, slowly, { budgetBytes: 1 })
  expect(played.result).toBeGreaterThan(50)
  expect(played.seconds).toBe(0)
})

it("keeps to its budget while the other feeds are unread, and serves the one feed that is read", () => {
  const topic = new Topic(spread(30), 1_000)
  const budgetBytes = 1_000_000
  const played = topic.read(1_000, ([feed]) => Effect.tap(drain(feed!, 1_000), Effect.sleep(5_000)), { budgetBytes })
  expect(played.result).toBe(1_000)
  expect(topic.servedBytes).toBeLessThan(budgetBytes + 1_100 * 1_000)
})

it("keeps to its budget if the batches of many partitions exceed their shares, and still serves every taker", () => {
  const topic = Object.assign(new Topic(Array(200).fill(1), 2), { valueBytes: 100_000 })
  const use = Effect.fnUntraced(function* (feeds: ReadonlyArray<Feed>) {
    yield* Effect.andThen(feeds[0]!.take, Effect.sleep(5_000))
    const { servedBytes } = topic
    return { servedBytes, last: yield* drain(feeds.at(-1)!, 2), others: yield* drainAll(feeds.slice(0, -1), 2) }
  })
  const { result } = topic.read(2, use, { budgetBytes: 1_000_000 })
  expect(result).toMatchObject({ last: 2, others: [1, ...Array(198).fill(2)] })
  expect(result.servedBytes).toBeLessThan(6_000_000)
})

it("fetches the partition whose turn it is, although unread feeds have used up the budget", () => {
  const topic = Object.assign(new Topic(Array(50).fill(1), 2), { valueBytes: 100_000 })
  const use = Effect.fnUntraced(function* ([first]: ReadonlyArray<Feed>, reader: Reader) {
    yield* Effect.andThen(first!.take, Effect.sleep(5_000))
    const feeds = new TopicFeeds(reader)
    for (const partition of [7, 8]) feeds.open({ topic: "t", topicId: ZERO_UUID, partition, from: 0, end: 2 })
    const turns: Array<number> = []
    while (feeds.size > 0)
      for (const { range } of yield* Effect.andThen(feeds.ready, feeds.round)) turns.push(range.partition)
    return turns
  })
  expect(topic.read(2, use, { budgetBytes: 1_000_000 }).result).toEqual([7, 8, 7, 8])
})

it("serves batches that exceed their share together, and copies them out of the response", () => {
  const topic = Object.assign(new Topic(Array(50).fill(1), 1), { valueBytes: 20_000 })
  const played = topic.read(1, (feeds) => Effect.forEach(feeds, (feed) => feed.take), { budgetBytes: 1 })
  expect(played.fetches).toBe(2)
  expect(Math.max(...played.result.map(({ batches }) => batches[0]!.buffer.byteLength))).toBeLessThan(41_000)
})

it("follows 100 partitions to a new leader with one lookup", () => {
  const topic = new Topic(Array(100).fill(1), 1)
  const played = topic.read(FOREVER, (feeds) =>
    Effect.andThen(drainAll(feeds, 1), () => {
      topic.leaders.fill(2)
      topic.ends.fill(3)
      return drainAll(feeds, 3)
    })
  )
  expect(played).toMatchObject({ result: Array(100).fill(2), lookups: 2 })
})

it.each([
  ["closes its connection to a former leader that the cluster no longer lists", [1, 2], 0],
  ["keeps its connection to a former leader that is still listed", [1, 2, 3], 1]
])("%s", (_, listed, remaining) => {
  const topic = new Topic([3], 1)
  const toNode3 = (): number => topic.connected.filter((node) => node === 3).length
  const use = Effect.fnUntraced(function* ([feed]: ReadonlyArray<Feed>) {
    yield* feed!.take
    const before = toNode3()
    topic.brokers = BROKERS.filter(({ nodeId }) => listed.includes(nodeId))
    topic.leaders[0] = 1
    topic.ends[0] = 2
    yield* feed!.take
    return [before, toNode3()]
  })
  expect(topic.read(FOREVER, use).result).toEqual([1, remaining])
})

const failsWith = (advice: string) => ({ failure: { message: expect.stringContaining(advice) } })

it.each([
  ["passes over the gap at the end of a compacted log", "compact", [2, 3, 4], {}, { success: 2 }],
  ["fails at that gap if it must not skip", "compact", [2, 3, 4], { skipsGap: false }, failsWith("compacted away")],
  ["fails for withheld records of a log that is not compacted", "delete", [2, 3, 4], {}, failsWith("at offset 2")],
  ["fails for withheld records that a batch follows", "compact", [2, 3], {}, failsWith("at offset 2")]
])("%s", (_, cleanupPolicy, withheld, options, expected) => {
  const topic = Object.assign(new Topic([1], 5), { cleanupPolicy, withheld })
  expect(topic.read(5, ([feed]) => Effect.result(drain(feed!, 5)), options).result).toMatchObject(expected)
})

it("passes a silent leader, and turns to its successor before the timeout", () => {
  const topic = new Topic([1, 2], 1)
  topic.frozen.add(2)
  const played = topic.read(FOREVER, ([first, second]) =>
    Effect.gen(function* () {
      const startMs = yield* monotonicMs
      yield* first!.take
      const waitedMs = (yield* monotonicMs) - startMs
      topic.leaders[1] = 3
      return [waitedMs, (yield* second!.take).nextOffset]
    })
  )
  expect(played.result).toEqual([0, 1])
  expect(played.seconds).toBeLessThan(5)
})

it("outlasts an outage only if it follows the log, and says that it is waiting", () => {
  const waits: Array<string> = []
  const readFor = (end: number) => {
    const topic = new Topic([-1], 1)
    const elect = Effect.delay(
      Effect.sync(() => topic.leaders.fill(1)),
      95_000
    )
    const use = ([feed]: ReadonlyArray<Feed>) => Effect.andThen(Effect.forkScoped(elect), Effect.result(feed!.take))
    return topic.read(end, use, { onWaiting: (_, { message }) => waits.push(message) })
  }
  expect(readFor(FOREVER)).toMatchObject({ result: { success: { nextOffset: 1 } }, seconds: 95 })
  expect(waits).toEqual(Array(9).fill(expect.stringContaining("LEADER_NOT_AVAILABLE")))
  expect(readFor(1)).toMatchObject({ result: { failure: { code: ErrorCode.LEADER_NOT_AVAILABLE } }, seconds: 30 })
})

it("fails for a deleted topic, after the reads that it has", () => {
  const topic = new Topic([1, 1], 1)
  const played = topic.read(FOREVER, ([first, second]) =>
    Effect.gen(function* () {
      yield* first!.take
      topic.exists = false
      return [yield* Effect.result(first!.take), yield* second!.take]
    })
  )
  expect(played.result).toMatchObject([{ failure: { code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION } }, { nextOffset: 1 }])
})

it("loses no read to an interrupted taker, and fetches nothing for a closed feed", () => {
  const topic = new Topic([1], 0)
  const played = topic.read(FOREVER, ([feed]) =>
    Effect.gen(function* () {
      yield* Effect.timeoutOption(feed!.take, 100)
      topic.ends[0] = 2
      const count = yield* drain(feed!, 2)
      feed!.close()
      yield* Effect.sleep(10_000)
      return [count, yield* Effect.result(feed!.take)]
    })
  )
  expect(played.result).toMatchObject([2, { failure: { kind: "closed" } }])
  expect(played.fetches).toBeLessThanOrEqual(3)
})
