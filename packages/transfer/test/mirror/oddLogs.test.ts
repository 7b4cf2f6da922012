import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { ControlType } from "@chronik-effect/core/record/ControlRecord.ts"
import { BASE_TIMESTAMP_AT, Codec, MAX_TIMESTAMP_AT, updateCrc } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { afterAll, expect, it } from "vitest"
import { listOffset } from "../../../../test/support/Offsets.ts"
import { cutOver, startMirror } from "./Commands.ts"
import { batch, type OddLog, oddSource, TIME } from "./OddSource.ts"
import { run, startPair } from "./Pair.ts"

const pair = await startPair()
afterAll(pair.close)

const COMPACTED = { "cleanup.policy": "compact" }
const TX = { producerId: 7, producerEpoch: 0, transactional: true }
const NANOSECONDS = 1_700_000_000_123_456_789n
const aborted = [{ producerId: 7, firstOffset: 0 }]

const control = (baseOffset: number, type: number = ControlType.ABORT) =>
  buildBatch([{ key: Uint8Array.of(0, 0, 0, type) }], { ...TX, baseOffset, control: true })

const stamped = (bytes: Uint8Array, timestamp: bigint, at = MAX_TIMESTAMP_AT) => {
  new DataView(bytes.buffer, bytes.byteOffset).setBigInt64(at, timestamp)
  updateCrc(bytes, 0)
  return bytes
}

const copied = async (topic: string) =>
  (await pair.target.topic(topic).records()).map(({ offset, value }) => `${offset}:${value}`).join(" ")

it.each<[string, OddLog, string]>([
  ["empty batches", { end: 9, batches: [batch(1, "a", { lastOffset: 3 }), fillerBatch(6, 9, 0)] }, "1:a"],
  ["a gap beyond 32 bits", { end: 5e9 + 1, batches: [batch(0, "a"), batch(5e9, "b")] }, "0:a 5000000000:b"],
  [
    "an unknown control record in an aborted transaction",
    { end: 4, aborted, batches: [control(0, 99), batch(1, "x", TX), control(2), batch(3, "a", TX)] },
    "3:a"
  ],
  [
    "a plain batch after a removed abort marker",
    { end: 3, aborted, batches: [batch(2, "a", { ...TX, transactional: false })] },
    "2:a"
  ],
  [
    "an aborted timestamp in nanoseconds",
    { end: 3, aborted, batches: [stamped(batch(0, "x", TX), NANOSECONDS), control(1), batch(2, "a")] },
    "2:a"
  ]
])("moves a log with %s", async (name, log, expected) => {
  const topic = name.replaceAll(" ", "-")
  await cutOver(await oddSource(pair, topic, log, COMPACTED))
  expect(await copied(topic)).toBe(expected)
})

it("finds records by time although the source's batch has no largest timestamp", async () => {
  const mirror = await oddSource(pair, "unset", { end: 2, batches: [stamped(batch(0, "a"), -1n), batch(1, "b")] })
  await cutOver(mirror)
  expect(await run(listOffset(mirror.target, "unset", 0, TIME))).toBe(0)
})

it.each<[string, bigint, number]>([
  ["nanoseconds", NANOSECONDS, 8_640_000_000_000_000],
  ["most-negative", -(2n ** 63n) + 300n, -1],
  ["negative", 300n - BigInt(Number.MAX_SAFE_INTEGER), -Number.MAX_SAFE_INTEGER]
])("copies, verifies and compacts a batch with %s timestamps", async (topic, base, timestamp) => {
  const records = [
    { key: utf8Bytes("a"), value: utf8Bytes("old"), timestamp: 300 },
    { key: utf8Bytes("b"), value: null, timestamp: 300 },
    { key: utf8Bytes("c"), value: utf8Bytes("c"), timestamp: 0, headers: [{ key: "h", value: utf8Bytes("v") }] }
  ]
  const odd = stamped(stamped(buildBatch(records, { codec: Codec.GZIP, compress }), base), base, BASE_TIMESTAMP_AT)
  const configs = { ...COMPACTED, "min.cleanable.dirty.ratio": "0", "segment.bytes": "1048576" }
  await cutOver(await oddSource(pair, topic, { end: 4, batches: [odd, batch(3, "a")] }, configs))
  // A segment with a future timestamp is closed only by its size.
  for (const key of "yz") await pair.target.produce(topic, { key, value: key.repeat(600_000) })
  await pair.target.clock.advance("8 days")
  const found = await pair.target.topic(topic).records()
  const isReplaced = topic !== "negative"
  const headers = { h: "v", ...(isReplaced && { "__mirror.timestamp": `${base - 300n}` }) }
  expect(found.filter(({ value, offset }) => value !== null && offset < 4)).toMatchObject([
    { offset: 2, timestamp, headers },
    { offset: 3 }
  ])
  expect(pair.warnings.join().includes(`Topic ${topic} has timestamps beyond 2^53`)).toBe(isReplaced)
})

