/** What the drill's clients have done, and what a restored cluster must therefore contain. Times are `performance.now()`. */
import assert from "node:assert/strict"

export const PARTITIONS: ReadonlyArray<number> = [0, 1, 2]
export const ORDERS = "orders"
export const ACCOUNTS = "accounts"
export const COMPACTED = "balances"
export const TELLERS = "tellers"
export const AUDITORS = "auditors"
export const WORKERS = "workers"

export interface Written {
  readonly topic: string
  readonly partition: number
  readonly key: string
  /** The id of its write, or null in a tombstone. */
  readonly value: string | null
  offset?: number
}

export interface Position {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface Acknowledged {
  /** Infinity without an acknowledgement, and -Infinity once it has been restored. */
  acknowledgedMs: number
}

/** A transaction, or a single record. */
export interface Write extends Acknowledged {
  readonly id: string
  readonly records: ReadonlyArray<Written>
  readonly position: Position | undefined
  /** The newest subject when the write began. */
  readonly subject: string | undefined
  state: "open" | "aborted" | "sent" | "lost"
}

/** A user with an ACL and a quota, and a subject of the same name. */
export interface Tenant extends Acknowledged {
  readonly name: string
  readonly schemaId: number
}

export interface Restored {
  /** In offset order per partition. */
  readonly records: ReadonlyArray<Required<Written>>
  readonly ends: ReadonlyMap<string, number>
  readonly positions: ReadonlyArray<Position>
  readonly subjects: ReadonlySet<string>
}

export const logOf = ({ topic, partition }: Pick<Written, "topic" | "partition">): string => `${topic}-${partition}`

const newestValues = (records: ReadonlyArray<Written>): ReadonlyMap<string, Written> => {
  const newest = new Map(records.filter(({ topic }) => topic === COMPACTED).map((record) => [record.key, record]))
  return new Map([...newest].filter(([, { value }]) => value !== null))
}

const offsetsOf = (group: string, positions: ReadonlyArray<Position>): ReadonlyMap<number, number> =>
  new Map(positions.filter((one) => one.group === group).map(({ partition, offset }) => [partition, offset]))

export class History {
  readonly writes = new Map<string, Write>()
  /** The orders that a worker has received. */
  readonly jobs = new Map<string, Acknowledged>()
  commits: Array<Position & Acknowledged> = []
  tenants: Array<Tenant> = []

  begin(recordsOf: (id: string) => ReadonlyArray<Written>, position?: Position): Write {
    const id = String(this.writes.size)
    const subject = this.tenants.at(-1)?.name
    const write: Write = { id, records: recordsOf(id), position, subject, state: "open", acknowledgedMs: Infinity }
    this.writes.set(id, write)
    return write
  }

  /**
   * Checks a restore that must have everything acknowledged before `dueMs`, and continues from it. Returns the
   * acknowledgement times of the writes that it has lost.
   */
  restore(restored: Restored, dueMs: number): ReadonlyArray<number> {
    const uncompacted = ({ topic }: Written): boolean => topic !== COMPACTED
    const found = Map.groupBy(restored.records.filter(uncompacted), ({ value }) => value)
    for (const record of restored.records) if (record.value !== null) this.checkVisible(record.value)
    const kept: Array<Write> = []
    const lostMs: Array<number> = []
    for (const write of this.writes.values()) {
      if (write.state !== "sent") continue
      const records = found.get(write.id)
      if (records === undefined) {
        assert(write.acknowledgedMs >= dueMs, `a write from before the stated lag is missing: ${JSON.stringify(write)}`)
        if (write.acknowledgedMs < Infinity) lostMs.push(write.acknowledgedMs)
        write.state = "lost"
        continue
      }
      write.records[0]!.offset ??= records[0]!.offset
      assert.deepEqual(records, write.records.filter(uncompacted), `write ${write.id} is not whole at its offsets`)
      assert(write.subject === undefined || restored.subjects.has(write.subject), `write ${write.id} lacks its schema`)
      write.acknowledgedMs = -Infinity
      kept.push(write)
    }
    const expected = newestValues(kept.flatMap(({ records }) => records))
    assert.deepEqual(newestValues(restored.records), expected, "the compacted topic differs from the transactions")
    this.#restoreGroups(restored, kept, dueMs)
    this.tenants = this.tenants.filter(({ acknowledgedMs }) => acknowledgedMs < dueMs)
    for (const tenant of this.tenants) tenant.acknowledgedMs = -Infinity
    return lostMs
  }

  checkVisible(id: string): void {
    const state = this.writes.get(id)?.state ?? "unknown"
    assert(state === "sent", `write ${id} is visible, but it is ${state}`)
  }

  #restoreGroups({ positions, ends, records }: Restored, kept: ReadonlyArray<Write>, dueMs: number): void {
    for (const one of positions)
      assert(one.offset <= ends.get(logOf(one))!, `${one.group} is beyond the end of ${logOf(one)}`)
    const expected = offsetsOf(
      TELLERS,
      kept.flatMap(({ position }) => position ?? [])
    )
    assert.deepEqual(offsetsOf(TELLERS, positions), expected, "the offsets differ from their transactions")

    const audited = offsetsOf(AUDITORS, positions)
    for (const partition of PARTITIONS) {
      const commits = this.commits.filter((one) => one.partition === partition)
      const due = commits.findLastIndex(({ acknowledgedMs }) => acknowledgedMs < dueMs)
      const allowed = [undefined, ...commits.map(({ offset }) => offset)].slice(due + 1)
      const offset = audited.get(partition)
      assert(
        allowed.includes(offset),
        `${AUDITORS} is at ${offset} in partition ${partition}, not at one of ${allowed}`
      )
    }
    this.commits = positions
      .filter(({ group }) => group === AUDITORS)
      .map((one) => ({ ...one, acknowledgedMs: -Infinity }))

    const started = offsetsOf(WORKERS, positions)
    for (const { topic, partition, offset, value } of records) {
      if (topic === ORDERS && offset < (started.get(partition) ?? 0))
        assert(this.jobs.has(value!), `${WORKERS} has skipped order ${value}`)
    }
    for (const job of this.jobs.values()) job.acknowledgedMs = job.acknowledgedMs < dueMs ? -Infinity : Infinity
  }
}
