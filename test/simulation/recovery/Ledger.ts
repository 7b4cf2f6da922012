/**
 * What each cluster has archived, and what the operator may therefore expect. The ledger learns only what the operator
 * did, and shares no rule with the product.
 */

export type Topics = ReadonlyMap<string, ReadonlyArray<string>>

/** Something that the operator did to a cluster, and that its archive has confirmed. */
export interface Change {
  readonly by: History
  readonly beganMs: number
  readonly archivedMs: number
  /** The topics after the change, with their records. No two writes use the same value. */
  readonly topics: Topics
  readonly isWrite: boolean
}

/** One cluster's use of one timeline. */
export interface History {
  readonly timeline: string
  readonly role: "production" | "staging"
  readonly origin: "new" | "restore" | "move" | "copy"
  readonly parent: History | undefined
  readonly startedMs: number
  /** How far the cluster's clock was ahead. */
  readonly skewMs?: number | undefined
  /** The inherited changes come first. */
  readonly changes: Array<Change>
  /** Whether the cluster has confirmed a point. */
  hasPoint: boolean
  stoppedMs: number
  retiredMs: number
}

export const NEVER = Number.POSITIVE_INFINITY

/** A running cluster shows within this time that it has outlived the start of another. */
const NOTICE_MS = 2_000

export const topicsAfter = (changes: ReadonlyArray<Change>): Topics => changes.at(-1)?.topics ?? new Map()

export const changesAt = ({ changes }: History, ms: number): Array<Change> =>
  changes.filter(({ beganMs }) => beganMs <= ms)

export const writesOf = (changes: ReadonlyArray<Change>): Array<Change> => changes.filter(({ isWrite }) => isWrite)

const recordsOf = (topics: Topics): Array<string> => [...topics.values()].flat()

const startsWith = (all: ReadonlyArray<Change>, first: ReadonlyArray<Change>): boolean =>
  first.every((change, index) => change === all[index])

export const ownWrites = (history: History): Array<Change> =>
  writesOf(history.changes).filter(({ by }) => by === history)

/** A record that a restore of this time must still return. */
export interface Debt {
  readonly record: string
  readonly history: History
  readonly atMs: number | undefined
}

export class Ledger {
  readonly histories: Array<History> = []
  readonly retentionMs: number

  constructor(retentionMs: number) {
    this.retentionMs = retentionMs
  }

  find(timeline: string): History | undefined {
    return this.histories.find((one) => one.timeline === timeline)
  }

  get unretired(): ReadonlyArray<History> {
    return this.histories.filter(({ retiredMs }) => retiredMs === NEVER)
  }

  /** Returns the own changes of a history whose points are within the retention. */
  retained(history: History, nowMs: number): ReadonlyArray<Change> {
    return history.changes.filter(({ by, archivedMs }) => by === history && archivedMs > nowMs - this.retentionMs)
  }

  /**
   * A deleted record is owed for the retention. Any other record is owed until a later cluster has had it for that long,
   * which then owes it instead.
   */
  debts(nowMs: number): ReadonlyArray<Debt> {
    return this.unretired.flatMap((history) => {
      if (!history.hasPoint) return []
      const { changes } = history
      const isPassedOn = (record: string): boolean =>
        history.stoppedMs !== NEVER &&
        this.histories.some(
          (later) =>
            later.hasPoint &&
            later.startedMs > history.startedMs &&
            later.startedMs + this.retentionMs <= Math.min(nowMs, later.retiredMs) &&
            later.changes.some(({ topics }) => recordsOf(topics).includes(record))
        )
      const last = recordsOf(topicsAfter(changes)).filter((record) => !isPassedOn(record))
      const earlier = changes.flatMap(({ by, beganMs, isWrite }, index) =>
        by === history && !isWrite && beganMs > nowMs - this.retentionMs
          ? recordsOf(topicsAfter(changes.slice(0, index))).map((record) => ({ record, history, atMs: beganMs - 1 }))
          : []
      )
      return [...last.map((record) => ({ record, history, atMs: undefined })), ...earlier]
    })
  }

