/**
 * Tracks partitions whose files cannot be written although other partitions' files can, for example because of a
 * damaged directory, a missing permission or a name that is too long.
 *
 * Such a partition does not affect the others. Its records stay in the write-ahead log (WAL), and are copied to the
 * head of the WAL before their segment is recycled. Each later segment flush tries its files again. Once the partition
 * holds more than one segment's worth of the shared WAL, it is taken offline. Problems that affect all partitions (a
 * full disk, a failed WAL) are not handled here.
 */
import { Cause, Effect } from "effect"
import { logAssertion } from "../../actor/Assertions.ts"
import { isShortage } from "../directory/Shortage.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { WalFailed } from "../wal/Wal.ts"

export class Unflushed {
  readonly #stores = new WeakSet<PartitionStore>()
  readonly #bytesMax: number

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  has(store: PartitionStore): boolean {
    return this.#stores.has(store)
  }

  /** Records that the partition's files were written successfully. */
  markFlushed(store: PartitionStore): void {
    this.#stores.delete(store)
  }

  /** Runs one partition's flush. A failure that affects only this partition is recorded instead of propagated. */
  readonly isolateFailure = <A, E extends { readonly message: string }>(
    store: PartitionStore,
    flush: Effect.Effect<A, E>
  ): Effect.Effect<A | undefined, E> =>
    Effect.catchCause(flush, (cause) => {
      const error = Cause.squash(cause)
      const affectsAll = Cause.hasInterrupts(cause) || error instanceof WalFailed
      if (affectsAll || isShortage(error)) return Effect.failCause(cause)
      return Effect.map(logAssertion(cause), () =>
        this.#recordFailure(store, error instanceof Error ? error.message : String(error))
      )
    })

  #recordFailure(store: PartitionStore, reason: string): undefined {
    // The files were deleted during the flush.
    if (store.deleted) return
    if (!this.#stores.has(store)) {
      this.#stores.add(store)
      store.context.report(
        `${nameOf(store)} cannot be written to its files: ${reason} Its records stay in the write-ahead log, ` +
          `and other partitions are not affected. Check ${store.segments.directory}.`
      )
      store.fail({ kind: "damaged", reason: `Cannot write to ${store.segments.directory}: ${reason}` })
    }
    let bytesInWal = 0
    for (let i = 0; i < store.index.size; i++) bytesInWal += store.index.length(i)
    if (bytesInWal > this.#bytesMax)
      store.fail({ kind: "broken", reason: `Cannot write to ${store.segments.directory}.` })
  }
}

const nameOf = ({ identity }: PartitionStore) => `The partition ${identity.topic}-${identity.partition}`
