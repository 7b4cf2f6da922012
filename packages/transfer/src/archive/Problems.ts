/** What a verification has found: messages for the operator, and a report for the cluster. */
import { KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type Copies, checkCopies } from "./Copies.ts"
import type { ArchiveError } from "./Documents.ts"

const MESSAGES_MAX = 100
const DOCUMENTS_MAX = 10_000

export class Problems {
  readonly messages = new Set<string>()
  readonly damage: KnownDamage = new KnownDamage()
  /** The documents with a bad copy. */
  readonly documents = new Set<string>()
  /** The missing copies that an interrupted write or sweep explains. */
  readonly unfinished = new Set<string>()
  /** The newest format of any document. */
  format = 0

  /** Leaves out a message that only repeats the start of another. */
  note(message: string): void {
    if (this.messages.size < MESSAGES_MAX && ![...this.messages].some((known) => known.startsWith(message)))
      this.messages.add(message)
  }

  add({ messages, documents, unfinished, format }: Problems): void {
    for (const key of unfinished) if (this.unfinished.size < DOCUMENTS_MAX) this.unfinished.add(key)
    for (const message of messages) this.note(message)
    for (const key of documents) if (this.documents.size < DOCUMENTS_MAX) this.documents.add(key)
    this.format = Math.max(this.format, format)
  }

  /** Records damage and continues. A store that does not respond says nothing about the archive, so that still fails. */
  noting<A>(
    check: Effect.Effect<A, ArchiveError | StoreError>,
    detail = ""
  ): Effect.Effect<A | undefined, ArchiveError | StoreError> {
    return Effect.catch(check, (error) =>
      error.reason === "damaged" ? Effect.sync(() => void this.note(error.message + detail)) : Effect.fail(error)
    )
  }

  /** Checks both copies. `loss` says what it means if neither is intact. `mayLack` has the copies that need not exist. */
  checkDocument(
    store: ObjectStore,
    key: string,
    loss = "",
    mayLack: ReadonlyArray<string> = []
  ): Effect.Effect<Copies["intact"], ArchiveError | StoreError> {
    return Effect.map(checkCopies(store, key), ({ intact, bad }) => {
      const [copy] = bad
      this.format = Math.max(this.format, intact?.format ?? 0)
      if (intact !== undefined && copy?.isMissing && mayLack.includes(copy.key)) this.unfinished.add(copy.key)
      else if (copy !== undefined) {
        this.note(copy.message + (intact ? " Its other copy is intact." : loss))
        if (this.documents.size < DOCUMENTS_MAX) this.documents.add(key)
      }
      return intact
    })
  }
}
