/** A cleaner over a `PartitionStoreWorld`, and readers for a compacted log. Tests only. */

import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { compress, decompress } from "@chronik-effect/platform/compression/Compression.ts"
import * as LogCleaner from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { Effect, Layer, Logger } from "effect"
import { expect } from "vitest"
import { type Ambient, withAmbient } from "../../Ambient.ts"
import { readAll, SETTINGS, type World } from "../log/PartitionStoreWorld.ts"

export const MIB: number = 1024 * 1024
export const COMPACTS = {
  ...SETTINGS,
  deletes: false,
  compacts: true,
  minCleanableDirtyRatio: 0,
  segmentBytes: 64 * MIB
}

/** Runs the effect and collects the errors that it logs. */
export const run = (effect: Effect.Effect<void, unknown, Ambient>, errors: Array<string> = []): Promise<void> => {
  const logger = Logger.make(({ logLevel, message }) => void (logLevel === "Error" && errors.push(String(message))))
  return Effect.runPromise(effect.pipe(withAmbient, Effect.provide(Logger.layer([logger]))))
}

/** The tests trigger the cleaning rounds. */
export const cleanerOf = (world: World) =>
  Effect.map(
    Layer.build(
      LogCleaner.layer({
        compress,
        settings: () => ({
          enabled: false,
          backoffMs: 3_600_000,
          dedupeBufferBytes: MIB,
          ioBytesPerSecondMax: Number.POSITIVE_INFINITY
        })
      }).pipe(
        Layer.provide(
          Layer.mergeAll(Layer.succeed(PartitionStores, world.stores), Layer.succeed(Flusher, world.flusher))
        )
      )
    ),
    (context) => Effect.runSync(Effect.provide(LogCleaner.LogCleaner, context))
  )

export const fingerprint = (offset: number, value: Uint8Array | null): string =>
  `${offset} ${value?.length} ${value === null ? "" : Buffer.from(value.buffer, value.byteOffset, value.length).toString("latin1", 0, 12)}`

/** Returns the last record of each key, and checks that each batch is intact and at the right offset. */
export const recordsOf = (store: PartitionStore, readBytes: number) =>
  Effect.map(readAll(store, 0, store.logEndOffset, readBytes), (bytes) => {
    const found = new Map<string, string>()
    let next = 0
    for (let pos = 0; pos < bytes.length; pos += RecordBatch.sizeInBytes(bytes, pos)) {
      expect(RecordBatch.baseOffset(bytes, pos)).toBe(next)
      expect(RecordBatch.verifyCrc(bytes, pos)).toBe(true)
      next = RecordBatch.endOffset(bytes, pos)
      const batch = bytes.subarray(pos, pos + RecordBatch.sizeInBytes(bytes, pos))
      for (const { key, offset, value } of readAllRecords(batch, 0, decompress, 1 << 25)!) {
        found.set(Buffer.from(key!).toString(), fingerprint(offset, value))
      }
    }
    expect(next).toBe(store.logEndOffset)
    return found
  })
