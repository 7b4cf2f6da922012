/**
 * Divides the process's memory among everything that clients can make grow.
 *
 * With `PLENTY_BYTES` or more, the budgets have their full size. With less, they shrink. The budgets are limits and not
 * reservations: no load fills all of them at once. The runtime has no budget, and one
 * request or batch may always exceed its budget. `docs/reference/limits.md` has the figures.
 */
import { memoryBytes } from "../runtime/Host.ts"

const KIB = 1024
const MIB = 1024 * KIB

/** What a node needs beside slow readers, including the freed memory that glibc keeps. With less, it runs and warns. */
export const MEMORY_BYTES_MIN: number = 512 * MIB
/** The budgets shrink no further than this. */
const DIVIDED_BYTES_MIN = 256 * MIB
const PLENTY_BYTES = 2048 * MIB

const measuresOf = (totalBytes: number) => {
  const bytes = Math.max(totalBytes, DIVIDED_BYTES_MIN)
  const isPlenty = bytes >= PLENTY_BYTES
  const share = (divisor: number, most = bytes): number => Math.min(most, Math.floor(bytes / divisor))
  const scaled = (full: number): number => Math.floor(full * Math.min(1, bytes / PLENTY_BYTES))
  return { bytes, isPlenty, share, scaled }
}

export const divideMemory = (totalBytes: number) => {
  const { bytes, isPlenty, share, scaled } = measuresOf(totalBytes)
  return {
    totalBytes,

    // ---- Kafka clients
    /** Received requests, complete or not. */
    requestBytes: scaled(256 * MIB),
    /** The number of pending requests above which a connection may pipeline only a few. */
    pendingRequests: isPlenty ? Number.POSITIVE_INFINITY : share(128 * KIB),
    /** The most that one read takes from a socket. A connection that pauses keeps the unhandled part. */
    socketReadBytes: isPlenty ? Number.POSITIVE_INFINITY : scaled(120 * KIB),
    /** Free receive buffers that are kept for reuse. */
    keptRequestBytes: scaled(72 * MIB),
    /** Responses that the kernel has not accepted. */
    responseBytes: scaled(256 * MIB),
    /** The responses of one event-loop tick above which pipelined requests take turns. */
    tickResponseBytes: isPlenty ? Number.POSITIVE_INFINITY : share(1024),
    /** The requests of the fetches that wait beyond `HeapBudgets.fetchTargets`. */
    parkedFetchBytes: share(16, 256 * MIB),
    /** Records of share groups that wait for a commit, and the same again for those read ahead from disk. */
    shareBytes: isPlenty ? share(16) : share(32),

    // ---- The admin port and the schema registry
    /** Unsent responses, per port. */
    httpResponseBytes: share(16, 128 * MIB),
    registryConnections: share(256 * KIB, 4_096),
    registryBodyBytes: scaled(64 * MIB),
    /** Each holds a fetch response, its records and their JSON. */
    recordStreams: isPlenty ? Number.POSITIVE_INFINITY : share(32 * MIB),

    // ---- Storage and replication
    /** The chunks of 16 MiB that the commit ring keeps, and those that slow readers may keep besides. */
    ringChunks: isPlenty ? 5 : bytes >= 1024 * MIB ? 4 : 2,
    leasedRingChunks: isPlenty ? 4 : Number(bytes >= 512 * MIB),
    /** Read buffers of 1 MiB, which also limits the concurrent reads from disk. */
    readBuffers: share(64 * MIB, 16),
    indexBytes: share(32, 24 * MIB),
    /** The default of `log.cleaner.dedupe.buffer.size`. */
    cleanerBytes: scaled(128 * MIB),
    producerBytes: share(8),
    /** Records that are unsent to one peer, and the same again for received records that wait for the WAL. */
    replicationBytes: Math.max(17 * MIB, scaled(64 * MIB)),
    /** Applied metadata entries that are kept for lagging peers. Small ones take three times as much heap. */
    metadataCacheBytes: share(128, 16 * MIB),
    /** The packs of 9 MiB that the archive uploads at once. */
    archivePacks: share(256 * MIB, 4),
    /** Downloaded records of tiered topics. */
    tierCacheBytes: share(16, 32 * MIB),
    /** The extents that a scrub or a verification of the archive holds at once. */
    windowExtents: share(32 * KIB, 32_768),
    /** The small extents in the archive's catalog above which they are merged early. */
    waitingExtents: bytes >= 480 * MIB ? Number.POSITIVE_INFINITY : share(16 * KIB),
    /** The newest data that is assumed to be in the page cache. */
    pageCacheBytes: share(4),

    // ---- Threads and the runtime
    /** A thread may hold a decompressed batch of 128 MiB and its recompressed form. */
    codecThreads: Math.max(1, share(1024 * MIB)),
    /** The most that is encrypted at once. A TLS connection keeps a buffer of that size until it closes. */
    tlsWriteBytes: isPlenty ? Number.POSITIVE_INFINITY : 16 * KIB,
    /** Freed downloads whose replacements do not count as garbage. */
    refillBytes: bytes >= 512 * MIB ? 32 * MIB : share(64),
    /** Garbage that may pile up before it is collected (`HeapGarbage.ts`). */
    garbageBytes: bytes >= 1024 * MIB ? Number.POSITIVE_INFINITY : share(16)
  } as const
}

/** The heap that a node needs beside its stored state, for its code and for requests. */
const RUNTIME_HEAP_BYTES = 48 * MIB
/** What a cluster node needs in addition, mostly for the results of the last 65,536 forwarded metadata commands. */
const CLUSTER_HEAP_BYTES = 32 * MIB

const FETCH_TARGET_BYTES = 450
const CACHE_SHARE = 1 / 32

export interface HeapBudgets {
  /** A heap that is larger than the memory does not help. */
  readonly reachableBytes: number
  /** The partitions that are kept for fetches: in sessions, for connections, and while a fetch waits. */
  readonly fetchTargets: number
  /** For state that only serves a display. */
  readonly cacheBytes: number
  /** What stored state can take, and the limit for new entries below it (`core/memory/MemoryAccount`). */
  readonly usableBytes: number
  readonly limitBytes: number
}

export const divideHeap = (totalBytes: number, heapBytes: number, hasPeers: boolean): HeapBudgets => {
  const reachableBytes = Math.min(heapBytes, 0.75 * totalBytes)
  const cacheBytes = Math.floor(CACHE_SHARE * reachableBytes)
  const fetchTargets = Math.floor(Math.max(DIVIDED_BYTES_MIN, Math.min(totalBytes, 2 * heapBytes)) / (8 * KIB))
  const fetchBytes = fetchTargets * FETCH_TARGET_BYTES
  const otherBytes = RUNTIME_HEAP_BYTES + (hasPeers ? CLUSTER_HEAP_BYTES : 0) + fetchBytes + cacheBytes
  const usableBytes = Math.max(reachableBytes - otherBytes, reachableBytes / 2)
  return { reachableBytes, fetchTargets, cacheBytes, usableBytes, limitBytes: Math.floor(0.8 * usableBytes) }
}

export type MemoryBudgets = ReturnType<typeof divideMemory>

/** The budgets of this process. */
export const MEMORY: MemoryBudgets = divideMemory(memoryBytes())
