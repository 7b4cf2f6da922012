/**
 * Compares a store with a state of the model. Each comparison returns a description of the first difference, or
 * undefined.
 */

import { readMarker } from "@chronik-effect/core/record/ControlRecord.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import {
  abortedOf,
  type Entry,
  type Excuses,
  isMarker,
  type LogState,
  notableOffsets,
  tombstoneName,
  transactionsOf
} from "./LogModel.ts"

type Difference = string | undefined

/**
 * By offset: the record's name or the transaction marker's contents, and whether a read_committed consumer drops it.
 */
export type Seen = ReadonlyMap<number, { readonly name: string; readonly isDropped: boolean }>

/**
 * Reads like Kafka's consumer, which drops a producer's records from the start of an aborted transaction to its abort
 * marker.
 */
export const seenIn = (store: PartitionStore, bytes: Uint8Array): Seen => {
  const seen = new Map<number, { name: string; isDropped: boolean }>()
  const told = [...store.producers.transactions.abortedBetween(store.logStartOffset, store.logEndOffset)]
  const dropping = new Set<number>()
  for (let pos = 0; pos < bytes.length; pos += RecordBatch.sizeInBytes(bytes, pos)) {
    const base = RecordBatch.baseOffset(bytes, pos)
    if (!RecordBatch.verifyCrc(bytes, pos)) throw new Error(`the batch at ${base} is damaged`)
    while (told.length > 0 && told[0]!.firstOffset < RecordBatch.endOffset(bytes, pos)) {
      dropping.add(told.shift()!.producerId)
    }
    const marker = readMarker(bytes, pos)
    if (marker !== undefined) {
      if (!marker.committed) dropping.delete(marker.producerId)
      seen.set(base, { name: markerName(marker.committed ? "commit" : "abort", marker), isDropped: false })
      continue
    }
    const isDropped = RecordBatch.isTransactional(bytes, pos) && dropping.has(RecordBatch.producerId(bytes, pos))
    for (const { offset, key, value } of readAllRecords(bytes, pos, decompress, bytes.length) ?? []) {
      const name = value === null ? tombstoneName(textOf(key!)) : textOf(value.subarray(0, value.indexOf(0x20)))
      seen.set(offset, { name, isDropped })
    }
  }
  return seen
}

const textOf = (bytes: Uint8Array): string => String.fromCharCode(...bytes)

const markerName = (kind: string, of: Pick<Entry, "producerId" | "producerEpoch" | "coordinatorEpoch">): string =>
  `${kind} ${of.producerId}/${of.producerEpoch}/${of.coordinatorEpoch}`

const differs = (what: string, found: unknown, due: unknown): Difference =>
  found === due ? undefined : `${what} is ${String(found)}, not ${String(due)}`

/** What was found in a store. */
export interface Finding {
  readonly store: PartitionStore
  readonly seen: Seen
  /** The offsets at which a read has failed for a good reason. */
  readonly unreadable: ReadonlySet<number>
  /** False if the replica has reported that it cannot restore its producer state. */
  readonly hasProducers: boolean
}

export const differenceOf = (found: Finding, log: LogState, excuses: Excuses): Difference =>
  inRecords(found, log, excuses) ??
  inEpochs(found.store, log) ??
  (found.hasProducers
    ? (inProducers(found.store, log, excuses) ?? inTransactions(found.store, log, excuses))
    : undefined)

const inRecords = ({ seen, unreadable, hasProducers }: Finding, log: LogState, { compacted }: Excuses): Difference => {
  const aborted = abortedOf(log)
  /** For each key, the offset of the last value that a consumer has received. */
  const values = new Map<string, number>()
  /** The producers of which a consumer has missed a transaction marker. */
  const unmarked = new Set<number>()
  for (const entry of log.entries) {
    for (let offset = Math.max(entry.base, log.start); offset < entry.end; offset++) {
      const record = entry.records[offset - entry.base]
      const found = seen.get(offset)
      if (found === undefined && unreadable.has(offset)) {
        if (record === undefined) unmarked.add(entry.producerId)
        else values.delete(record.key)
        continue
      }
      if (record !== undefined && !aborted.has(entry)) {
        if (found === undefined && record.isTombstone && values.has(record.key)) {
          return `the tombstone at ${offset} is gone, but not the record at ${values.get(record.key)}`
        }
        if (found !== undefined && record.isTombstone) values.delete(record.key)
        else if (found !== undefined) values.set(record.key, offset)
      }
      if (found === undefined && compacted.has(record ?? entry)) continue
      const name = record?.name ?? markerName(entry.kind, entry)
      if (found?.name !== name) return differs(`the record at ${offset}`, found?.name, name)
      if (hasProducers && !unmarked.has(entry.producerId) && found.isDropped !== aborted.has(entry)) {
        return differs(`that the record at ${offset} is aborted`, found.isDropped, aborted.has(entry))
      }
    }
  }
  return undefined
}

