/**
 * Repeated compaction of a transactional log. A read_committed consumer sees the same newest values as before, a reader
 * from the start finds every transaction ended, and completed transactions eventually leave no trace.
 */
import { type CleanRules, cleanBatch, gatherKeys } from "@chronik-effect/core/log/CleanBatch.ts"
import { CleanTransactions } from "@chronik-effect/core/log/CleanTransactions.ts"
import { OffsetMap } from "@chronik-effect/core/log/OffsetMap.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { NO_DOUBT } from "@chronik-effect/core/model/Expiry.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import * as fc from "fast-check"
import { expect, test } from "vitest"
import { runToCompletion } from "./RunToCompletion.ts"

const CODECS = {
  compress: (_: number, bytes: Uint8Array) => bytes,
  decompress: (_: number, bytes: Uint8Array) => bytes
}
const BYTES_MAX = 1 << 20
const RETENTION_MS = 1_000
const utf8 = (text: string) => new TextEncoder().encode(text)

class Log {
  batches: ReadonlyArray<Uint8Array> = []
  endOffset = 0
  now = 1
  /** The offset up to which the log is clean, and the checkpointed state. */
  cleanedTo = 0
  notedTo = 0
  producers = new ProducerState(() => 1e12)
  #snapshot: { readonly endOffset: number; readonly transactions: Uint8Array } = {
    endOffset: 0,
    transactions: new Uint8Array(0)
  }
  readonly #epochs = new Map<number, number>()
  readonly #sequences = new Map<number, number>()

  append(batch: Uint8Array): void {
    RecordBatch.setBaseOffset(batch, 0, this.endOffset)
    this.producers.appended(batch, 0, this.endOffset, this.now)
    this.endOffset = RecordBatch.endOffset(batch, 0)
    this.batches = [...this.batches, batch]
  }

  write(producerId: number, key: string): void {
    const baseSequence = this.#sequences.get(producerId) ?? 0
    this.#sequences.set(producerId, baseSequence + 1)
    const producerEpoch = this.#epochs.get(producerId) ?? 0
    const options = { producerId, producerEpoch, baseSequence, transactional: true }
    this.append(buildBatch([{ key: utf8(key), value: utf8(`${this.endOffset}`), timestamp: this.now }], options))
  }

  /** Ends with the next epoch, as in transactions v2. */
  end(producerId: number, committed: boolean): void {
    const producerEpoch = (this.#epochs.get(producerId) ?? 0) + 1
    this.#epochs.set(producerId, producerEpoch)
    this.#sequences.delete(producerId)
    this.append(buildMarkerBatch({ producerId, producerEpoch, committed, coordinatorEpoch: 1, timestamp: this.now }))
  }

  /** Runs a full pass up to the first open transaction, or a pass that only removes expired entries. */
  clean(fromStart: boolean): void {
    const unstable = this.producers.transactions.firstUnstable(this.endOffset)
    const endOffset = unstable < 0 ? this.endOffset : unstable
    const transactions = new CleanTransactions(this.producers, this.notedTo, fromStart)
    const keys = new OffsetMap(BYTES_MAX, 0, this.endOffset + 1, 1)
    const rules: CleanRules = {
      nowMillis: this.now,
      doubtedMs: NO_DOUBT,
      deleteRetentionMs: RETENTION_MS,
      heldByAll: Number.POSITIVE_INFINITY,
      keys,
      endOffset,
      isLastOfProducer: (producerId, base) => this.producers.lastBatchBelow(producerId, this.endOffset) === base,
      transactions,
      compressionLevel: () => undefined,
      decompressedBytesMax: BYTES_MAX
    }
    const below = this.batches.filter((batch) => RecordBatch.baseOffset(batch, 0) < endOffset)
    if (fromStart)
      for (const batch of below) runToCompletion(gatherKeys(batch, 0, keys, transactions, BYTES_MAX), CODECS)
    this.batches = this.batches.flatMap((batch) => {
      const cleaned = runToCompletion(cleanBatch(batch, 0, rules), CODECS)
      if (cleaned._tag === "Broken") throw new Error(cleaned.problem)
      if (cleaned._tag === "Gone") return []
      return [cleaned._tag === "Rewritten" ? cleaned.bytes : batch]
    })
    if (!fromStart) return
    this.producers.transactions.cleanedTo(endOffset)
    this.cleanedTo = endOffset
  }

  snapshot(): void {
    this.#snapshot = { endOffset: this.endOffset, transactions: this.producers.transactions.encode() }
  }

  /** Restarts from the last snapshot, which may be older than the checkpoint. */
  crash(): void {
    const { endOffset, transactions } = this.#snapshot
    const { producers } = this
    producers.transactions.clear()
    if (endOffset > 0) producers.transactions.decode(transactions)
    producers.transactions.cleanedTo(this.notedTo)
    for (const batch of this.batches) {
      if (RecordBatch.baseOffset(batch, 0) < endOffset) continue
      producers.appended(batch, 0, RecordBatch.baseOffset(batch, 0), this.now)
    }
    this.cleanedTo = this.notedTo
  }

  /**
   * Returns the newest value of each key, as a client computes it from the log and the list of aborted transactions.
   */
  committed(producers = this.producers): ReadonlyMap<string, string> {
    const told = [...producers.transactions.abortedBetween(0, this.endOffset)]
    const unstable = producers.transactions.firstUnstable(this.endOffset)
    const aborted = new Set<number>()
    const newest = new Map<string, string>()
    for (const batch of this.batches) {
      if (unstable >= 0 && RecordBatch.baseOffset(batch, 0) >= unstable) break
      while (told.length > 0 && told[0]!.firstOffset <= RecordBatch.lastOffset(batch, 0))
        aborted.add(told.shift()!.producerId)
      const producerId = RecordBatch.producerId(batch, 0)
      if (RecordBatch.isControl(batch, 0)) aborted.delete(producerId)
      else if (!aborted.has(producerId)) {
        for (const { key, value } of readAllRecords(batch, 0, CODECS.decompress, BYTES_MAX)!) {
          newest.set(Buffer.from(key!).toString(), Buffer.from(value!).toString())
        }
      }
    }
    return newest
  }

  /** The state of a replica that has only the log. */
  reread(): ProducerState {
    const fresh = new ProducerState(() => 1e12)
    for (const batch of this.batches) fresh.appended(batch, 0, RecordBatch.baseOffset(batch, 0), this.now)
    return fresh
  }
}