  /**
   * Returns whether, of the clusters that had started by then, the last one with writes is a copy, or another has run
   * since its start, by the clocks. A cluster without writes counts only if the last one descends from it.
   */
  hasRivals(atMs = NEVER): boolean {
    const writes = this.unretired.flatMap(({ changes }) => writesOf(changes)).filter(({ by }) => by.startedMs <= atMs)
    const [last] = writes.map(({ by }) => by).toSorted((a, b) => b.startedMs - a.startedMs)
    if (last === undefined) return false
    // A move continues what an earlier start has decided.
    const startOf = (one: History): History => (one.origin === "move" ? startOf(one.parent!) : one)
    const start = startOf(last)
    const isOwn = (by: History): boolean => startOf(by) === start
    const isAncestor = (one: History, { parent }: History): boolean =>
      parent === one || (parent !== undefined && isAncestor(one, parent))
    const counts = (one: History): boolean => writes.some(({ by }) => by === one) || isAncestor(one, start)
    const ranBeside = (one: History): boolean => one.stoppedMs + (one.skewMs ?? 0) > start.startedMs
    return start.origin === "copy" || this.unretired.some((one) => !isOwn(one) && counts(one) && ranBeside(one))
  }

  /**
   * Returns whether a restore without a timeline has production's last write before `atMs`. It may have later writes of
   * a staging cluster, because nothing in an archive tells a successor from a test that ran after production's end.
   */
  isLatest(restored: ReadonlyArray<Change>, atMs: number, expired: ReadonlySet<string>, nowMs: number): boolean {
    const writes = this.unretired
      .filter(({ timeline, hasPoint }) => hasPoint && !expired.has(timeline))
      .flatMap((history) => writesOf(changesAt(history, atMs)))
      .filter(({ by }) => by.role === "production")
    const last = writes.toSorted((a, b) => a.beganMs - b.beganMs).at(-1)
    // An incomplete restore that takes writes is history from its start, also for a time before its first write.
    const wasProduction = (history: History): boolean =>
      history.role === "production" &&
      history.startedMs <= atMs &&
      atMs < history.stoppedMs &&
      ownWrites(history).length > 0 &&
      startsWith(writesOf(restored), writesOf(changesAt(history, atMs)))
    // The last restore that has taken writes wins, unless production has had the time to notice it.
    const isLater = (history: History): boolean =>
      history.origin !== "copy" &&
      history.startedMs > last!.beganMs &&
      (history.role === "production" || Math.min(nowMs, last!.by.stoppedMs) < history.startedMs + NOTICE_MS) &&
      history.startedMs <= atMs &&
      ownWrites(history).length > 0 &&
      startsWith(writesOf(changesAt(history, atMs)), writesOf(restored)) &&
      startsWith(writesOf(restored), writesOf(changesAt(history, atMs)))
    return (
      last === undefined || restored.includes(last) || this.unretired.some((one) => wasProduction(one) || isLater(one))
    )
  }

  /** Whether a cluster other than the one that made `change` has written since. */
  isOvertaken(change: Change): boolean {
    return this.unretired.some(({ changes }) =>
      writesOf(changes).some(({ by, beganMs }) => by !== change.by && beganMs > change.beganMs)
    )
  }

  /** Whether `change` was its cluster's last, and a successor is retired. Nothing then shows when that one began. */
  precedesRetired(change: Change): boolean {
    const descends = ({ parent }: History): boolean =>
      parent === change.by || (parent !== undefined && descends(parent))
    return change === change.by.changes.at(-1) && this.histories.some((one) => one.retiredMs !== NEVER && descends(one))
  }

  /** Returns the timelines whose stopped cluster was restored with all its changes, by this cluster or an ancestor. */
  fullyRestoredBy(history: History): ReadonlyArray<History> {
    const { parent, origin, startedMs, changes, retiredMs } = history
    if (parent === undefined) return []
    const isWhole = origin === "restore" && parent.stoppedMs <= startedMs && startsWith(changes, parent.changes)
    const hasTakenOver = retiredMs === NEVER && ownWrites(parent).length > 0
    return [...(isWhole && hasTakenOver ? [parent] : []), ...this.fullyRestoredBy(parent)]
  }
}
