/** Reads back the uploads that would replace a good copy, before the draft accepts them. */
import type { UploadedRange } from "@chronik-effect/core/archive/Calls.ts"
import type { UploadTask } from "@chronik-effect/core/archive/Draft.ts"
import { rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { findDamaged } from "@chronik-effect/transfer/archive/ReadBack.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { JournalWriter } from "../journal/JournalWriter.ts"

const REPEATED: UploadedRange = { extents: [] }
const CANCELED: UploadedRange = { extents: [], obstacle: "unreadable" }

/** Returns the results without the rewrites that could not be verified. It never fails, because points do not need them. */
export const verifyRewrites = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline, findings }: JournalWriter,
  tasks: ReadonlyArray<UploadTask>,
  results: ReadonlyArray<UploadedRange>
): Effect.fn.Return<ReadonlyArray<UploadedRange>> {
  const replaces = (index: number): boolean => tasks[index]!.rewrite?.endOffset !== undefined
  for (const [i, { obstacle }] of results.entries()) {
    const { cut, range } = tasks[i]!
    if (obstacle !== "unreadable") continue
    for (const extent of range.stored ?? []) findings.suspects.add(rangeOf(timeline.id, cut, extent))
  }
  const written = results.flatMap(({ extents }, i) => (replaces(i) ? extents : []))
  if (written.length === 0) return results
  const read = yield* Effect.result(findDamaged(store, timeline.id, written))
  if (read._tag === "Failure") {
    const { reason, message } = read.failure
    yield* Effect.logDebug(`A merge cannot be read back, so the older copy stays. ${message}`)
    return results.map((one, i) => (!replaces(i) ? one : reason === "unavailable" ? REPEATED : CANCELED))
  }
  if (read.success.size > 0)
    yield* Effect.logWarning(
      `${store.location} has damaged an upload, so the older copy stays. Check the store and the network.`
    )
  return results.map((one) => (one.extents.some((extent) => read.success.has(extent)) ? CANCELED : one))
})
