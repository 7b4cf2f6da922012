/**
 * The model of one replica's log, as plain lists. States are immutable, so that every state that a crash may leave can
 * be kept.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"

/** The wall clock at the start of a history. */
export const NOW_MILLIS = 1_700_000_000_000
/** The number of batches, and of transaction markers, that are remembered per producer without the log. */
const REMEMBERED = 5

export interface ModelRecord {
  readonly offset: number
  readonly key: string
  /** Unique within a history, except for a tombstone, which has no value to hold a name. */
  readonly name: string
  readonly isTombstone: boolean
}

export interface Entry {
  readonly kind: "plain" | "idempotent" | "transactional" | "commit" | "abort"
  readonly base: number
  readonly end: number
  readonly records: ReadonlyArray<ModelRecord>
  readonly valueBytes: number
  /** The wall clock when it was appended. */
  readonly timestamp: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly sequence: number
  readonly coordinatorEpoch: number
}

export interface LogState {
  readonly hostedAt: number
  readonly start: number
  readonly end: number
  /** The high watermark that storage was told to record. */
  readonly highWatermark: number
  readonly promised: number
  /** Includes deleted and compacted entries. */
  readonly entries: ReadonlyArray<Entry>
  readonly epochs: ReadonlyArray<{ readonly epoch: number; readonly start: number }>
}

export const emptyLog = (hostedAt: number, promised = 0): LogState => {
  return { hostedAt, start: 0, end: 0, highWatermark: 0, promised, entries: [], epochs: [] }
}

/** Returns, in order, the offsets of all entries, and of the starts of the gaps and epochs. */
export const notableOffsets = (...logs: ReadonlyArray<LogState>): ReadonlyArray<number> => {
  const offsets = new Set<number>()
  for (const { start, end, entries, epochs } of logs) {
    offsets.add(start).add(end)
    for (const entry of entries) for (let offset = entry.base; offset <= entry.end; offset++) offsets.add(offset)
    for (const epoch of epochs) offsets.add(epoch.start)
  }
  return [...offsets].sort((a, b) => a - b)
}

export const tombstoneName = (key: string): string => `tombstone of ${key}`

export const isMarker = ({ kind }: Entry): boolean => kind === "commit" || kind === "abort"

export const appended = (log: LogState, entry: Entry): LogState => ({
  ...log,
  end: entry.end,
  entries: [...log.entries, entry]
})

export const truncateAt = (log: LogState, end: number, epoch: number): LogState => ({
  ...log,
  end,
  highWatermark: Math.min(log.highWatermark, end),
  entries: log.entries.filter((entry) => entry.end <= end),
  epochs: log.epochs.filter((one) => one.epoch <= epoch)
})

export interface Transaction {
  readonly producerId: number
  readonly entries: Array<Entry>
  marker?: Entry
}

export const transactionsOf = (log: LogState): ReadonlyArray<Transaction> => {
  const all: Array<Transaction> = []
  const open = new Map<number, Transaction>()
  for (const entry of log.entries) {
    const { producerId } = entry
    const known = open.get(producerId)
    if (isMarker(entry) && known !== undefined) {
      known.marker = entry
      open.delete(producerId)
    } else if (entry.kind === "transactional") {
      const transaction = known ?? { producerId, entries: [] }
      if (known === undefined) all.push(transaction)
      open.set(producerId, transaction)
      transaction.entries.push(entry)
    }
  }
  return all
}

export const abortedOf = (log: LogState): ReadonlySet<Entry> =>
  new Set(transactionsOf(log).flatMap(({ entries, marker }) => (marker?.kind === "abort" ? entries : [])))

/** The information that a log may legitimately have lost, given its history. */
export class Excuses {
  /** Records and entries that compaction may have removed. */
  readonly compacted = new Set<ModelRecord | Entry>()
  /** Entries that only the log itself remembers if all their producer's later writes are truncated. */
  readonly outlived = new Set<Entry>()
  /** The first batches of transactions whose end was committed, which likewise only the log remembers. */
  readonly ended = new Set<Entry>()
  /** The first batches of transactions that were in a lost snapshot. */
  readonly forgotten = new Set<Entry>()
  /** Entries that are old enough for their producer to have expired. */
  readonly expired = new Set<Entry>()
  /** The earliest time at which compaction may remove each tombstone. */
  readonly #horizons = new Map<ModelRecord, number>()

  appended({ entries }: LogState): void {
    const last = entries.at(-1)!
    const alike = entries.filter((one) => one.producerId === last.producerId && isMarker(one) === isMarker(last))
    for (const entry of alike.slice(0, -REMEMBERED)) this.outlived.add(entry)
  }

