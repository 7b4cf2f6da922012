/**
 * Limits uncollected garbage in a process with little memory.
 *
 * V8 lets over 100 MiB of dead buffers pile up before it collects them, whatever the container's limit. Code that moves
 * data reports its bytes here. If the heap and the buffers have grown by more than the budget since the last collection,
 * this module collects: the young generation first, because that is cheap and usually enough.
 */
import { MEMORY } from "./MemoryBudgets.ts"

/** The bytes between two checks. */
const CHECK_BYTES = 1024 * 1024
const DOWNLOADED_BYTES_MAX = 4 * 1024 * 1024

type Collect = (options?: { readonly type: "minor" }) => void

let uncheckedBytes = 0
let droppedBytes = 0
let downloadedBytes = 0
let hasDownloaded = false
/** What the cache of tiered records has freed since the last full collection. Filling it again makes no garbage. */
let freedBytes = 0
/** The least memory in use since the last full collection. */
let liveBytes = Number.POSITIVE_INFINITY
let collect: Collect | undefined

/** Reports that buffers of about this size were allocated. */
export const countGarbage = (bytes: number): void => {
  if (MEMORY.garbageBytes === Number.POSITIVE_INFINITY) return
  uncheckedBytes += bytes
  if (uncheckedBytes < CHECK_BYTES) return
  uncheckedBytes = 0
  const used = usedBytes()
  liveBytes = Math.min(liveBytes, used)
  // A full collection takes time in proportion to the live heap, so a large one is collected less often.
  const allowed = Math.max(MEMORY.garbageBytes, liveBytes / 8)
  if (used < liveBytes + freedBytes + allowed) return
  collect ??= exposeCollector()
  collect({ type: "minor" })
  if (usedBytes() < liveBytes + freedBytes + allowed / 2) return
  collect()
  liveBytes = usedBytes()
  freedBytes = 0
}

/** Lets the heap double between full collections. V8 allows less on a small host, and several times more on a large one. */
export const limitHeapGrowth = (): void => {
  if ("Bun" in globalThis || "Deno" in globalThis) return
  process.getBuiltinModule("node:v8").setFlagsFromString("--heap-growing-percent=100")
}

/** Reports received bytes. V8 would run full collections for their buffers, which cost more than the download. */
export const countDownloaded = (bytes: number): void => {
  countGarbage(bytes)
  downloadedBytes += bytes
  if (downloadedBytes < DOWNLOADED_BYTES_MAX || "Bun" in globalThis || "Deno" in globalThis) return
  downloadedBytes = 0
  // A small heap gets so little room to grow that every few downloads would still start a full collection.
  if (!hasDownloaded && Number.isFinite(MEMORY.garbageBytes)) limitHeapGrowth()
  hasDownloaded = true
  collect ??= exposeCollector()
  collect({ type: "minor" })
}

/** Frees a download, which empties all of its views. A small buffer may be shared, and stays. */
export const freeBuffer = ({ buffer, length }: Uint8Array): void => {
  if (length > Buffer.poolSize) (buffer as ArrayBuffer).transfer(0)
  freedBytes = Math.min(freedBytes + length, MEMORY.refillBytes)
}

/**
 * Reports an HTTP response that was dropped unsent. Its text is in the old generation by then, which V8 lets grow to
 * several times the live heap, so this collects on any host.
 */
export const countDropped = (bytes: number): void => {
  droppedBytes += bytes
  if (droppedBytes < MEMORY.httpResponseBytes / 2) return
  droppedBytes = 0
  collectGarbage()
}

/** Runs a full collection. */
export const collectGarbage = (): void => {
  collect ??= exposeCollector()
  collect()
  liveBytes = usedBytes()
}

/** Returns the size of the old generation's objects, which are live right after a full collection, and of their pages. */
export const oldGeneration = (): { readonly objectBytes: number; readonly pageBytes: number } => {
  const spaces = process.getBuiltinModule("node:v8").getHeapSpaceStatistics()
  const old = spaces.filter(({ space_name }) => !space_name.startsWith("new_"))
  return {
    objectBytes: old.reduce((sum, space) => sum + space.space_used_size, 0),
    pageBytes: old.reduce((sum, space) => sum + space.space_size, 0)
  }
}

const usedBytes = (): number => {
  const statistics = process.getBuiltinModule("node:v8").getHeapStatistics()
  return statistics.used_heap_size + statistics.external_memory
}

const exposeCollector = (): Collect => {
  // Bun does not run on V8.
  const { Bun } = globalThis as { readonly Bun?: { readonly gc: (isFull: boolean) => void } }
  if (Bun !== undefined) return (options) => Bun.gc(options === undefined)
  const { setFlagsFromString } = process.getBuiltinModule("node:v8")
  // Otherwise a thread frees the buffers some time after the collection.
  if (Number.isFinite(MEMORY.garbageBytes)) setFlagsFromString("--no-concurrent-array-buffer-sweeping")
  setFlagsFromString("--expose-gc")
  return process.getBuiltinModule("node:vm").runInNewContext("gc") as Collect
}
