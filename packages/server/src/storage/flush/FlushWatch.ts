/** Names the topic that the flusher is busy with, if producers wait for it and it has released no segment for a while. */
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { StorageReason } from "@chronik-effect/core/conditions/StorageConditions.ts"
import { Effect } from "effect"
import type { PartitionStore } from "../log/PartitionStore.ts"

/** A disk that keeps up with producers takes less than a second per segment. */
const SLOW_MS = 3_000
const QUIET_MS = 3_600_000

export class FlushWatch {
  /** The logs that are being flushed, in the order of their start. */
  readonly #flushing = new Set<PartitionStore>()
  readonly #nowMs: () => number
  readonly #producersWait: () => boolean
  readonly #warn: (message: string) => void
  #sinceMs = 0
  #quietUntilMs = Number.NEGATIVE_INFINITY

  constructor(nowMs: () => number, producersWait: () => boolean, warn: (message: string) => void) {
    this.#nowMs = nowMs
    this.#producersWait = producersWait
    this.#warn = warn
  }

  /** Call it when the flusher wakes up, and when it has released a segment. */
  restart(): void {
    this.#sinceMs = this.#nowMs()
  }

  during<A, E>(store: PartitionStore, flush: Effect.Effect<A, E>): Effect.Effect<A, E> {
    return Effect.acquireUseRelease(
      Effect.sync(() => this.#flushing.add(store)),
      () => flush,
      () => Effect.sync(() => this.#flushing.delete(store))
    )
  }

  readonly conditions = (): ReadonlyArray<StorageReason> => {
    const [store] = this.#flushing
    if (store === undefined || !this.#producersWait() || this.#nowMs() - this.#sinceMs < SLOW_MS) return []
    return [{ _tag: "writes-wait-for-flush", topic: store.identity.topic }]
  }

  /** Logs the condition, at most once an hour. */
  check(): void {
    const [reason] = this.conditions()
    if (reason === undefined || this.#nowMs() < this.#quietUntilMs) return
    this.#quietUntilMs = this.#nowMs() + QUIET_MS
    this.#warn(conditionOf(reason).message)
  }
}
