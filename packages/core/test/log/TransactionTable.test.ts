/**
 * Compares the transaction table with a plain reading of the same log, under random transactions, commits, truncations,
 * restarts from its encoded form and log start changes.
 */
import * as fc from "fast-check"
import { expect, test } from "vitest"
import { type AbortedTransaction, TransactionTable } from "../../src/log/TransactionTable.ts"

type Entry = { readonly producerId: number; readonly marker: "commit" | "abort" | undefined }

/** Computes the expected state by reading the log from its start. */
const read = (log: ReadonlyArray<Entry>, highWatermark: number) => {
  const open = new Map<number, number>()
  const ended: Array<{ producerId: number; first: number; marker: number; committed: boolean }> = []
  log.forEach(({ producerId, marker }, offset) => {
    if (marker === undefined) {
      if (!open.has(producerId)) open.set(producerId, offset)
      return
    }
    const first = open.get(producerId)
    if (first !== undefined) ended.push({ producerId, first, marker: offset, committed: marker === "commit" })
    open.delete(producerId)
  })
  const unstable = [...open.values(), ...ended.filter((one) => one.marker >= highWatermark).map((one) => one.first)]
  return { open, ended, firstUnstable: unstable.length === 0 ? -1 : Math.min(...unstable) }
}

const brief = ({ producerId, firstOffset }: AbortedTransaction) => `${producerId}@${firstOffset}`

type Step =
  | { readonly _tag: "write"; readonly producerId: number }
  | { readonly _tag: "mark"; readonly producerId: number; readonly committed: boolean }
  | { readonly _tag: "commit" | "cut"; readonly share: number }
  | { readonly _tag: "restart" }

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ _tag: fc.constant("write" as const), producerId: fc.nat({ max: 4 }) }) },
  {
    weight: 4,
    arbitrary: fc.record({
      _tag: fc.constant("mark" as const),
      producerId: fc.nat({ max: 4 }),
      committed: fc.boolean()
    })
  },
  {
    weight: 3,
    arbitrary: fc.record({
      _tag: fc.constantFrom("commit" as const, "cut" as const),
      share: fc.double({ min: 0, max: 1, noNaN: true })
    })
  },
  { weight: 1, arbitrary: fc.record({ _tag: fc.constant("restart" as const) }) }
)

test("agrees with a full read of the log", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 80, size: "max" }), (steps) => {
      let table = new TransactionTable()
      let log: ReadonlyArray<Entry> = []
      let highWatermark = 0
      const append = (entry: Entry) => {
        const { producerId, marker } = entry
        const committed = marker === "commit"
        if (marker === undefined) table.onBatch(producerId, log.length)
        else table.onMarker({ producerId, producerEpoch: 0, committed, coordinatorEpoch: 1, timestamp: 0 }, log.length)
        log = [...log, entry]
      }
      for (const next of steps) {
        if (next._tag === "write") append({ producerId: next.producerId, marker: undefined })
        else if (next._tag === "mark")
          append({ producerId: next.producerId, marker: next.committed ? "commit" : "abort" })
        else if (next._tag === "restart") {
          const encoded = table.encode()
          table = new TransactionTable()
          table.decode(encoded)
        } else {
          const offset = highWatermark + Math.round(next.share * (log.length - highWatermark))
          if (next._tag === "commit") highWatermark = offset
          else {
            expect(table.truncateTo(offset), "a cut above the high watermark is exact").toBe(true)
            log = log.slice(0, offset)
          }
        }
        const { open, ended, firstUnstable } = read(log, highWatermark)
        expect(table.firstUnstable(highWatermark)).toBe(firstUnstable)
        for (const [producerId, first] of open) expect(table.firstOffsetOf(producerId)).toBe(first)
        expect(table.openCount).toBe(open.size)
        const aborted = ended.filter((one) => !one.committed)
        const stable = firstUnstable === -1 ? highWatermark : Math.min(firstUnstable, highWatermark)
        for (let from = 0; from < stable; from += 3) {
          // Open transactions may or may not be listed, because no consumer reads that far.
          const due = aborted.filter(({ first, marker }) => marker >= from && first < stable)
          expect(table.abortedBetween(from, stable).map(brief)).toEqual(
            due.sort((a, b) => a.first - b.first).map(({ producerId, first }) => `${producerId}@${first}`)
          )
          const entry = log[from]!
          if (entry.marker !== undefined) continue
          const isAborted = aborted.some(
            (one) => one.producerId === entry.producerId && one.first <= from && one.marker > from
          )
          expect(table.isAborted(entry.producerId, from)).toBe(isAborted)
        }
      }
    }),
    { numRuns: 300 }
  )
})

