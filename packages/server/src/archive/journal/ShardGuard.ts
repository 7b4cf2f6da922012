/** Keeps older releases from restoring an outdated point of a sharded timeline (docs/internals/archive.md, "Shards"). */
import { PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { keyOf, SHARD_GUARD } from "@chronik-effect/core/archive/Names.ts"
import { type ArchiveError, getDocument, ifIntact, putDocument } from "@chronik-effect/transfer/archive/Documents.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import { Unknown } from "effect/Schema"

/** Writes the guard if it is missing or damaged. */
export const keepShardGuard = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string
): Effect.fn.Return<void, ArchiveError | StoreError> {
  const key = keyOf(timeline, "checkpoints", SHARD_GUARD)
  if ((yield* ifIntact(getDocument(store, key, Unknown))) === undefined)
    yield* putDocument(store, PAGED_FORMAT, key, {})
})
