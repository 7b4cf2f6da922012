/**
 * Relocates groups between `__consumer_offsets` partitions when the mapping from group id to partition changes.
 *
 * The caller feeds in the whole topic, partition by partition, and then gets the records to append. `copies` returns
 * the live records of the relocated groups, for their new partitions. `tombstones` returns tombstones for the old
 * partitions. The caller first makes the copies durable, then stores the switch to the new mapping, and only then
 * appends the tombstones. So at any moment, the current mapping finds every record.
 *
 * An interrupted relocation may have left copies behind, and a broker that continued with the old mapping may since
 * have changed or deleted the originals. So existing copies are never trusted: a copy without a live original gets a
 * tombstone, and all live originals are copied again. Keys and values are copied unchanged. A group in a partition that
 * matches neither mapping is left alone.
 */
import { decodeGroupRecord } from "./RecordCodec.ts"

export interface RelocatedRecord {
  readonly key: Uint8Array
  /** null for a tombstone. */
  readonly value: Uint8Array | null
  readonly timestamp: number
}

export type PartitionRule = (groupId: string, partitions: number) => number

/** Live records by key bytes, in the order of their last write, which is the order that compaction would leave. */
type LiveRecords = Map<string, RelocatedRecord>

const latin1 = new TextDecoder("latin1")

export class Relocation {
  readonly #partitions: number
  readonly #oldRule: PartitionRule
  readonly #newRule: PartitionRule
  /** Live records by old partition, then by new partition. */
  readonly #live = new Map<number, Map<number, LiveRecords>>()
  /** Existing copies, by new partition. */
  readonly #existingCopies = new Map<number, LiveRecords>()

  constructor(partitions: number, before: PartitionRule, after: PartitionRule) {
    this.#partitions = partitions
    this.#oldRule = before
    this.#newRule = after
  }

  /** Processes the next record of a partition. Copies the bytes that it keeps. */
  read(partition: number, key: Uint8Array, value: Uint8Array | null, timestamp: number): void {
    const groupId = decodeGroupRecord(key, null)?.groupId
    if (groupId === undefined) return
    const from = this.#oldRule(groupId, this.#partitions)
    const to = this.#newRule(groupId, this.#partitions)
    if (from === to || (partition !== from && partition !== to)) return
    const records =
      partition === from
        ? this.#live.getOrInsertComputed(from, newTargets).getOrInsertComputed(to, newLiveRecords)
        : this.#existingCopies.getOrInsertComputed(to, newLiveRecords)
    const name = latin1.decode(key)
    records.delete(name)
    if (value !== null) records.set(name, { key: key.slice(), value: value.slice(), timestamp })
  }

  /** Returns the records to append to each partition so that the new mapping finds the same state as the old one. */
  copies(): ReadonlyMap<number, ReadonlyArray<RelocatedRecord>> {
    const result = new Map<number, Array<RelocatedRecord>>()
    const live = new Set<string>()
    for (const byTarget of this.#live.values())
      for (const records of byTarget.values()) for (const name of records.keys()) live.add(name)
    for (const [to, found] of this.#existingCopies) {
      const stale = [...found].filter(([name]) => !live.has(name)).map(([, record]) => record)
      result.getOrInsertComputed(to, newList).push(...tombstonesOf(stale))
    }
    for (const byTarget of this.#live.values())
      for (const [to, records] of byTarget)
        for (const record of records.values()) result.getOrInsertComputed(to, newList).push(record)
    return result
  }

  /** Returns the tombstones to append to each partition so that only the new mapping finds the groups. */
  tombstones(): ReadonlyMap<number, ReadonlyArray<RelocatedRecord>> {
    const result = new Map<number, ReadonlyArray<RelocatedRecord>>()
    for (const [from, byTarget] of this.#live) {
      const records = [...byTarget.values()].flatMap((live) => [...live.values()])
      if (records.length > 0) result.set(from, tombstonesOf(records))
    }
    return result
  }
}

/** Creates tombstones in reverse write order, so that a group's members are deleted before the group. */
const tombstonesOf = (records: ReadonlyArray<RelocatedRecord>): ReadonlyArray<RelocatedRecord> =>
  records.map(({ key, timestamp }) => ({ key, value: null, timestamp })).reverse()

const newTargets = (): Map<number, LiveRecords> => new Map()
const newLiveRecords = (): LiveRecords => new Map()
const newList = (): Array<RelocatedRecord> => []
