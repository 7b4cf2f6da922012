/** A WAL, partition logs and the batch proposer on a simulated disk, with manually created partitions. Tests only. */

import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Actor } from "@chronik-effect/server/actor/Actor.ts"
import { Passages } from "@chronik-effect/server/observe/Passages.ts"
import { Append } from "@chronik-effect/server/replication/Append.ts"
import * as BatchProposerModule from "@chronik-effect/server/replication/BatchProposer.ts"
import { BatchProposer } from "@chronik-effect/server/replication/BatchProposer.ts"
import type { CommitPath } from "@chronik-effect/server/replication/CommitPath.ts"
import { LocalCommit } from "@chronik-effect/server/replication/LocalCommit.ts"
import { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { PartitionState } from "@chronik-effect/server/replication/PartitionState.ts"
import * as PartitionStoresModule from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { Wal, type WalOptions } from "@chronik-effect/server/storage/wal/Wal.ts"
import * as WalLayer from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { Context, Effect, Layer, Logger, type Scope } from "effect"
import type { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { turns, until } from "../../../../test/support/Until.ts"
import { Disk } from "../../src/io/disk/Disk.ts"
import { type Ambient, withAmbient } from "../Ambient.ts"
import { SETTINGS } from "../storage/log/PartitionStoreWorld.ts"

export interface Node {
  readonly wal: Wal["Service"]
  readonly proposer: BatchProposer["Service"]
  /** Call once per log id. */
  readonly partition: (stream: number, leaderEpoch?: number) => Partition
  /** The two halves of `partition`, for a test that supplies its own commit path. */
  readonly state: (logId: number) => PartitionState
  readonly add: (state: PartitionState, commit?: CommitPath) => Partition
}

export const startNode = (
  disk: SimulatedDisk,
  options: Partial<WalOptions> = {},
  nowMillis: () => number = () => 1_000
): Effect.Effect<Node, unknown, Scope.Scope> =>
  Effect.gen(function* () {
    const layers = PartitionStoresModule.layer({ dataDir: "/data", decompress }).pipe(
      Layer.provideMerge(
        WalLayer.layer({
          directory: "/data/wal",
          durability: "durable",
          chunkBytes: 64 * 1024,
          segmentChunks: 4,
          blockBytesMax: 32 * 1024,
          metadataReserveBytes: 8 * 1024,
          ...options
        })
      ),
      Layer.provideMerge(Layer.mergeAll(BatchProposerModule.layer, Layer.succeed(Disk, disk.service)))
    )
    const built = yield* Layer.build(layers)
    const wal = Context.get(built, Wal)
    const proposer = Context.get(built, BatchProposer)
    const stores = Context.get(built, PartitionStores)
    const spawn = yield* Actor.spawner
    const fork = Effect.runForkWith(yield* Effect.context<never>())
    const state = (logId: number, leaderEpoch = 0) => {
      const topicId = `topic${logId}`.padEnd(22, "A")
      const store = stores.open({ topic: "t", topicId, partition: logId, logId, settings: () => SETTINGS })
      return new PartitionState(
        store,
        { leaderEpoch, replicas: 1, inSyncReplicas: 1, settings: SETTINGS },
        { wal, batches: proposer.batches, passages: new Passages(), nowMillis }
      )
    }
    const add = (state: PartitionState, commit: CommitPath = new LocalCommit(state)) => {
      const partition = new Partition({ internal: false, state, commit, spawn, fork })
      proposer.register(partition.logId, {
        durable: (sequence) => partition.actor.signal({ _tag: "Synced", sequence }),
        failed: () => partition.close(56)
      })
      return partition
    }
    return {
      wal,
      proposer,
      state,
      add,
      partition: (logId: number, leaderEpoch?: number) => add(state(logId, leaderEpoch))
    }
  }).pipe(withAmbient)

/** Runs a test in its own scope, with logging disabled. */
export const run = <A>(effect: Effect.Effect<A, unknown, Ambient | Scope.Scope>): Promise<A> =>
  Effect.runPromise(Effect.scoped(withAmbient(effect)).pipe(Effect.provide(Logger.layer([]))))

/** Append results in the order of notification, as `sender: code@offset`. */
export class Responses {
  readonly told: Array<string> = []
  copied = 0

  send(partition: Partition, sender: string, batch: Uint8Array, acks = -1): void {
    const waiter = {
      copied: () => void this.copied++,
      appended: (append: Append, errorCode: ErrorCode) =>
        void this.told.push(`${sender}: ${errorCode === 0 ? `at ${append.baseOffset}` : `error ${errorCode}`}`)
    }
    partition.append(new Append(waiter, undefined, batch, 0, batch.length, acks))
  }
}

export const batchOf = (records: number, bytes = 40, producer?: { readonly id: number; readonly sequence: number }) =>
  buildBatch(
    Array.from({ length: records }, () => ({ timestamp: 1_000, value: new Uint8Array(bytes).fill(7) })),
    producer === undefined ? {} : { producerId: producer.id, producerEpoch: 0, baseSequence: producer.sequence }
  )

/** Returns the base offsets of all committed batches, as a reader gets them. */
export const readOffsets = (partition: Partition): ReadonlyArray<number> => {
  const offsets: Array<number> = []
  let at = partition.logStartOffset
  while (at < partition.highWatermark) {
    const read = partition.read(at, partition.highWatermark, 1_000_000, true)
    for (const slice of read.slices) {
      for (let pos = 0; pos < slice.length; pos += RecordBatch.sizeInBytes(slice, pos)) {
        offsets.push(RecordBatch.baseOffset(slice, pos))
      }
    }
    for (const lease of read.leases) lease.release()
    at = read.nextOffset
  }
  return offsets
}

export { turns, until }