const producer = fc.nat({ max: 3 })
const step = fc.oneof(
  { weight: 6, arbitrary: fc.tuple(fc.constant("write" as const), producer, fc.constantFrom("a", "b", "c", "d")) },
  { weight: 3, arbitrary: fc.tuple(fc.constant("end" as const), producer, fc.boolean()) },
  { weight: 2, arbitrary: fc.tuple(fc.constant("clean" as const), fc.boolean(), fc.constantFrom(1, RETENTION_MS)) },
  { weight: 1, arbitrary: fc.tuple(fc.constantFrom("snapshot" as const, "note" as const, "crash" as const)) }
)

test("read_committed consumers see no change, and every ended transaction stays ended", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 80, size: "max" }), (steps) => {
      const log = new Log()
      for (const [what, first, second] of steps) {
        if (what === "write") log.write(first as number, second as string)
        else if (what === "end") {
          if (log.producers.transactions.firstOffsetOf(first as number) >= 0)
            log.end(first as number, second as boolean)
        } else if (what === "note") log.notedTo = log.cleanedTo
        else if (what === "snapshot") log.snapshot()
        else {
          const before = log.committed()
          if (what === "crash") log.crash()
          else {
            log.now += second as number
            log.clean(first as boolean)
          }
          expect(log.committed()).toEqual(before)
        }
        const fresh = log.reread()
        expect(log.committed(fresh)).toEqual(log.committed())
        expect(fresh.transactions.openCount).toBe(log.producers.transactions.openCount)
        for (let id = 0; id < 4; id++) expect(fresh.epochOf(id)).toBe(log.producers.epochOf(id))
      }
    }),
    { numRuns: 300 }
  )
})

test("a start from an old snapshot knows which transactions have ended, though their markers are gone", () => {
  const log = new Log()
  log.write(1, "a")
  log.snapshot()
  log.end(1, false)
  log.clean(true)
  log.notedTo = log.cleanedTo
  log.write(0, "a")
  log.end(0, true)
  log.write(1, "b")
  log.now += RETENTION_MS
  log.clean(false)
  log.crash()
  expect([...log.committed()]).toEqual([["a", "2"]])
})

test("a producer that only commits offsets keeps one marker per coordinator epoch", () => {
  const log = new Log()
  const producer = { producerId: 1, producerEpoch: 3 }
  for (let i = 0; i < 100; i++) {
    const record = { key: utf8("a"), value: utf8(`${i}`), timestamp: log.now }
    log.append(buildBatch([record], { ...producer, baseSequence: -1, transactional: true }))
    log.append(
      buildMarkerBatch({ ...producer, committed: false, coordinatorEpoch: i < 50 ? 1 : 2, timestamp: log.now })
    )
  }
  for (let pass = 0; pass < 3; pass++) {
    log.now += RETENTION_MS
    log.clean(true)
    log.notedTo = log.cleanedTo
  }
  expect(log.batches.map((batch) => RecordBatch.baseOffset(batch, 0))).toEqual([1, 101])
  const fresh = log.reread()
  expect([fresh.epochOf(1), fresh.transactions.marks.coordinatorEpochOf(1)]).toEqual([3, 2])
})

test("of a thousand transactions, only the batches that keys and producers need remain", () => {
  const log = new Log()
  for (let i = 0; i < 1_000; i++) {
    log.write(i % 2, `${i % 4}`)
    log.end(i % 2, i % 3 !== 0)
  }
  for (let pass = 0; pass < 5; pass++) {
    log.now += RETENTION_MS
    log.clean(true)
    log.notedTo = log.cleanedTo
  }
  // Four records with their markers, and the batches that preserve each producer's newest epoch.
  expect(log.batches.length).toBeLessThanOrEqual(4 * 2 + 2 * 2)
  expect(log.committed().size).toBe(4)
})
