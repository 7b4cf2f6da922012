/** Lets a higher layer keep records from expiring. */
import { Effect } from "effect"
import type { PartitionStore } from "../log/PartitionStore.ts"

/** Says that a log's records from `offset` on do not expire by age. */
export interface Hold {
  readonly offset: number
  readonly reason: string
}

export type Holds = (store: PartitionStore) => Hold | undefined

/** Warns when a hold begins to keep expired records, because a disk can then fill up. */
export class HeldTopics {
  #earlier = new Map<string, string>()
  #now = new Map<string, string>()

  /** `expiredEnd` is where the log would start without the hold. */
  note({ identity, logStartOffset }: PartitionStore, { offset, reason }: Hold, expiredEnd: number): void {
    if (expiredEnd > Math.max(offset, logStartOffset)) this.#now.set(reason, identity.topic)
  }

  endRound(): Effect.Effect<unknown> {
    const begun = [...this.#now].filter(([reason]) => !this.#earlier.has(reason))
    this.#earlier = this.#now
    this.#now = new Map()
    return Effect.forEach(begun, ([reason, topic]) =>
      Effect.logWarning(
        `Topic ${topic} keeps records beyond the default retention time, because ${reason} To let such records expire, set retention.ms on the topic.`
      )
    )
  }
}