it("keeps a log append time that hides a timestamp in nanoseconds", async () => {
  const batches = [stamped(batch(0, "a", { logAppendTime: TIME }), NANOSECONDS, BASE_TIMESTAMP_AT)]
  await cutOver(await oddSource(pair, "nanos", { end: 1, batches }, COMPACTED))
  expect(await pair.target.topic("nanos").records()).toMatchObject([{ value: "a", timestamp: TIME }])
})

it("names the quota of a source that throttles, and never takes its empty responses for a gap", async () => {
  let fetches = 0
  const log = { end: 1, throttleTimeMs: 20, batches: () => (++fetches > 30 ? [batch(0, "a")] : []) }
  await using running = startMirror(await oddSource(pair, "throttled", log, COMPACTED))
  await running.caughtUp()
  expect(await copied("throttled")).toBe("0:a")
  expect(pair.warnings.join()).toMatch(/The source throttles the mirror.*consumer_byte_rate/)
})

it("copies a gap at the end of a compacted partition, and continues after it", async () => {
  const log = { end: 5, batches: [batch(0, "a")] }
  const mirror = await oddSource(pair, "gap", log, COMPACTED)
  await using running = startMirror(mirror)
  await running.caughtUp()
  await running.stop()
  expect(pair.warnings.join()).toContain("offsets 1 to 4 of the compacted partition gap-0")
  log.batches.push(batch(5, "b"))
  log.end = 30
  await cutOver(mirror)
  expect(await copied("gap")).toBe("0:a 5:b")
  expect(await run(listOffset(mirror.target, "gap", 0, LATEST))).toBe(30)
})

it("does not skip a gap at the end of another partition, which a slow archive resembles", async () => {
  const log = { end: 5, batches: [batch(0, "a")] }
  const mirror = await oddSource(pair, "tail", log, { "retention.ms": "-1" })
  await expect(cutOver(mirror)).rejects.toThrow(/tail-0 returns no committed records at offset 1.*write another record/)
  log.batches.push(batch(log.end++, "b"))
  await cutOver(mirror)
  expect(await copied("tail")).toBe("0:a 5:b")
})

it.each<[string, Record<string, string>, string, RegExp | undefined]>([
  ["regrouped", {}, "k", undefined],
  ["regrouped-compacted", COMPACTED, "k", undefined],
  ["regrouped-changed", {}, "X", /differs from its copy at offset 10/],
  ["regrouped-compacted-changed", COMPACTED, "X", /differs from its copy at offset 10/],
  ["regrouped-missing", {}, " ", /differs from its copy at offset 10/],
  ["regrouped-compacted-missing", COMPACTED, " ", /record at offset 10 on only one side/]
])(
  "compares the records of a source that makes a new batch for each fetch: %s",
  async (topic, configs, tenth, reason) => {
    let [letters, size] = ["abcdefghijklm", 3]
    const batches = (offset: number) => {
      const base = letters[offset] === " " ? offset + 1 : offset
      return [batch(base, letters.slice(base, base + size).split(" ")[0]!)]
    }
    const log = { end: letters.length, batches }
    const mirror = await oddSource(pair, topic, log, configs)
    await using running = startMirror(mirror)
    await running.caughtUp()
    await running.stop()
    letters = `abcdefghij${tenth}lmnopqrstuvw`
    log.end = letters.length
    size = 7
    if (reason) return expect(cutOver(mirror)).rejects.toThrow(reason)
    await cutOver(mirror)
    expect(await copied(topic)).toBe(Array.from(letters, (letter, offset) => `${offset}:${letter}`).join(" "))
  }
)

it("continues behind an oversized batch after the source has deleted it", async () => {
  const huge = buildBatch([{ value: new Uint8Array(2 ** 24), timestamp: TIME }], { baseOffset: 1 })
  const all = [batch(0, "a"), huge, batch(2, "c")]
  const log = { start: 0, end: 3, batches: (offset: number) => all.slice(offset, offset + 1) }
  const mirror = await oddSource(pair, "huge", log)
  await expect(cutOver(mirror)).rejects.toThrow(/offset 1 of huge-0.*when the source has deleted it/)
  await using running = startMirror(mirror)
  await running.reported(/offset 1 of huge-0/)
  log.start = 2
  await running.caughtUp()
  await cutOver(mirror)
  expect(await copied("huge")).toBe("2:c")
})
