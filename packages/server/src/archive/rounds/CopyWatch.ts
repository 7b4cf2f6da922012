/** Keeps what a later archiver needs to tell this cluster from a copy, and looks for copies while the cluster is idle. */

import type { Home } from "@chronik-effect/core/archive/Calls.ts"
import { type HomeFacts, updatedHomes } from "@chronik-effect/core/archive/Homes.ts"
import { Effect, Equal } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { Disk } from "../../io/disk/Disk.ts"
import { NodeIdentity } from "../../storage/directory/NodeIdentity.ts"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import { commitOwnership, inspectJournal, ownershipsOf } from "../journal/Ownership.ts"

const LOOK_MS_MAX = 300_000

/** The data directory itself may be the root of a volume, and those all have the same inode. */
export const ownHome: Effect.Effect<Home, never, NodeConfig | NodeIdentity | Disk> = Effect.gen(function* () {
  const { dataDir } = yield* NodeConfig
  const { directoryId } = yield* NodeIdentity
  const disk = yield* Disk
  return { directoryId, path: disk.absolute(dataDir), ...disk.identify?.(disk.join(dataDir, "wal")) }
})

/** A rehearsal on a block-level snapshot looks like the original, so it must remember to fork if it ever writes. */
export const markReadOnly = Effect.fnUntraced(function* (parts: JournalParts): Effect.fn.Return<void, JournalError> {
  for (const before of ownershipsOf(parts.metadata.image()))
    if (!before.wasReadOnly) yield* commitOwnership(parts.metadata, before, { ...before, wasReadOnly: true })
})

export class CopyWatch {
  readonly #parts: ArchiverParts
  #looked: { readonly head: string | undefined; readonly atMs: number } | undefined

  constructor(parts: ArchiverParts) {
    this.#parts = parts
  }

  /** Fails if a copy has written to the journal. The cluster must fork before the copy lets its points expire. */
  *beforeRound(journal: JournalWriter, reported: HomeFacts["reported"]): Effect.fn.Return<void, JournalError> {
    const { store, metadata, nowMs, retentionMs } = this.#parts
    const { ownership } = journal
    const homes = updatedHomes(ownership.homes, reported, metadata.image().brokers.keys())
    if (!Equal.equals(homes, ownership.homes))
      journal.ownership = yield* commitOwnership(metadata, ownership, { ...ownership, homes })
    // Each new entry includes a look.
    if (this.#looked !== undefined && this.#looked.head === ownership.head) {
      if (nowMs() - this.#looked.atMs < Math.min(retentionMs / 8, LOOK_MS_MAX)) return
      yield* inspectJournal(store, metadata, journal.ownership)
    }
    this.#looked = { head: ownership.head, atMs: nowMs() }
  }
}
