/**
 * An index of the groups that have offsets in each open transaction, so that ending a transaction does not scan all
 * groups.
 */
import type { GroupObserver } from "../model/GroupObserver.ts"
import type { GroupEntry } from "../state/GroupTable.ts"
import { recommitsOf } from "./CommitLosses.ts"

export class OffsetTransactions {
  readonly #groups = new Map<number, Set<string>>()

  addGroup(producerId: number, groupId: string): void {
    this.#groups.getOrInsertComputed(producerId, () => new Set()).add(groupId)
  }

  /** Applies or discards the transaction's offsets. Returns the groups that had any. */
  endTransaction(
    producerId: number,
    committed: boolean,
    entries: ReadonlyMap<string, GroupEntry>,
    observer: GroupObserver
  ): ReadonlySet<string> {
    const groups = this.#groups.get(producerId)
    if (groups === undefined) return NO_GROUPS
    this.#groups.delete(producerId)
    for (const groupId of groups) {
      const entry = entries.get(groupId)
      entry?.offsets.endTransaction(producerId, committed, recommitsOf(observer, entry.group.groupId))
    }
    return groups
  }
}

const NO_GROUPS: ReadonlySet<string> = new Set()
