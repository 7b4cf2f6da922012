/**
 * Reads the extents of many logs with few requests and bounded memory. A pack has extents of many logs, so the logs are
 * read together, in windows that follow the order of the packs.
 */
import { type ArchivedLog, bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { isGap } from "@chronik-effect/core/archive/Gaps.ts"
import { keyOf, packKey, pageKeys } from "@chronik-effect/core/archive/Names.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Effect, Fiber, Stream } from "effect"
import { type ArchiveError, checkExtent, damaged, getExisting } from "../archive/Documents.ts"
import { makeRescue } from "../archive/Rescue.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { Losses } from "./Losses.ts"
import { type LogPart, stagesOf } from "./Stages.ts"

const WINDOW_BYTES = 8 * 1024 * 1024
/** The window in use and those read ahead. A window exceeds its size only with a single extent. */
const HELD_BYTES = Math.min(3, 1 + MEMORY.archivePacks) * 9 * 1024 * 1024
const WINDOW_EXTENTS = 20_000
/** A request reads across an unneeded range of up to this size, which costs less than another request. */
const GAP_BYTES_MAX = 128 * 1024
const REQUEST_BYTES = 2 * 1024 * 1024
const REQUESTS_PER_WINDOW = 8

interface LogExtent extends Omit<LogPart, "extents"> {
  readonly extent: Extent
}

export interface ReadExtent extends LogExtent {
  readonly bytes: Uint8Array
}

type Read<A> = Effect.Effect<A, ArchiveError | StoreError>

const byPlace = (a: Extent, b: Extent): number =>
  a.pack === b.pack ? a.position - b.position : a.pack < b.pack ? -1 : 1

const windowsOf = (parts: ReadonlyArray<LogPart>): ReadonlyArray<ReadonlyArray<LogExtent>> => {
  // An extent that was uploaded again is in a later pack than the extents after it, but is due before them.
  const all = parts.flatMap(({ log, extents, isCommitted }) => {
    const entries = extents.map((extent) => ({ log, isCommitted, extent, due: extent }))
    for (let i = entries.length - 2; i >= 0; i--) {
      if (byPlace(entries[i + 1]!.due, entries[i]!.due) < 0) entries[i]!.due = entries[i + 1]!.due
    }
    return entries
  })
  const windows: Array<Array<LogExtent>> = []
  let bytes = Number.POSITIVE_INFINITY
  for (const entry of all.sort((a, b) => byPlace(a.due, b.due))) {
    bytes += entry.extent.bytes
    if (bytes > WINDOW_BYTES || windows.at(-1)!.length === WINDOW_EXTENTS) {
      windows.push([])
      bytes = entry.extent.bytes
    }
    windows.at(-1)!.push(entry)
  }
  return windows
}

const endOf = ({ position, bytes }: Extent): number => position + bytes

/** Groups the extents that one request reads. */
const requestsOf = (extents: ReadonlyArray<Extent>): ReadonlyArray<ReadonlyArray<Extent>> => {
  const requests: Array<Array<Extent>> = []
  for (const extent of extents.toSorted(byPlace)) {
    const last = requests.at(-1)
    const isNear =
      last !== undefined &&
      last[0]!.pack === extent.pack &&
      extent.position - endOf(last.at(-1)!) <= GAP_BYTES_MAX &&
      endOf(extent) - last[0]!.position <= REQUEST_BYTES
    if (isNear) last.push(extent)
    else requests.push([extent])
  }
  return requests
}

/** `recover` returns what replaces a damaged extent. */
const readWindow = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  window: ReadonlyArray<LogExtent>,
  recover: (error: ArchiveError, one: LogExtent) => Read<Uint8Array>
): Effect.fn.Return<ReadonlyArray<ReadExtent>, ArchiveError | StoreError> {
  const found = new Map<Extent, Uint8Array | ArchiveError>()
  const read = Effect.fnUntraced(function* (extents: ReadonlyArray<Extent>) {
    const { position } = extents[0]!
    const range = { position, bytes: endOf(extents.at(-1)!) - position }
    const all = yield* orDamage(getExisting(store, packKey(timeline, extents[0]!), range))
    countGarbage(range.bytes)
    const hasGaps = bytesOf(extents) < range.bytes
    for (const extent of extents) {
      if (all instanceof Uint8Array) {
        const view = all.subarray(extent.position - position, endOf(extent) - position)
        // A view would keep the gaps in memory.
        found.set(extent, yield* orDamage(checkExtent(store, timeline, extent, hasGaps ? new Uint8Array(view) : view)))
      } else found.set(extent, all)
    }
  })
  const requests = requestsOf(
    window.flatMap(({ extent }) => (extent.page === undefined && !isGap(extent) ? [extent] : []))
  )
  yield* Effect.forEach(requests, read, { concurrency: REQUESTS_PER_WINDOW, discard: true })
  const result: Array<ReadExtent> = []
  for (const one of window) {
    const bytes = found.get(one.extent) ?? undescribed(store, timeline, one.extent)
    result.push({ ...one, bytes: bytes instanceof Uint8Array ? bytes : yield* recover(bytes, one) })
  }
  return result
})

const undescribed = (store: ObjectStore, timeline: string, extent: Extent): ArchiveError =>
  isGap(extent)
    ? damaged(store, keyOf(timeline, "journal"), "lacks an entry")
    : damaged(store, pageKeys(timeline, extent)[0], "has no intact copy")

const orDamage = (read: Read<Uint8Array>): Effect.Effect<Uint8Array | ArchiveError, StoreError> =>
  Effect.catchTag(read, "ArchiveError", Effect.succeed)

const readAhead = (
  windows: ReadonlyArray<ReadonlyArray<LogExtent>>,
  read: (window: ReadonlyArray<LogExtent>) => Read<ReadonlyArray<ReadExtent>>
): Stream.Stream<ReadonlyArray<ReadExtent>, ArchiveError | StoreError> =>
  Stream.unwrap(
    Effect.map(Effect.scope, (scope) => {
      const sizes = windows.map(([first]) => Math.max(WINDOW_BYTES, first!.extent.bytes))
      const reading: Array<Fiber.Fiber<ReadonlyArray<ReadExtent>, ArchiveError | StoreError>> = []
      let [next, heldBytes] = [0, 0]
      const take = Effect.fnUntraced(function* (size: number) {
        while (next < windows.length && (reading.length === 0 || heldBytes + sizes[next]! <= HELD_BYTES)) {
          heldBytes += sizes[next]!
          reading.push(yield* Effect.forkIn(read(windows[next++]!), scope))
        }
        heldBytes -= size
        return yield* Fiber.join(reading.shift()!)
      })
      return Stream.mapEffect(Stream.fromIterable(sizes), take)
    })
  )

/**
 * Emits windows of verified extents from each log's start offset, in offset order per log. The caller owns the bytes.
 * Without `losses`, any damage is an error. `onPassed` gets the size of the extents below the start offsets.
 */
export const readExtents = (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>,
  losses?: Losses,
  onPassed?: (bytes: number) => void
): Stream.Stream<ReadonlyArray<ReadExtent>, ArchiveError | StoreError> => {
  const rescue = makeRescue(store)
  const recover = Effect.fnUntraced(function* (error: ArchiveError, { log, extent }: LogExtent) {
    if (losses === undefined) return yield* error
    const { bytes, lost } = yield* rescue(timeline, log, extent)
    yield* losses.accept(error, log, lost)
    return bytes
  })
  return Stream.flatMap(stagesOf(store, timeline, logs, onPassed), (parts) =>
    readAhead(windowsOf(parts), (window) => readWindow(store, timeline, window, recover))
  )
}
