/** Compares a restore point with what the leaders have written. */
import type { LogChange } from "@chronik-effect/core/archive/Format.ts"
import type { OffsetRecord } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { decodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import { Violation } from "../../check/Checker.ts"
import { BANK } from "../clients/ClientWorld.ts"
import { type ArchiveReader, endOf, type Point } from "./ArchiveReader.ts"
import {
  type Batch,
  chainOf,
  committedOf,
  type PlainRecord,
  type WrittenBatch,
  type WrittenLog,
  type WrittenLogs
} from "./WrittenLogs.ts"

export const OFFSETS = "__consumer_offsets"

/** Returns the batch with which an archived log ends. */
export const lastOf = (written: WrittenLog | undefined, log: LogChange | undefined): WrittenBatch | undefined =>
  written?.batches.get(`${log?.extents.at(-1)?.epoch}/${endOf(log)}`)

/** Returns the newest record of each key that is not deleted. */
export const tableOf = (records: ReadonlyArray<PlainRecord>): ReadonlyArray<PlainRecord> =>
  [...new Map(records.map((record) => [record.key, record])).values()].filter(({ value }) => value !== null)

export const offsetIn = ({ key, value }: PlainRecord): OffsetRecord | undefined => {
  if (value === null || !key?.startsWith("\0\x01")) return undefined
  const record = decodeGroupRecord(Buffer.from(key, "latin1"), Buffer.from(value, "latin1"))
  return record?._tag === "Offset" ? record : undefined
}

/** The records of a transaction start with the same word. A transfer's offset is the number in that word. */
const transactionOf = (topic: string, { producerId, records: [record] }: Batch): string | undefined => {
  if (producerId === undefined || record === undefined) return undefined
  if (topic !== OFFSETS) return record.value?.split(" ", 1)[0]
  const offset = offsetIn(record)
  return offset?.topic === BANK ? `t${offset.value!.offset}` : undefined
}

export class PointChecks {
  readonly #written: WrittenLogs
  readonly #reader: ArchiveReader
  readonly #checked = new WeakSet<LogChange>()

  constructor(written: WrittenLogs, reader: ArchiveReader) {
    this.#written = written
    this.#reader = reader
  }

  check(point: Point): void {
    for (const [key, log] of point.logs) {
      const written = this.#written.logs.get(key)
      if (written === undefined && endOf(log) === 0) continue
      if (!this.#checked.has(log)) this.#records(point, log, written!)
      this.#checked.add(log)
      if (written!.topic === OFFSETS && !this.#written.isUnclean) this.#offsets(point, log)
    }
  }

  #records(point: Point, log: LogChange, written: WrittenLog): void {
    const broken = (rule: string, what: string): Violation =>
      new Violation(
        rule,
        `${written.topic}/${log.partition} [${log.startOffset}, ${endOf(log)}) of ${point.key} ${what}`
      )
    if (log.startOffset > written.startOffset) throw broken("archive-record-lost", "starts after the log")
    if (log.extents.length === 0) return
    const follows = (offset: number, i: number): boolean =>
      i === 0 ? offset <= log.startOffset : offset === log.extents[i - 1]!.endOffset
    if (!log.extents.map(({ baseOffset }) => baseOffset).every(follows)) throw broken("archive-unreadable", "has a gap")
    const last = lastOf(written, log)
    if (last?.committedMs === undefined) throw broken("archive-uncommitted", "does not end with a committed batch")
    const expected = committedOf(chainOf(last), log.committing)
      .flatMap(({ records }) => records)
      .filter(({ offset }) => offset >= log.startOffset)
    const found = this.#reader.committedRecords(point, log)
    const lacking = new Map(expected.map((record) => [record.offset, record]))
    for (const { offset, key, value, timestamp } of found) {
      const record = lacking.get(offset)
      if (record?.key !== key || record.value !== value || record.timestamp !== timestamp)
        throw broken("archive-record-wrong", `has ${record ? "another" : "an aborted or repeated"} record at ${offset}`)
      lacking.delete(offset)
    }
    const needed = new Set((written.compacts ? tableOf(expected) : expected).map(({ offset }) => offset))
    for (const offset of needed) if (lacking.has(offset)) throw broken("archive-record-lost", `lacks offset ${offset}`)
    const deleted = tableOf(found).find(({ offset }) => !needed.has(offset))
    if (deleted !== undefined)
      throw broken("archive-key-resurrected", `lacks the tombstone for offset ${deleted.offset}`)
  }

  #offsets(point: Point, groups: LogChange): void {
    for (const record of tableOf(this.#reader.committedRecords(point, groups))) {
      const { groupId, topic, partition, value } = offsetIn(record) ?? {}
      const topicId = point.state.topics.find(({ name }) => name === topic)?.topicId
      if (topicId === undefined || topic === BANK) continue
      const log = point.logs.get(`${topicId}/${partition}`)
      if (log?.behindSinceMs !== undefined || value!.offset <= endOf(log)) continue
      const what = `${groupId} is at ${value!.offset} of ${topic}/${partition}, which ends at ${endOf(log)}`
      throw new Violation("archive-offset-ahead", `in ${point.key}, ${what}`)
    }
  }

  /** Returns the transactions that each point has. Call it when all of them have ended, so that their parts are known. */
  transactions(points: ReadonlyArray<Point>): ReadonlyMap<Point, ReadonlySet<string>> {
    const { logs, isUnclean } = this.#written
    /** The first batch of each transaction in each log. A retry may add a second one to a later transaction. */
    const parts = new Map<string, Map<string, Batch>>()
    for (const [key, { topic, last }] of logs)
      for (const batch of chainOf(last).toReversed()) {
        const id = transactionOf(topic, batch)
        if (id !== undefined) parts.set(id, (parts.get(id) ?? new Map()).set(key, batch))
      }
    const committed = new Set([...logs.values()].flatMap(({ last }) => committedOf(chainOf(last))))
    const transactionsOf = (point: Point): ReadonlySet<string> => {
      const counted = new Set(
        [...point.logs].flatMap(([key, log]) => committedOf(chainOf(lastOf(logs.get(key), log)), log.committing))
      )
      const whole = new Set<string>()
      for (const [id, batches] of parts) {
        const kept = [...batches].filter(([key, { endOffset }]) => endOffset > (point.logs.get(key)?.startOffset ?? 0))
        const has = kept.filter(([, batch]) => counted.has(batch))
        if (has.some(([, batch]) => !committed.has(batch)))
          throw new Violation("archive-aborted", `${point.key} counts ${id} as committed`)
        if (has.length === kept.length) whole.add(id)
        else if (has.length > 0 && point.kind === "point") {
          const names = has.map(([key]) => `${logs.get(key)!.topic}/${logs.get(key)!.partition}`)
          throw new Violation("archive-transaction-torn", `${point.key} has ${id} only in ${names}`)
        }
      }
      return whole
    }
    return new Map(isUnclean ? [] : points.map((point) => [point, transactionsOf(point)]))
  }
}