  committed(log: LogState, offset: number): void {
    for (const { entries, marker } of transactionsOf(log)) {
      if (marker !== undefined && marker.base < offset) this.ended.add(entries[0]!)
    }
  }

  /** Records that storage has reported the loss of the producer snapshot, so that only the log remembers anything. */
  snapshotLost(log: LogState): void {
    for (const entry of log.entries) this.outlived.add(entry)
    for (const { entries } of transactionsOf(log)) this.forgotten.add(entries[0]!)
  }

  /** Records that the producers' writes up to `timestamp` have expired. */
  expiredTo({ entries }: LogState, timestamp: number): void {
    for (const entry of entries) if (entry.timestamp <= timestamp) this.expired.add(entry)
  }

  /** Records that the cleaner is running, and that everything below `committed` is committed. */
  cleaning(log: LogState, committed: number, nowMillis: number, deleteRetentionMs: number): void {
    const unstable = transactionsOf(log).filter(({ marker }) => marker === undefined || marker.base >= committed)
    const held = unstable.flatMap(({ entries }) => entries).filter(({ end }) => end > log.start)
    const stable = Math.min(committed, ...held.map(({ base }) => base))
    const aborted = abortedOf(log)
    const newer = new Set<string>()
    for (const entry of log.entries.filter(({ end }) => end <= stable).reverse()) {
      for (const record of entry.records.toReversed()) {
        if (aborted.has(entry) || newer.has(record.key)) this.compacted.add(record)
        else newer.add(record.key)
        if (!record.isTombstone) continue
        if (!this.#horizons.has(record)) this.#horizons.set(record, nowMillis + deleteRetentionMs)
        if (nowMillis >= this.#horizons.get(record)!) this.compacted.add(record)
      }
      if (entry.records.every((record) => this.compacted.has(record))) this.compacted.add(entry)
    }
  }
}

/** What a history writes. */
export interface Workload {
  /** The share of batches that have a producer id. */
  readonly numberedShare: number
  readonly tombstoneShare: number
  readonly nowMillis: number
}

/** Returns a valid next batch. The set of producers changes over time, and those with even ids are transactional. */
export const nextEntry = (log: LogState, random: Prng, serial: number, valueBytes: number, load: Workload): Entry => {
  const producerId = random.chance(load.numberedShare) ? Math.floor(serial / 25) + random.below(3) : -1
  const own = log.entries.filter((entry) => entry.producerId === producerId)
  const last = own.at(-1)
  const isOpen = last?.kind === "transactional"
  const marks = producerId % 2 === 0 && random.chance(isOpen ? 0.5 : 0.1)
  const numbered = producerId % 2 === 0 ? "transactional" : "idempotent"
  const producerEpoch = (last?.producerEpoch ?? 0) + (random.chance(marks ? 0.6 : isOpen ? 0 : 0.1) ? 1 : 0)
  const before = own.findLast((entry) => !isMarker(entry) && entry.producerEpoch === producerEpoch)
  const count = marks ? 0 : random.pick([1, 1, 3])
  const records = Array.from({ length: count }, (_, i) => {
    const key = `k${random.below(8)}`
    // The first record of a batch with a given size always has a value.
    const isTombstone = (i > 0 || valueBytes === 0) && random.chance(load.tombstoneShare)
    return { offset: log.end + i, key, name: isTombstone ? tombstoneName(key) : `${serial}.${i}`, isTombstone }
  })
  return {
    kind: producerId < 0 ? "plain" : marks ? random.pick(["commit", "abort"] as const) : numbered,
    base: log.end,
    end: log.end + Math.max(1, count),
    records,
    valueBytes: marks ? 0 : Math.ceil(valueBytes / Math.max(1, records.filter((one) => !one.isTombstone).length)),
    timestamp: load.nowMillis,
    producerId,
    producerEpoch,
    sequence: before === undefined ? 0 : before.sequence + before.records.length,
    coordinatorEpoch: Math.floor(serial / 10)
  }
}

export const bytesOf = (entry: Entry): Uint8Array => {
  const { kind, producerId, producerEpoch, coordinatorEpoch, timestamp } = entry
  if (isMarker(entry)) {
    return buildMarkerBatch({ producerId, producerEpoch, committed: kind === "commit", coordinatorEpoch, timestamp })
  }
  const records = entry.records.map(({ key, name, isTombstone }) => {
    const value = isTombstone ? null : Buffer.allocUnsafe(name.length + 1 + entry.valueBytes).fill(`${name} `)
    return { timestamp, key: Buffer.from(key), value }
  })
  const producer = { producerId, producerEpoch, baseSequence: entry.sequence, transactional: kind === "transactional" }
  return buildBatch(records, kind === "plain" ? {} : producer)
}
