/** With `archive.read.only`, a node serves its tiers, and never changes the store. */
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { type ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import { type ArchiveService, SyncFailed } from "./Archive.ts"
import { warningOf } from "./Warning.ts"

const WARNING = warningOf("read-only", { _tag: "archive-read-only" })
export const READ_ONLY: string = WARNING.message

const reject = (): Effect.Effect<never, StoreError> =>
  Effect.fail(new StoreError({ reason: "rejected", message: READ_ONLY }))

export const readOnlyStore = (store: ObjectStore): ObjectStore => ({
  location: store.location,
  get: (key, range) => store.get(key, range),
  list: (prefix, after) => store.list(prefix, after),
  put: reject,
  remove: reject
})

/** Returns a service that claims no backup, and for which nothing waits. */
export const readOnlyArchive = (archive: ArchiveService): ArchiveService => ({
  ...archive,
  status: (): ArchiveStatus => ({
    ...archive.status(),
    lagMs: null,
    warnings: [...(archive.status().warnings ?? []), WARNING]
  }),
  sync: Effect.fail(new SyncFailed({ message: READ_ONLY })),
  trySync: () => Effect.void,
  backlog: () => Effect.undefined
})
