/** Opens, appends to and reads a partition's log, as a replica does. */
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import type { KnownPartition } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { StorageError } from "@chronik-effect/server/storage/segment/StorageError.ts"
import { Effect } from "effect"
import { topicIdOf } from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { DATA, type Layers } from "./StorageProcess.ts"

export const TOPICS = `${DATA}/topics`

export const partitionOf = (logId: number, isAssigned = true): KnownPartition => {
  return { topic: "t", topicId: topicIdOf(logId), partition: logId, logId, isAssigned }
}

export const openLog = ({ stores }: Layers, logId: number, settings: TopicSettings): PartitionStore =>
  stores.open({ ...partitionOf(logId), settings: () => settings })

/** Returns the prefix of the paths of all directories that a log has ever had. */
export const directoryPrefixOf = (logId: number): string => `${TOPICS}/t-${logId}.`

export interface Contents {
  readonly bytes: Uint8Array
  /** The offsets at which a read has failed. */
  readonly errors: ReadonlyMap<number, StorageError>
}

/** Reads all that can be read, like a consumer that seeks past an error, to the offset that `after` returns. */
export const readLog = Effect.fnUntraced(function* (
  store: PartitionStore,
  verifiesAll = false,
  after = (offset: number): number => offset + 1
) {
  const parts: Array<Uint8Array> = []
  const errors = new Map<number, StorageError>()
  const end = store.logEndOffset
  let bytesMax = 100_000
  for (let offset = store.logStartOffset; offset < end;) {
    const result = yield* Effect.result(readOnce(store, offset, end, bytesMax, verifiesAll))
    if (result._tag === "Failure") {
      // A longer read may have failed at a later batch.
      if (bytesMax === 1) {
        errors.set(offset, result.failure)
        offset = after(offset)
      }
      bytesMax = 1
      continue
    }
    const { slices, leases, nextOffset } = result.success
    if (nextOffset <= offset) throw new Error(`a read at ${offset} returns nothing`)
    parts.push(concatBytes([...slices, new Uint8Array(0)]))
    for (const lease of leases) lease.release()
    offset = nextOffset
  }
  return { bytes: parts.length === 1 ? parts[0]! : concatBytes(parts), errors } satisfies Contents
})

const readOnce = (store: PartitionStore, offset: number, end: number, bytesMax: number, verifiesAll: boolean) =>
  Effect.suspend(() => {
    try {
      const read = store.read(offset, end, bytesMax, true, verifiesAll)
      return read.cold === undefined ? Effect.succeed(read) : store.readCold(read.cold)
    } catch (error) {
      if (error instanceof StorageError) return Effect.fail(error)
      throw error
    }
  })
