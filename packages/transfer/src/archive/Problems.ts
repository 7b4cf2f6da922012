/** What a verification has found: reasons for the operator, and a report for the cluster. */
import { KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { Effect, Equal } from "effect"
import { findingsOf } from "../errors/Findings.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveFinding, type ArchiveReason, archiveText, type Damage, type Offsets } from "./ArchiveReason.ts"
import { type Copies, checkCopies } from "./Copies.ts"
import { type ArchiveError, isDamage } from "./Documents.ts"

const FOUND_MAX = 100
const DOCUMENTS_MAX = 10_000

export class Problems {
  readonly found: Array<Damage> = []
  readonly damage: KnownDamage = new KnownDamage()
  /** The documents with a bad copy. */
  readonly documents = new Set<string>()
  /** The missing copies that an interrupted write or sweep explains. */
  readonly unfinished = new Set<string>()

  /** Whether further problems would not be listed. */
  get isFull(): boolean {
    return this.found.length >= FOUND_MAX
  }

  /** Leaves out what adds nothing to a known damage. */
  note(damage: Damage): void {
    const covers = (known: Damage): boolean =>
      known.key === damage.key &&
      known.detail === damage.detail &&
      (damage.affects === undefined || Equal.equals(known.affects, damage.affects))
    if (!this.isFull && !this.found.some(covers)) this.found.push(damage)
  }

  get findings(): ReadonlyArray<ArchiveFinding> {
    return findingsOf<ArchiveReason>(
      "problem",
      this.found.map((one) => ({ _tag: "object-damaged", ...one })),
      archiveText
    )
  }

  add({ found, documents, unfinished }: Problems): void {
    for (const key of unfinished) if (this.unfinished.size < DOCUMENTS_MAX) this.unfinished.add(key)
    for (const damage of found) this.note(damage)
    for (const key of documents) if (this.documents.size < DOCUMENTS_MAX) this.documents.add(key)
  }

  /** Records damage and continues. A store that does not respond says nothing about the archive, so that still fails. */
  noting<A>(
    check: Effect.Effect<A, ArchiveError | StoreError>,
    affects?: Offsets
  ): Effect.Effect<A | undefined, ArchiveError | StoreError> {
    return Effect.catchTag(check, "ArchiveError", (error) => {
      const key = "key" in error.reason ? error.reason.key : ""
      return isDamage(error) ? Effect.sync(() => void this.note({ key, detail: error.message, affects })) : error
    })
  }

  /** Checks both copies. `affects` says what is lost if neither is intact. `mayLack` has the copies that need not exist. */
  checkDocument(
    store: ObjectStore,
    key: string,
    affects?: Offsets,
    mayLack: ReadonlyArray<string> = []
  ): Effect.Effect<Copies["intact"], ArchiveError | StoreError> {
    return Effect.map(checkCopies(store, key), ({ intact, bad }) => {
      const [copy] = bad
      if (intact !== undefined && copy?.isMissing && mayLack.includes(copy.key)) this.unfinished.add(copy.key)
      else if (copy !== undefined) {
        this.note({ key: copy.key, detail: copy.message, ...(intact ? { hasIntactCopy: true } : { affects }) })
        if (this.documents.size < DOCUMENTS_MAX) this.documents.add(key)
      }
      return intact
    })
  }
}
