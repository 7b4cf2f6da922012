/** What an archiver has learned about the health of its archive. The next archiver gets the damage from the reports. */
import type { LogName } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type DamagedRange, KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect, Semaphore } from "effect"

type Reader = "audit" | "scrub" | "proof"

/** The exact bytes of a damaged extent. */
export interface Rescued {
  readonly log: LogName
  readonly old: Extent
  readonly bytes: Uint8Array
}

export class Findings {
  readonly damage: KnownDamage = new KnownDamage()
  /** The part of the damage that no disk could repair in the last attempt. */
  beyondRepair: KnownDamage = new KnownDamage()
  /** Ranges that someone has failed to read, perhaps with an outdated catalog. */
  readonly suspects: KnownDamage = new KnownDamage()
  /** What older packs still had, and the places of the damaged extents that they lack. */
  readonly rescued: Array<Rescued> = []
  readonly searched = new Set<string>()
  /** The documents of which a copy was reported as bad. */
  readonly documents = new Set<string>()
  /** The reports in the store that this archiver has read or written, and the one that replaces the others. */
  readonly reports = new Set<string>()
  saved: { readonly text: string; readonly key: string | undefined } | undefined
  /** Whether a listing has shown other reports than that one, since the last attempt to remove them. */
  hasOutdated = false
  /** The entry up to which the newest point's documents were read back. */
  provenHead: EntryName | undefined
  provenCheckpoint: EntryName | undefined
  /** The packs from this sequence number on are new to `archive sync`. */
  unsyncedFrom = 0
  hasReadParent = false
  /** The time before which only `archive sync` reads the damaged ranges again. */
  recheckMs = 0
  /** Lets one fiber at a time examine suspects and replace reports. */
  readonly turn: Semaphore.Semaphore = Semaphore.makeUnsafe(1)
  readonly #denied = new Map<Reader, string>()

  /** The damage that a disk may be able to repair. */
  get repairable(): ReadonlyArray<DamagedRange> {
    const rest = new KnownDamage(this.damage.ranges)
    for (const range of this.beyondRepair.ranges) rest.clear(range, range.baseOffset, range.endOffset)
    return rest.ranges
  }

  /** The objects that the store has refused to return. Every probe tries them again. */
  get deniedKeys(): ReadonlyArray<string> {
    return [...this.#denied.values()]
  }

  /** Remembers the last object that the store denies to `read`, until the same reader succeeds. */
  watch<A, E>(
    reader: Reader,
    store: ObjectStore,
    read: (store: ObjectStore) => Effect.Effect<A, E>
  ): Effect.Effect<A, E> {
    const get: ObjectStore["get"] = (key, range) =>
      Effect.tapError(store.get(key, range), ({ reason }) =>
        Effect.succeed(reason === "rejected" && this.#denied.set(reader, key))
      )
    return Effect.tap(read({ ...store, get }), () => Effect.succeed(this.#denied.delete(reader)))
  }
}