const inEpochs = (store: PartitionStore, log: LogState): Difference => {
  // An empty log that has lost its last epoch start record has no record of the previous epoch.
  if (log.start === log.end && store.epochs.size === 0 && log.epochs.at(-1)?.start !== log.end) return undefined
  for (const offset of notableOffsets(log).filter((one) => one >= log.start)) {
    const due = log.epochs.findLast(({ start }) => start <= offset)?.epoch ?? -1
    if (store.epochs.epochAt(offset) !== due)
      return differs(`the epoch at ${offset}`, store.epochs.epochAt(offset), due)
  }
  return differs("the latest epoch", store.epochs.latestEpoch, log.epochs.at(-1)?.epoch ?? -1)
}

const inProducers = ({ producers, context }: PartitionStore, log: LogState, excuses: Excuses): Difference => {
  const nowMillis = context.nowMillis()
  const written = Map.groupBy(log.entries, ({ producerId }) => producerId)
  written.delete(-1)
  const known = new Map(Array.from(producers.entries(), (one) => [one.producerId, one]))
  for (const id of known.keys()) if (!written.has(id)) return `producer ${id} is known and has written nothing`
  const isLost = (entry: Entry | undefined) =>
    entry !== undefined && excuses.outlived.has(entry) && (entry.base < log.start || excuses.compacted.has(entry))
  for (const [id, own] of written) {
    const [batch, marker] = [own.findLast((entry) => !isMarker(entry)), own.findLast(isMarker)]
    if (isLost(batch) || isLost(marker)) continue
    // An expired producer may be forgotten, and is then known only by its later writes.
    if (batch !== undefined && excuses.expired.has(batch)) {
      if (known.get(id)?.epoch === own.at(-1)!.producerEpoch) continue
    }
    if (excuses.expired.has(own.at(-1)!)) continue
    const epoch = own.at(-1)!.producerEpoch
    const last = batch?.producerEpoch === epoch ? batch : undefined
    const retry = last && producers.checkSequence(id, epoch, last.sequence, last.records.length, nowMillis)
    const lastSequence = last === undefined ? -1 : last.sequence + last.records.length - 1
    const difference =
      differs(`the epoch of producer ${id}`, known.get(id)?.epoch, epoch) ??
      differs(`the last sequence of producer ${id}`, known.get(id)?.lastSequence, lastSequence) ??
      differs(`the offset for a retry of producer ${id}`, retry?.duplicate?.baseOffset, last?.base)
    if (difference !== undefined) return difference
    if (marker !== undefined && (excuses.compacted.has(marker) || excuses.expired.has(marker))) continue
    const [found, due] = [producers.transactions.coordinatorEpochOf(id), marker?.coordinatorEpoch ?? -1]
    if (found !== due) return differs(`the coordinator of producer ${id}`, found, due)
  }
  return undefined
}

const inTransactions = ({ producers }: PartitionStore, log: LogState, excuses: Excuses): Difference => {
  let open = 0
  for (const { producerId, entries, marker } of transactionsOf(log)) {
    if (marker !== undefined) continue
    const found = producers.transactions.firstOffsetOf(producerId)
    if (found >= 0) open++
    const held = entries.find(({ end }) => end > log.start)
    const coversHeld = held === undefined || (found >= 0 && found <= held.base)
    if (
      found === entries[0]!.base ||
      (coversHeld && (excuses.ended.has(entries[0]!) || excuses.forgotten.has(entries[0]!)))
    )
      continue
    return differs(`the first offset of the transaction of producer ${producerId}`, found, entries[0]!.base)
  }
  return differs("the number of open transactions", producers.transactions.openCount, open)
}
