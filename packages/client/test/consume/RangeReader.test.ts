import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi, type FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { endOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Clock, Effect } from "effect"
import { expect, it } from "vitest"
import { readPartition } from "../../../../test/support/ReadRecords.ts"
import { LATEST } from "../../src/admin/TopicAdmin.ts"
import type { ClientError } from "../../src/connection/ClientError.ts"
import type { KafkaClient } from "../../src/connection/KafkaClient.ts"
import { firstOffsets } from "../../src/consume/FirstOffsets.ts"
import { readNext } from "../../src/consume/RangeReader.ts"
import { TopicPages } from "../../src/consume/TopicPages.ts"
import { BROKERS, on, play } from "../MemoryCluster.ts"

const END = 40
const RANGE = { topic: "t", topicId: "AAAAAAAAAAAAAAAAAAAABA", partition: 0, from: 0, end: END }
const COMPACTED = { "cleanup.policy": "compact" }
const TIMEOUT_MS = 10_000
const THROTTLE_MS = 1.5 * TIMEOUT_MS
const PASSING = ["moved", "behind", "empty", "throttled", "left out", "partial"] as const
type Fault = (typeof PASSING)[number] | "deleted" | "truncated" | "created again" | "none"

/** One partition at a broker. */
class Model {
  batches: Array<Uint8Array> = []
  configs: Record<string, string> = {}
  configsError: number = ErrorCode.NONE
  topicId = RANGE.topicId
  start = 0
  end = END + 4
  clock: Clock.Clock | undefined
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
    const nowMs = monotonicMsOf(this.clock!)
    if (nowMs < this.mutedUntilMs) this.earlyFetches++
    if (fault === "throttled") {
      this.mutedUntilMs = nowMs + THROTTLE_MS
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
  run<A>(read: (client: KafkaClient) => Effect.Effect<A, ClientError>, version = 13): A | string {
    const configs = Object.entries(this.configs).map(([name, value]) => ({ name, value }))
    const handlers = [
      on(FetchApi, (request) => this.fetch(request), version),
      on(ListOffsetsApi, ({ topics }) => {
        const offset = topics[0]!.partitions[0]!.timestamp === LATEST ? this.end : this.start
        return { topics: [{ name: "t", partitions: [{ offset }] }] }
      }),
      on(DescribeConfigsApi, () => ({
        results: [{ resourceName: "t", resourceType: 2, errorCode: this.configsError, configs }]
      })),
      on(MetadataApi, () => ({
        brokers: BROKERS.slice(0, 1),
        controllerId: 1,
        topics: [{ name: "t", topicId: this.topicId, partitions: [{ leaderId: 1 }] }]
      }))
    ]
    const reading = (client: KafkaClient) =>
      Clock.clockWith((clock) => {
        this.clock = clock
        return Effect.catch(read(client), ({ message }) => Effect.succeed(message))
      })
    return play<A | string>(handlers, reading, { timeoutMs: TIMEOUT_MS, delayMsOf: () => 1 }).result
  }
}

const readAll = Effect.fnUntraced(function* (client: KafkaClient) {
  const ends = new Map([[0, { offset: END, leaderEpoch: -1 }]])
  const pages = new TopicPages(client, client.scope, { ...RANGE, starts: new Map([[0, 0]]), ends })
  const offsets: Array<number> = []
  while (!pages.isDone) for (const { offset } of yield* pages.next) offsets.push(offset)
  return offsets
})

it.each([4, 13])("returns every record once, or fails for a reason, with Fetch version %d", (version) => {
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
    const result = model.run(readAll, version)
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
])("fails if every response is %s, with the configs %j", (fault, configs, reason) => {
  const model = Object.assign(new Model(), {
    configs,
    batches: [buildBatch([{ value: null }])],
    nextFault: () => fault
  })
  const message = model.run(readAll)
  expect(message).toMatch(reason)
  expect(message).not.toContain("tombstone")
})

it("passes over a gap at the end of a compacted topic only on request", () => {
  const model = Object.assign(new Model(), { configs: COMPACTED })
  const read = (skipsGap: boolean) => model.run((client) => readNext(client, RANGE, { maxBytes: 1, skipsGap }))
  expect(read(true)).toMatchObject({ batches: [], nextOffset: END })
  expect(read(false)).toContain("write another record")
})

it("passes over no gap if it cannot read the topic's configs", () => {
  const model = Object.assign(new Model(), { configs: COMPACTED, configsError: ErrorCode.UNKNOWN_SERVER_ERROR })
  const read = model.run((client) => readNext(client, RANGE, { maxBytes: 1, skipsGap: true }))
  expect(read).toContain("archive may be slow")
})

it("reports each throttle time, and outlasts the client's timeout", () => {
  const throttles: Array<number> = []
  const model = Object.assign(new Model(), { batches: [buildBatch([{ value: null }])] })
  model.nextFault = () => (throttles.length < 2 ? "throttled" : "none")
  const read = model.run((client) => readNext(client, RANGE, { maxBytes: 1, onThrottle: (ms) => throttles.push(ms) }))
  expect(read).toMatchObject({ state: "advanced", nextOffset: 1 })
  expect(throttles).toEqual([THROTTLE_MS, THROTTLE_MS])
})

const withRecordsAt = (...offsets: Array<number>) =>
  Object.assign(new Model(), {
    configs: COMPACTED,
    batches: offsets.map((baseOffset) => buildBatch([{ value: null }], { baseOffset }))
  })

it("does not take a hidden archive for a gap", () => {
  const model = withRecordsAt(0, END + 3)
  model.nextFault = (offset) => (offset < END ? "empty" : "none")
  expect(model.run(readAll)).toContain("archive may be slow")
})

it.each<Fault>(["throttled", "empty"])("finds the last records although a response is %s", (fault) => {
  const [model, faults] = [withRecordsAt(3, 20, END + 3), [fault]]
  model.nextFault = () => faults.pop() ?? "none"
  const last = { _tag: "Last", count: 2 } as const
  expect(model.run((client) => firstOffsets(client, { ...RANGE, partitions: [0] }, last))).toEqual([20])
})

it("follows a truncated partition from its start", () => {
  const found = withRecordsAt(0).run((client) => {
    const round = new TopicPages(client, client.scope, { ...RANGE, starts: new Map([[0, 2 * END]]) }).next
    return Effect.andThen(round, round)
  })
  expect(found).toMatchObject([{ offset: 0 }])
})

it("fails to read a whole partition whose records never come", () => {
  const model = new Model()
  model.nextFault = () => "empty"
  expect(model.run((client) => readPartition(client, "t", 0, 0, END))).toContain("no committed records")
})
