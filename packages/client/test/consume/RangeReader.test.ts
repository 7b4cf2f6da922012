import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi, type FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi, type ListOffsetsRequest } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { endOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import { Clock, Duration, Effect } from "effect"
import { expect, it } from "vitest"
import { LATEST } from "../../src/admin/TopicAdmin.ts"
import type { ClientError } from "../../src/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { readPartition } from "../../src/consume/Fetch.ts"
import { startOfLast } from "../../src/consume/LastRecords.ts"
import { readNext } from "../../src/consume/RangeReader.ts"
import { TopicReader } from "../../src/consume/TopicReader.ts"
import { startFakeBroker } from "../FakeBroker.ts"

const END = 40
const RANGE = { topic: "t", topicId: "AAAAAAAAAAAAAAAAAAAABA", partition: 0, from: 0, end: END }
const COMPACTED = { "cleanup.policy": "compact" }
const THROTTLE_MS = 45_000
const PASSING = ["moved", "behind", "empty", "throttled", "left out", "partial"] as const
type Fault = (typeof PASSING)[number] | "deleted" | "truncated" | "created again" | "none"

/** One partition at a broker. Its time passes only while the reader sleeps. */
class Model {
  batches: Array<Uint8Array> = []
  configs: Record<string, string> = {}
  configsError: number = ErrorCode.NONE
  topicId = RANGE.topicId
  start = 0
  end = END + 4
  nowMs = 0
  mutedUntilMs = 0
  earlyFetches = 0
  nextFault: (offset: number) => Fault = () => "none"

  fetch({ topics: [asked] }: FetchRequest): object {
    const { topic, topicId, partitions } = asked!
    const offset = partitions[0]!.fetchOffset
    const respond = (data: object) => ({
      responses: [{ topic, topicId, partitions: [{ lastStableOffset: this.end, ...data }] }]
    })
    const fault = this.topicId === RANGE.topicId && this.end >= END ? this.nextFault(offset) : "none"
    if (this.nowMs < this.mutedUntilMs) this.earlyFetches++
    if (fault === "throttled") {
      this.mutedUntilMs = this.nowMs + THROTTLE_MS
      return { throttleTimeMs: THROTTLE_MS }
    }
    if (fault === "left out") return {}
    if (fault === "moved") return respond({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
    if (fault === "behind") return respond({ lastStableOffset: offset })
    if (fault === "created again") this.topicId = "AAAAAAAAAAAAAAAAAAAACA"
    if (fault === "truncated") this.end = offset - 1
    if (fault === "deleted") this.start = offset + 1
    if (topic === "" && topicId !== this.topicId) return respond({ errorCode: ErrorCode.UNKNOWN_TOPIC_ID })
    if (offset < this.start || offset > this.end) return respond({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })
    const records = concatBytes(this.batches.filter((batch) => endOffset(batch, 0) > offset).slice(0, 2))
    return respond({ records: records.subarray(0, fault === "empty" ? 0 : fault === "partial" ? 62 : undefined) })
  }

  /** Returns the result, or the error's message. */
  async run<A>(read: (client: KafkaClient) => Effect.Effect<A, ClientError>, version = 13): Promise<A | string> {
    const offered = [MetadataApi, ListOffsetsApi, DescribeConfigsApi, FetchApi].map((api) => ({
      api,
      minVersion: 0,
      maxVersion: api === FetchApi ? version : api.maxVersion
    }))
    await using broker = await startFakeBroker(offered, ({ apiKey, value, socket, reply }) => {
      if (apiKey === FetchApi.key) return reply(this.fetch(value as FetchRequest))
      if (apiKey === ListOffsetsApi.key) {
        const isLatest = (value as ListOffsetsRequest).topics[0]!.partitions[0]!.timestamp === LATEST
        return reply({ topics: [{ name: "t", partitions: [{ offset: isLatest ? this.end : this.start }] }] })
      }
      const configs = Object.entries(this.configs).map(([name, value]) => ({ name, value }))
      if (apiKey === DescribeConfigsApi.key) return reply({ results: [{ errorCode: this.configsError, configs }] })
      const brokers = [{ nodeId: 1, host: "127.0.0.1", port: socket.localPort }]
      reply({ brokers, controllerId: 1, topics: [{ name: "t", topicId: this.topicId, partitions: [{ leaderId: 1 }] }] })
    })
    const reading = Effect.gen({ self: this }, function* () {
      const client = yield* makeKafkaClient({ bootstrap: `127.0.0.1:${broker.port}` })
      // The connection's own timers keep the real clock.
      yield* client.any
      const clock: Clock.Clock = Object.assign(Object.create(yield* Clock.Clock), {
        currentTimeMillis: Effect.sync(() => this.nowMs),
        currentTimeMillisUnsafe: () => this.nowMs,
        monotonicTimeNanosUnsafe: () => BigInt(this.nowMs * 1e6),
        sleep: (duration: Duration.Duration) => Effect.sync(() => (this.nowMs += Duration.toMillis(duration)))
      })
      return yield* Effect.provideService(read(client), Clock.Clock, clock)
    })
    return await reading.pipe(
      Effect.catch(({ message }) => Effect.succeed(message)),
      Effect.scoped,
      Effect.runPromise
    )
  }
}

const readAll = Effect.fnUntraced(function* (client: KafkaClient) {
  const reader = new TopicReader(client, "t", new Map([[0, 0]]), {
    ends: new Map([[0, { offset: END, leaderEpoch: -1 }]])
  })
  const offsets: Array<number> = []
  while (reader.positions.get(0)! < END) for (const { offset } of yield* reader.round([0])) offsets.push(offset)
  return offsets
})

it.each([4, 13])("returns every record once, or fails for a reason, with Fetch version %d", async (version) => {
  const outcomes = new Set<string>()
  for (let seed = 1; seed <= 60; seed++) {
    const [random, model] = [new Prng(seed), new Model()]
    const written: Array<number> = []
    for (let baseOffset = 0; (written.at(-1) ?? 0) < END; baseOffset = written.at(-1)! + random.between(1, 2)) {
      const offsets = Array.from({ length: random.between(1, 3) }, (_, at) => baseOffset + at)
      model.batches.push(
        buildBatch(
          offsets.map(() => ({ value: null })),
          { baseOffset }
        )
      )
      written.push(...offsets)
    }
    const final = version >= 13 && random.chance(0.5) ? "created again" : random.pick<Fault>(["truncated", "deleted"])
    model.nextFault = () => (random.chance(0.02) ? final : random.chance(0.6) ? random.pick(PASSING) : "none")
    const result = await model.run(readAll, version)
    const loss = model.end < END ? "was truncated" : model.start > 0 ? "were deleted" : ""
    const reason = model.topicId !== RANGE.topicId ? "UNKNOWN_TOPIC_ID" : loss
    const kept = written.filter((offset) => offset < END)
    expect(result, `seed ${seed}`).toEqual(reason === "" ? kept : expect.stringContaining(reason))
    expect(model.earlyFetches, `seed ${seed}`).toBe(0)
    outcomes.add(reason)
  }
  expect(outcomes.size).toBe(version >= 13 ? 4 : 3)
})

it.each<[Fault, Record<string, string>, RegExp]>([
  ["moved", COMPACTED, /NOT_LEADER_OR_FOLLOWER/],
  ["throttled", COMPACTED, /throttles every read of t-0.*consumer_byte_rate/],
  ["behind", COMPACTED, /no committed records at offset 0/],
  ["left out", COMPACTED, /no committed records at offset 0/],
  ["partial", COMPACTED, /no committed records at offset 0/],
  ["empty", {}, /archive may be slow/],
  ["empty", { ...COMPACTED, "remote.storage.enable": "true" }, /archive may be slow/]
])("fails if every response is %s, with the configs %j", async (fault, configs, reason) => {
  const model = Object.assign(new Model(), {
    configs,
    batches: [buildBatch([{ value: null }])],
    nextFault: () => fault
  })
  const message = await model.run(readAll)
  expect(message).toMatch(reason)
  expect(message).not.toContain("tombstone")
})

it("passes over a gap at the end of a compacted topic only on request", async () => {
  const model = Object.assign(new Model(), { configs: COMPACTED })
  const read = (skipsGap: boolean) => model.run((client) => readNext(client, RANGE, { maxBytes: 1, skipsGap }))
  expect(await read(true)).toMatchObject({ batches: [], nextOffset: END })
  expect(await read(false)).toContain("write another record")
})

it("passes over no gap if it cannot read the topic's configs", async () => {
  const model = Object.assign(new Model(), { configs: COMPACTED, configsError: ErrorCode.UNKNOWN_SERVER_ERROR })
  const read = await model.run((client) => readNext(client, RANGE, { maxBytes: 1, skipsGap: true }))
  expect(read).toContain("archive may be slow")
})

it("reports each throttle time, and outlasts the client's timeout", async () => {
  const throttles: Array<number> = []
  const model = Object.assign(new Model(), { batches: [buildBatch([{ value: null }])] })
  model.nextFault = () => (throttles.length < 2 ? "throttled" : "none")
  const read = await model.run((client) =>
    readNext(client, RANGE, { maxBytes: 1, onThrottle: (ms) => throttles.push(ms) })
  )
  expect(read).toMatchObject({ state: "advanced", nextOffset: 1 })
  expect(throttles).toEqual([THROTTLE_MS, THROTTLE_MS])
})

const withRecordsAt = (...offsets: Array<number>) =>
  Object.assign(new Model(), {
    configs: COMPACTED,
    batches: offsets.map((baseOffset) => buildBatch([{ value: null }], { baseOffset }))
  })

it("does not take a hidden archive for a gap", async () => {
  const model = withRecordsAt(0, END + 3)
  model.nextFault = (offset) => (offset < END ? "empty" : "none")
  expect(await model.run(readAll)).toContain("archive may be slow")
})

it.each<Fault>(["throttled", "empty"])("finds the last records although a response is %s", async (fault) => {
  const [model, faults] = [withRecordsAt(3, 20, END + 3), [fault]]
  model.nextFault = () => faults.pop() ?? "none"
  expect(await model.run((client) => startOfLast(client, "t", 0, 2))).toBe(20)
})

it("follows a truncated partition from its start", async () => {
  const found = await withRecordsAt(0).run((client) => {
    const round = new TopicReader(client, "t", new Map([[0, 2 * END]])).round([0])
    return Effect.andThen(round, round)
  })
  expect(found).toMatchObject([{ offset: 0 }])
})

it("fails to read a whole partition whose records never come", async () => {
  const model = new Model()
  model.nextFault = () => {
    model.nowMs += 5_000
    return "empty"
  }
  expect(await model.run((client) => readPartition(client, "t", 0, 0, END))).toContain("no committed records")
})
