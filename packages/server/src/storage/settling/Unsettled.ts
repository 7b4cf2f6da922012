/**
 * Partitions whose files refuse what those of others take: a damaged directory, a right that is missing, a name too long.
 *
 * Such a partition concerns nobody else. Its records stay in the write-ahead log and are repeated at its head when their
 * segment goes; each later segment tries its files again. When more than a segment of the log is held for it, it is taken
 * offline, since the log belongs to all. What concerns all (no room, a failed log) is not for here.
 */
import { Cause, Effect } from "effect"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { WalFailed } from "../wal/Wal.ts"
import { isShortage } from "./SettlerSync.ts"

export class Unsettled {
  readonly #stores = new Set<PartitionStore>()
  readonly #bytesMax: number

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  has(store: PartitionStore): boolean {
    return this.#stores.has(store)
  }

  /** Its files have been written. */
  settled(store: PartitionStore): void {
    this.#stores.delete(store)
  }

  /** Runs what settles one partition, and takes note when only that one is concerned. */
  readonly watch = <A, E extends { readonly message: string }>(
    store: PartitionStore,
    settle: Effect.Effect<A, E>
  ): Effect.Effect<A | undefined, E> =>
    Effect.catchCause(settle, (cause) => {
      const error = Cause.squash(cause)
      const ofAll = Cause.hasInterrupts(cause) || error instanceof WalFailed
      if (ofAll || (error instanceof Error && isShortage(error))) return Effect.failCause(cause)
      return Effect.sync(() => this.#failed(store, error instanceof Error ? error.message : String(error)))
    })

  #failed(store: PartitionStore, reason: string): undefined {
    // Its files have gone under the settler's hands.
    if (store.deleted) return
    if (!this.#stores.has(store)) {
      this.#stores.add(store)
      store.context.report(
        `${nameOf(store)} cannot be written to its files: ${reason} Its records stay in the write-ahead log, and all other partitions go on. Look at ${store.segments.directory}.`
      )
      store.fail({ kind: "damaged", reason: `Cannot write to ${store.segments.directory}: ${reason}` })
    }
    let held = 0
    for (let i = 0; i < store.index.size; i++) held += store.index.length(i)
    if (held > this.#bytesMax) store.owner?.refuseAppends?.()
  }
}

const nameOf = ({ identity }: PartitionStore) => `The partition ${identity.topic}-${identity.partition}`
