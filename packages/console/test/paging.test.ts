/** Runs the record browser's paging against seeded logs and a node that returns any part of what it was asked for. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { expect, it } from "vitest"
import {
  coveredBy,
  cursorAt,
  limitOf,
  openPage,
  openUpdate,
  type Page,
  type Placed,
  recordsOf,
  withScanned,
  withUpdate
} from "../src/records/Paging.ts"

const CLOCKS = ["ordered", "equal", "unordered"] as const

class Topic {
  readonly random: Prng
  readonly clock: (typeof CLOCKS)[number]
  logs: Array<{ partition: number; startOffset: number; endOffset: number; records: Array<Placed> }> = []
  nowMs = 0

  constructor(seed: number, partitions: number) {
    this.random = new Prng(seed)
    this.clock = CLOCKS[seed % CLOCKS.length]!
    while (this.logs.length < partitions) this.addPartition()
  }

  addPartition(): void {
    this.logs.push({ partition: this.logs.length, startOffset: 0, endOffset: 0, records: [] })
  }

  append(count: number): void {
    const { random, clock, logs } = this
    for (let i = 0; i < count; i++) {
      const log = random.chance(0.3) ? logs[0]! : random.pick(logs)
      const timestampMs = clock === "ordered" ? this.nowMs++ : clock === "equal" ? 7 : random.between(-1, 50)
      log.records.push({ partition: log.partition, offset: log.endOffset++, timestampMs })
      // A transaction marker, an aborted transaction, or a compacted range may follow.
      log.endOffset += random.pick([0, 0, 0, 1, 20, 5e9])
    }
  }

  fill(start: Page<Placed>): Page<Placed> {
    let page = start
    while (page.wanted.length > 0) {
      const { backward, wanted } = page
      const results = wanted
        .slice(0, this.random.between(1, wanted.length))
        .map(({ partition, startOffset, endOffset }) => {
          const all = this.logs[partition]!.records.filter(({ offset }) => offset >= startOffset && offset < endOffset)
          const records = (backward ? all.reverse() : all).slice(0, this.random.between(0, limitOf(page)))
          const next = all[records.length]
          const position = next ? next.offset + Number(backward) : backward ? startOffset : endOffset
          return { partition, records, position, timestampMs: records.at(-1)?.timestampMs ?? null }
        })
      page = withScanned(page, results)
    }
    return page
  }

  newest(size: number): Page<Placed> {
    return this.fill(openPage(this.logs, cursorAt(this.logs, "endOffset"), true, size))
  }

  turn(page: Page<Placed>, backward: boolean): Page<Placed> {
    return this.fill(
      openPage(this.logs, cursorAt(coveredBy(page), backward ? "startOffset" : "endOffset"), backward, page.size)
    )
  }

  /** Checks that the page and all pages on either side have each record once, in order if the clock allows it. */
  expectWhole(page: Page<Placed>, message: string): void {
    const beyond = (from: Page<Placed>, backward: boolean): Array<ReadonlyArray<Placed>> => {
      const next = this.turn(from, backward)
      const records = recordsOf(next)
      return records.length === page.size ? [records, ...beyond(next, backward)] : [records]
    }
    const seen = [...beyond(page, true).reverse(), recordsOf(page), ...beyond(page, false)].flat()
    const all = this.logs.flatMap(({ records }) => records).sort((a, b) => a.timestampMs - b.timestampMs)
    const textOf = (records: ReadonlyArray<Placed>): string => {
      const ids = records.map(({ partition, offset }) => `${partition}:${offset}`)
      return (this.clock === "ordered" ? ids : ids.sort()).join(" ")
    }
    expect(textOf(seen), message).toBe(textOf(all))
  }
}

it.each([
  [1, 7, 30],
  [5, 7, 90],
  [1_000, 500, 3]
])("pages through %i partitions in both directions without gaps or repeats", (partitions, size, seeds) => {
  for (let seed = 1; seed <= seeds; seed++) {
    const topic = new Topic(seed, partitions)
    topic.append(size * 6 + seed)
    let page = topic.newest(size)
    for (let turns = 0; turns < 6; turns++) {
      topic.append(topic.random.below(size))
      page = topic.turn(page, topic.random.chance(0.7))
    }
    topic.expectWhole(page, `seed ${seed}`)
  }
})

it("keeps a live page whole while records arrive and expire, and partitions appear and fail", () => {
  for (let seed = 1; seed <= 150; seed++) {
    const topic = new Topic(seed, 3)
    const { random } = topic
    let page = topic.newest(10)
    for (let left = 8; left >= 0; left--) {
      if (random.chance(0.1)) topic.addPartition()
      topic.append(random.pick([0, 1, 5, 30]))
      const log = random.pick(topic.logs)
      for (const { offset } of log.records.splice(0, random.pick([0, 0, 2, 100]))) log.startOffset = offset + 1
      const logs = topic.logs.filter(() => left === 0 || random.chance(0.9))
      page = topic.fill(withUpdate(page, topic.fill(openUpdate(page, logs)), logs))
    }
    expect(recordsOf(topic.turn(page, false)), `seed ${seed}`).toEqual([])
    topic.expectWhole(page, `seed ${seed}`)
  }
})

it("shows the newest record although a stray timestamp follows it", () => {
  const logs = [0, 1].map((partition) => ({ partition, startOffset: 0, endOffset: 2 }))
  const results = [
    [0, 99],
    [6, 5]
  ].map((times, partition) => {
    const records = times.map((timestampMs, at) => ({ partition, offset: 1 - at, timestampMs }))
    return { partition, records, position: 0, timestampMs: null }
  })
  const page = withScanned(openPage(logs, cursorAt(logs, "endOffset"), true, 2), results)
  expect(recordsOf(page).at(-1)?.timestampMs).toBe(99)
})