test("a truncation below the committed offset requires rereading the log", () => {
  const table = new TransactionTable()
  table.onBatch(1, 0)
  table.onMarker({ producerId: 1, producerEpoch: 0, committed: true, coordinatorEpoch: 1, timestamp: 0 }, 1)
  expect(table.firstUnstable(2)).toBe(-1)
  expect(table.truncateTo(1)).toBe(false)
})

test("forgets entries below the log start, and counts a repeated entry once", () => {
  const table = new TransactionTable()
  const abort = { producerId: 1, producerEpoch: 0, committed: false, coordinatorEpoch: 3, timestamp: 0 }
  table.onBatch(1, 0)
  table.onMarker(abort, 1)
  table.onBatch(1, 5)
  table.onMarker(abort, 6)
  table.onBatch(1, 5)
  expect([table.openCount, table.aborted.length, table.coordinatorEpochOf(1)]).toEqual([0, 2, 3])
  table.startAt(4)
  expect(table.aborted.map(brief)).toEqual(["1@5"])
})

test("notifies earlier readers that aborted transactions have been removed since", () => {
  const table = new TransactionTable()
  const abort = (producerId: number, offset: number) => {
    const marker = { producerId, producerEpoch: 0, committed: false, coordinatorEpoch: 0, timestamp: 0 }
    table.onBatch(producerId, offset)
    table.onMarker(marker, offset + 1)
  }
  abort(1, 0)
  abort(2, 2)
  const seen = [table.cleanings]
  for (const change of [
    () => table.startAt(1),
    () => table.startAt(2),
    () => table.cleanedTo(4),
    () => table.clear()
  ]) {
    change()
    seen.push(table.cleanings)
  }
  abort(3, 4)
  table.clear()
  seen.push(table.cleanings)
  expect(seen).toEqual([0, 0, 1, 2, 2, 3])
})

/** Applies a log such as "1 2 1a 2c": a batch of each producer, then an abort marker and a commit marker. */
const tableOf = (log: string, table = new TransactionTable()): TransactionTable => {
  for (const [offset, [id, kind]] of log.split(" ").entries()) {
    const marker = { producerId: Number(id), producerEpoch: 0, coordinatorEpoch: offset, timestamp: 0 }
    if (kind === undefined) table.onBatch(marker.producerId, offset)
    else table.onMarker({ ...marker, committed: kind === "c" }, offset)
  }
  return table
}

test("finds the aborted records of nested transactions", () => {
  const table = tableOf("1 2 2c 2 2a 1a 3a")
  expect(table.aborted.map(({ lastStableOffset }) => lastStableOffset)).toEqual([0, 6])
  expect([table.isAborted(1, 0), table.isAborted(2, 1), table.isAborted(2, 3)]).toEqual([true, false, true])
  expect(table.abortedBetween(0, 9).map(brief)).toEqual(["1@0", "2@3"])
  expect([5, 6].map((highWatermark) => table.firstUnstable(highWatermark))).toEqual([0, -1])
})

test("a replayed log changes nothing", () => {
  const table = tableOf("1 1a 1", tableOf("1 1a 1"))
  table.onUnsequencedBatch(2, 0, 2, true)
  expect(table.encode()).toEqual(tableOf("1 1a 1").encode())
})

test.each([1, 2, 3, 4, 5])("a truncation to offset %i gives the table of the shorter log", (end) => {
  const log = ["1", "2", "3", "2a", "1c", "4"]
  const table = tableOf(log.join(" "))
  table.truncateTo(end)
  expect(table.encode()).toEqual(tableOf(log.slice(0, end).join(" ")).encode())
})

test("decoding replaces the whole table", () => {
  const [source, table] = [tableOf("1 1a 2 2c 3"), tableOf("4 4a 5")]
  source.firstUnstable(2)
  table.decode(source.encode())
  expect(table.encode()).toEqual(source.encode())
  expect([table.isInOpen(3, 4), table.isInOpen(5, 4), table.firstUnstable(2), table.truncateTo(1)]).toEqual([
    true,
    false,
    2,
    false
  ])
})

test("compaction closes open transactions only beyond the batches that the table has seen", () => {
  const table = tableOf("1 2")
  table.cleanedTo(2)
  expect(table.openCount).toBe(2)
  table.cleanedTo(3)
  expect(table.openCount).toBe(0)
})

test("a marker adds a mark only if it raises the producer's epoch or comes from another coordinator", () => {
  const { marks } = new TransactionTable()
  marks.add(1, 0, 5, 7)
  marks.add(1, 1, 5, 7)
  expect(marks.markedFrom(1).size).toBe(0)
  marks.add(1, 2, 4, 8)
  expect([marks.epochOf(1), marks.coordinatorEpochOf(1)]).toEqual([5, 8])
  marks.truncateTo(0)
  expect(marks.markedFrom(0).size).toBe(0)
})
