/** Every second that a cutover waits is downtime, so only a producer's own pauses may lengthen it. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { type BatchOptions, buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { ControlType } from "@chronik-effect/core/record/ControlRecord.ts"
import { afterAll, expect, it } from "vitest"
import { historyOf, silenceOf } from "../../src/mirror/cutover/Rhythm.ts"
import { readHistories } from "../../src/mirror/cutover/Tails.ts"
import { readBounds } from "../../src/mirror/source/Bounds.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { type OddLog, oddSource, TIME } from "./OddSource.ts"
import { run, startPair } from "./Pair.ts"

const pair = await startPair()
afterAll(pair.close)

const times = <A>(length: number, make: (at: number) => A) => Array.from({ length }, (_, at) => make(at))
const busy = (seconds: number) => times(seconds * 2, () => 0.5)

/** The gaps are in seconds, and the newest is first. */
const silenceAfter = (gaps: ReadonlyArray<number>) => {
  let timestamp = TIME
  const writes = [0, ...gaps].map((gap) => {
    timestamp -= Math.round(gap * 1_000)
    return { partition: 0, producerId: 7, timestamp }
  })
  return silenceOf(historyOf(writes, false), undefined, TIME)
}

it.each<[string, number, Array<number>]>([
  ["a rolling restart", 0, [8, 25, 9].flatMap((outage) => [...busy(45), outage])],
  ["a rebalance among short pauses", 4_500, [8, ...times(8, () => [3, ...busy(18)]).flat()]],
  ["an outage of a slow producer", 7_500, [5, 5, 40, 5, 5, 5]],
  ["long bursts", 22_500, times(3, () => [...busy(40), 15]).flat()],
  ["frequent short pauses", 6_000, times(6, () => [...busy(25), 4]).flat()]
])("after %s, it waits for %i ms, and a longer pause stays possible", (_, waitMs, gaps) =>
  expect(silenceAfter(gaps)).toEqual({ waitMs, conclusiveMs: 1_500 * Math.max(...gaps) })
)

it.each([1, 2, 5, 10])("waits for nearly every producer that writes at random, about every %i s", (mean) => {
  const random = new Prng(mean)
  const gap = () => -mean * Math.log(random.between(1, 1e6) / 1e6)
  const missed = times(500, () => gap() * 1_000 > silenceAfter(times(200, gap)).waitMs)
  expect(missed.filter(Boolean).length).toBeLessThan(15)
})

const TX = { producerId: 7, producerEpoch: 0, transactional: true }
const ABORT = Uint8Array.of(0, 0, 0, ControlType.ABORT)
const COMMIT = Uint8Array.of(0, 0, 0, ControlType.COMMIT)
const at = (baseOffset: number, second: number, options: BatchOptions = {}, key = COMMIT) =>
  buildBatch([{ key, timestamp: TIME + second * 1_000 }], { ...TX, baseOffset, ...options })
const survivors = times(8, (turn) => at(turn * 20, turn * 10))

it.each<[string, number, OddLog]>([
  ["removed batches", 0, { end: 141, batches: survivors }],
  [
    "emptied batches",
    0,
    { end: 160, batches: survivors.flatMap((one, turn) => [one, fillerBatch(turn * 20 + 1, turn * 20 + 20, 0)]) }
  ],
  [
    "slow writes since its cleaning",
    5_000,
    { end: 145, batches: [...survivors, ...times(4, (turn) => at(141 + turn, 75 + turn * 5))] }
  ],
  [
    "aborted transactions",
    5_000,
    {
      end: 32,
      aborted: times(8, (turn) => ({ producerId: 7, firstOffset: turn * 4 })),
      batches: times(16, (turn) => [
        at(turn * 2, turn * 5),
        at(turn * 2 + 1, turn * 5 + 2, { control: true }, turn % 2 === 0 ? ABORT : COMMIT)
      ]).flat()
    }
  ]
])("a compacted log with %s has a usual pause of %i ms", async (name, usualMs, log) => {
  const topic = name.replaceAll(" ", "-")
  const mirror = await oddSource(pair, topic, log, { "cleanup.policy": "compact" })
  const { mirrored } = await run(syncTopics(mirror))
  const histories = await run(readHistories(mirror, mirrored, await run(readBounds(mirror.source, mirrored))))
  expect(histories.get(topic)).toMatchObject({ rhythms: [{ usualMs, longestMs: log.aborted ? 5_000 : 10_000 }] })
})
