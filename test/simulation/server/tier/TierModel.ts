/** What the checkers know about a log that is or was tiered. */
import type { Tier } from "@chronik-effect/core/metadata/Tiers.ts"
import { Violation } from "../../check/Checker.ts"
import { chainOf, type WrittenBatch, type WrittenLog } from "../archive/WrittenLogs.ts"
import { nameOf } from "../clients/ClientWorld.ts"
import type { Deletions } from "../RecordHistory.ts"

export class TierModel {
  readonly written: WrittenLog
  readonly deletions: Deletions
  /** As in the newest metadata. */
  tier: Tier | undefined
  leaderEpoch = 0
  /** The last batch of the tier. */
  pinned: WrittenBatch | undefined
  /** The records below this offset were deleted on purpose. */
  startOffset = 0
  /** An acknowledged deletion, and the first leader epoch that must know it. */
  deleted = { offset: 0, leaderEpoch: 0 }
  /** The lowest limits that the topic has had. */
  retentionMs: number = Number.POSITIVE_INFINITY
  retentionBytes: number = Number.POSITIVE_INFINITY
  isUnclean = false
  /** Whether tiered storage was ever off. */
  wasOff = false

  constructor(written: WrittenLog, deletions: Deletions) {
    this.written = written
    this.deletions = deletions
  }

  broken(rule: string, what: string): Violation {
    const state = `its start is ${this.startOffset}, and its tier ${JSON.stringify(this.tier)}`
    return new Violation(rule, `${nameOf(this.written)} ${what}; ${state}`)
  }

  /** Accepts `offset` as the start if a client or the retention allows it. No clock has been ahead of `wallMs`. */
  mayStartAt(offset: number, wallMs: number): boolean {
    if (offset <= this.startOffset) return true
    const allowed = Math.max(this.startOffset, this.deletions.deletingTo)
    const batches = [...this.written.batches.values()]
    const bytes = Math.max(...batches.map(({ logBytes }) => logBytes))
    const mayGo = ({ endOffset, logBytes, records }: WrittenBatch): boolean =>
      endOffset <= allowed ||
      bytes - logBytes >= this.retentionBytes ||
      records.every(({ timestamp }) => wallMs - timestamp > this.retentionMs)
    if (offset > allowed && !batches.some((last) => last.endOffset === offset && chainOf(last).every(mayGo)))
      return false
    this.startOffset = offset
    return true
  }

  /** Returns whether the log that ends with `last` has the tier's records, as far as it goes. */
  agreesWith(last: WrittenBatch): boolean {
    const { pinned } = this
    if (pinned === undefined || Math.min(pinned.endOffset, last.endOffset) <= this.startOffset) return true
    return last.endOffset < pinned.endOffset ? chainOf(pinned).includes(last) : chainOf(last).includes(pinned)
  }
}
