/** Compares stored extents with their checksums. It keeps no bytes, so its memory does not depend on their sizes. */
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { packKey } from "@chronik-effect/core/archive/Names.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { freeBuffer } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"

const REQUEST_BYTES = 2 * 1024 * 1024
/** A request counts as much as a download of this size, so it reads across a smaller gap. */
export const REQUEST_COST_BYTES: number = 64 * 1024

const endOf = ({ position, bytes }: Extent): number => position + bytes

/** Groups the extents that lie close together in a pack. */
const runsOf = (extents: ReadonlyArray<Extent>): ReadonlyArray<ReadonlyArray<Extent>> => {
  const runs: Array<Array<Extent>> = []
  for (const inPack of Map.groupBy(extents, ({ pack }) => pack).values())
    for (const [i, extent] of inPack.sort((a, b) => a.position - b.position).entries()) {
      if (i > 0 && extent.position - endOf(inPack[i - 1]!) <= REQUEST_COST_BYTES) runs.at(-1)!.push(extent)
      else runs.push([extent])
    }
  return runs
}

const readRun = Effect.fnUntraced(function* (
  store: ObjectStore,
  key: string,
  run: ReadonlyArray<Extent>
): Effect.fn.Return<ReadonlyArray<Extent>, StoreError> {
  const crcs = run.map(() => 0)
  const end = run.reduce((max, extent) => Math.max(max, endOf(extent)), 0)
  let { position } = run[0]!
  for (let hasMore = true; hasMore && position < end;) {
    const bytes = Math.min(REQUEST_BYTES, end - position)
    const found = yield* Effect.catch(store.get(key, { position, bytes }), (error) =>
      error.reason === "missing" ? Effect.succeed(new Uint8Array(0)) : Effect.fail(error)
    )
    for (const [i, extent] of run.entries()) {
      const [from, to] = [Math.max(0, extent.position - position), Math.min(found.length, endOf(extent) - position)]
      if (from < to) crcs[i] = crc32c(found, from, to, crcs[i])
    }
    hasMore = found.length === bytes
    position += found.length
    freeBuffer(found)
  }
  return run.filter((extent, i) => endOf(extent) > position || crcs[i] !== extent.crc32c)
})

/** Returns the extents that are damaged or missing. A store that does not respond says nothing about them, so that fails. */
export const findDamaged = (
  store: ObjectStore,
  timeline: string,
  extents: ReadonlyArray<Extent>,
  concurrency: number = 4 * MEMORY.archivePacks
): Effect.Effect<ReadonlySet<Extent>, StoreError> =>
  Effect.map(
    Effect.forEach(runsOf(extents), (run) => readRun(store, packKey(timeline, run[0]!), run), { concurrency }),
    (found) => new Set(found.flat())
  )
