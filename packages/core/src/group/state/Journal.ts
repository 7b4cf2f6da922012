/**
 * The journal of consumer and share group records that are applied in memory but are not yet committed ("in flight").
 *
 * A group's requests can arrive faster than the log commits, and each builds on the previous one. For example, a member
 * gets a partition that another member has just released. So a record takes effect as soon as it is created. It is
 * *confirmed* when it is committed and replayed, or rolled back if its write fails. Responses are sent only after the
 * commit, and reads run only when nothing is in flight, so clients never see state that is not durable.
 *
 * Rolling back a record also rolls back all later records of its group, because they depend on it. Before the runtime
 * writes a request's records, it calls `isStillValid`, and fails the request if they were rolled back.
 */
import { assert } from "../../base/Assert.ts"
import type { GroupRecord } from "../model/GroupRecord.ts"

export class Journal {
  /** groupId → its in-flight records in order, each with its undo function. */
  readonly #inFlight = new Map<string, Map<GroupRecord, () => void>>()

  isInFlight(groupId: string): boolean {
    return this.#inFlight.has(groupId)
  }

  has(record: GroupRecord): boolean {
    return this.#inFlight.get(record.groupId)?.has(record) === true
  }

  /** Stages a record that has just been applied. `undo` reverts its effect. */
  stage(record: GroupRecord, undo: () => void): void {
    this.#inFlight.getOrInsertComputed(record.groupId, () => new Map()).set(record, undo)
  }

  /** Attaches `undo` to the group's last staged record, so that both are rolled back together. */
  stageWithLast(groupId: string, undo: () => void): void {
    const [record, undoRecord] = [...(this.#inFlight.get(groupId) ?? [])].at(-1) ?? []
    assert(record !== undefined && undoRecord !== undefined, `${groupId} must have a record in flight`)
    this.stage(record, () => {
      undo()
      undoRecord()
    })
  }

  /** Confirms a committed record. Returns false if it was not staged, which means that it has not taken effect yet. */
  confirm(record: GroupRecord): boolean {
    const records = this.#inFlight.get(record.groupId)
    if (records === undefined || !records.delete(record)) return false
    if (records.size === 0) this.#inFlight.delete(record.groupId)
    return true
  }

  /** Rolls back records that were not committed. Returns the ids of the affected groups. */
  rollBack(lost: ReadonlyArray<GroupRecord>): ReadonlyArray<string> {
    const touched = new Set<string>()
    for (const { groupId } of lost) {
      const records = this.#inFlight.get(groupId)
      if (records === undefined) continue
      const staged = [...records]
      const first = staged.findIndex(([record]) => lost.includes(record))
      if (first < 0) continue
      touched.add(groupId)
      for (const [record, undo] of staged.slice(first).toReversed()) {
        undo()
        records.delete(record)
      }
      if (records.size === 0) this.#inFlight.delete(groupId)
    }
    return [...touched]
  }
}
