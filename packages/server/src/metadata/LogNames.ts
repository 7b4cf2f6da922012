/** Finds the partition of every log id in the metadata on disk, for the import of an older data directory. */
import { decodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { emptyImage, type TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { decodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { EntryKind } from "@chronik-effect/core/raft/Entry.ts"
import { Effect } from "effect"
import { Disk } from "../io/disk/Disk.ts"
import type { LogNames, PartitionName } from "../storage/segment/Names.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { type MetadataUnreadable, recoverLog } from "./RaftRecovery.ts"
import * as SnapshotFile from "./SnapshotFile.ts"

/**
 * Reads the snapshot and all entries, because a cluster node has logs for entries that it has not yet applied again.
 * Deleted topics are included, because their deletion may not be committed.
 */
export const readLogNames: (dataDirectory: string) => Effect.Effect<LogNames, MetadataUnreadable, Disk | Wal> =
  Effect.fnUntraced(function* (dataDirectory: string) {
    const disk = yield* Disk
    const files = SnapshotFile.make(disk, disk.join(dataDirectory, "metadata"))
    // The members and the vote do not matter here.
    const { recovered } = yield* recoverLog(yield* Wal, files, {
      bootstrap: { voters: [], learners: [] },
      isAlone: true
    })
    const partitions = new Map<number, PartitionName>()
    const add = ({ name, topicId, partitions: all }: TopicImage): void => {
      for (const { logId, partition } of all) partitions.set(logId, { topic: name, topicId, partition })
    }
    let image = recovered.snapshot === undefined ? emptyImage("") : decodeSnapshot(recovered.snapshot.payload)
    for (const topic of image.topics()) add(topic)
    for (const { kind, payload, index } of recovered.entries) {
      if (kind !== EntryKind.Command) continue
      const { image: next, delta } = replay(image, decodeCommand(payload), index)
      for (const topic of [...delta.topicsCreated, ...delta.partitionsAdded.map(({ topic }) => topic)]) add(topic)
      image = next
    }
    return { partitions, nextLogId: image.nextLogId }
  })
