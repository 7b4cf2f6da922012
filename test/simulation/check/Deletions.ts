/**
 * Checks that deleted records stay deleted: once a leader has reported that a majority holds a log start offset, no
 * later leader serves records below it after its own epoch is committed. An unclean election may bring them back (rule
 * 21).
 *
 * "Later" refers to epochs, not time: a node that was isolated applies old elections when it returns, and briefly leads
 * an epoch that ended long ago until it applies the next one.
 */
import type { Observation } from "../Observation.ts"
import { type Checker, partitionKey, Violation } from "./Checker.ts"

export class Deletions implements Checker {
  readonly name = "deletions"
  readonly #cover: (state: string) => void
  /** The highest log start offset that a majority holds, and the highest epoch in which it was reported. */
  readonly #held = new Map<string, { readonly offset: number; readonly epoch: number }>()
  /** By partition and node: the epoch in which it leads. */
  readonly #leads = new Map<string, number>()

  constructor(cover: (state: string) => void) {
    this.#cover = cover
  }

  observe(o: Observation): void {
    if (o._tag === "LogStartHeld") {
      const key = partitionKey(o.topicId, o.partition)
      const before = this.#held.get(key) ?? NOTHING
      const epoch = this.#leads.get(`${key}@${o.node}`) ?? 0
      this.#held.set(key, { offset: Math.max(before.offset, o.offset), epoch: Math.max(before.epoch, epoch) })
    } else if (o._tag === "MarkerAppended" && o.unclean) {
      this.#held.delete(partitionKey(o.topicId, o.partition))
    } else if (o._tag === "EpochCommitted") {
      const key = partitionKey(o.topicId, o.partition)
      this.#leads.set(`${key}@${o.node}`, o.epoch)
      const held = this.#held.get(key) ?? NOTHING
      if (o.epoch < held.epoch) return this.#cover("check.deleted, and a leader of before")
      if (held.offset > 0) this.#cover("check.deleted before a fail-over")
      if (o.logStartOffset >= held.offset) return
      const text =
        `${key}: node ${o.node} leads epoch ${o.epoch} from ${o.logStartOffset}, but records up to ` +
        `${held.offset} were deleted`
      throw new Violation("deleted-comes-back", text)
    }
  }
}

const NOTHING = { offset: 0, epoch: 0 }
