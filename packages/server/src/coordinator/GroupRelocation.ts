/**
 * The data directory migration that moves groups to the partitions that Kafka's mapping assigns them to.
 *
 * Format 2 of the data directory stored half of all groups in a different `__consumer_offsets` partition. The first
 * step copies these groups. The directory then moves to format 3, in which the copies are the ones in use, and the
 * second step deletes the originals. `core/group/Relocation` explains what is copied and why a crash at any point is
 * safe. The state of all moved groups is held in memory during the migration, as it will be in the coordinators
 * afterwards.
 *
 * Only a standalone node wrote format 2, so this node has the only replica of each partition. If it starts in a cluster,
 * a partition's high watermark is unknown until the node has committed an epoch there. An earlier read would miss groups.
 */
import {
  coordinatorPartition,
  coordinatorPartitionOfFormat2
} from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { type RelocatedRecord, Relocation } from "@chronik-effect/core/group/Relocation.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, Schedule } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import { BATCH_OVERHEAD_BYTES, bytesOf, type CoordinatorLog, partitionLog } from "./CoordinatorLog.ts"

type Changes = ReadonlyMap<number, ReadonlyArray<RelocatedRecord>>

const LEADERSHIP_SECONDS = 60

/** Waits until the partition has committed all its records, and accepts more. No event announces the node's first session. */
const awaitWritable = (partition: Partition): Effect.Effect<unknown, { readonly message: string }> =>
  Effect.sync(() => partition.leads && partition.isEpochCommitted && !partition.isIsolated).pipe(
    Effect.repeat({ until: (isWritable) => isWritable, schedule: Schedule.spaced("10 millis") }),
    Effect.timeoutOrElse({
      duration: LEADERSHIP_SECONDS * 1_000,
      orElse: () =>
        Effect.fail({
          message: `the cluster has not let this node lead ${partition.topic}-${partition.partition} within ${LEADERSHIP_SECONDS} s`
        })
    })
  )

export const relocate = (changesOf: (relocation: Relocation) => Changes) =>
  Effect.gen(function* () {
    const metadata = yield* MetadataStore
    const partitions = yield* Partitions
    const topic = metadata.image().topic(OFFSETS_TOPIC)
    if (topic === undefined) return
    const logs = new Map<number, CoordinatorLog>()
    const relocation = new Relocation(topic.partitions.length, coordinatorPartitionOfFormat2, coordinatorPartition)
    for (const { partition: number } of topic.partitions) {
      const partition = partitions.find(OFFSETS_TOPIC, number)
      if (partition === undefined) continue
      yield* awaitWritable(partition)
      const log = partitionLog(partition)
      logs.set(number, log)
      yield* log.replay((record) => {
        const key = record.key()
        if (key !== null) relocation.read(number, key, record.value(), record.timestamp)
      })
    }
    yield* Effect.forEach(changesOf(relocation), ([number, records]) => appendAll(logs.get(number)!, records), {
      concurrency: "unbounded",
      discard: true
    })
  })

const appendAll = Effect.fnUntraced(function* (log: CoordinatorLog, records: ReadonlyArray<RelocatedRecord>) {
  const builder = new BatchBuilder()
  const capacity = log.batchBytesMax() - BATCH_OVERHEAD_BYTES
  for (let from = 0; from < records.length;) {
    builder.reset()
    let bytes = 0
    let end = from
    while (end < records.length && (end === from || bytes + bytesOf(records[end]!) <= capacity)) {
      bytes += bytesOf(records[end]!)
      builder.append(records[end++]!)
    }
    yield* log.append(builder.finish())
    from = end
  }
})
