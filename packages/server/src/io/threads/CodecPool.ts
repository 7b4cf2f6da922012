/**
 * The codec pool compresses and decompresses off the event loop. All brokers in the process share it.
 *
 * A batch of a few KiB can decompress to 100 MiB, which would stall every client if it ran on the event loop. Callers
 * submit large jobs here; small jobs are faster inline (`Compression.ts`). Jobs may finish in any order. Callers must
 * keep the queue short: one job per connection and one per cleaner.
 */
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import type { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { divideMemory } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { coreCount, memoryBytes } from "@chronik-effect/platform/runtime/Host.ts"
import { Context, Effect } from "effect"
import type { CodecJob } from "./CodecJobs.ts"
import { type CodecRunner, CodecThread, CodecThreadFailed } from "./CodecThread.ts"

/** Beyond this number, the event loop cannot receive batches fast enough to keep the threads busy. */
const THREADS_MAX = 8

/** Returns the size of the pool, which leaves one core to the event loop. */
export const codecThreadCount = (cores: number, bytes: number): number =>
  Math.max(1, Math.min(cores - 1, divideMemory(bytes).codecThreads, THREADS_MAX))

/** Gives each job to the first of the least busy threads, so a thread starts only if all before it are busy. */
export const poolOf = (threads: ReadonlyArray<CodecThread>): CodecRunner => ({
  submit: (job, done) => threads.reduce((best, next) => (next.pending < best.pending ? next : best)).submit(job, done)
})

export const CodecPool: Context.Reference<CodecRunner> = Context.Reference("chronik/CodecPool", {
  defaultValue: () =>
    poolOf(Array.from({ length: codecThreadCount(coreCount(), memoryBytes()) }, () => new CodecThread()))
})

const run = (job: CodecJob): Effect.Effect<Uint8Array | CompressionFault, CodecThreadFailed> =>
  CodecPool.use((pool) =>
    Effect.callback((resume) => {
      pool.submit(job, (result) => {
        if (result instanceof CodecThreadFailed) return resume(Effect.fail(result))
        const { bytes, fault } = result
        resume(Effect.succeed(bytes ?? new CompressionFault(fault!.kind, fault!.message)))
      })
    })
  )

/** Like `decompress` in `Compression.ts`, but runs in the pool. `bytes` must not change until it completes. */
export const decompressInThread = (
  codec: Codec,
  bytes: Uint8Array,
  bytesMax: number
): Effect.Effect<Uint8Array | CompressionFault, CodecThreadFailed> =>
  run({ kind: "decompress", codec, bytes, bytesMax })

/** Like `compress` in `Compression.ts`, but runs in the pool. `bytes` must not change until it completes. */
export const compressInThread = (
  codec: Codec,
  bytes: Uint8Array,
  level?: number
): Effect.Effect<Uint8Array, CodecThreadFailed> =>
  run({ kind: "compress", codec, bytes, level }).pipe(Effect.map((output) => output as Uint8Array))
