/** Copies all logs of the catalog to the new directory, and writes the checkpoint that lists their files. */
import type { LogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { firstProducerId } from "@chronik-effect/core/metadata/ProducerIds.ts"
import { withTopic } from "@chronik-effect/core/metadata/ReplayConfigs.ts"
import { hasRecords, tierOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { TRANSACTIONS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { writeWhole } from "../io/disk/Disk.ts"
import { CHECKPOINT_FILE, TOPICS_DIRECTORY } from "../storage/directory/Entries.ts"
import { encodeCheckpoint } from "../storage/manifest/Checkpoint.ts"
import type { Catalog } from "./Catalog.ts"
import type { Identity } from "./Identity.ts"
import { type CopyContext, copyLog } from "./LogCopy.ts"
import type { Loss, SalvagedPartition } from "./Report.ts"

/** A batch may have any producer id, but this cluster has not issued more ids than this. */
const ISSUED_IDS_MAX = 2 ** 40

export interface Copied {
  /** Its leader epochs and its next producer id are beyond those in the copied batches. */
  readonly image: MetadataImage
  readonly partitions: ReadonlyArray<SalvagedPartition>
}

/** The coordinator's log comes first, because its losses decide who ends the open transactions. */
const sortKeyOf = ({ name }: TopicImage): string => (name === TRANSACTIONS_TOPIC ? "" : name)

const affectsCoordinator = ({ kind, topic }: Loss): boolean =>
  topic === undefined ? kind === "unknown" : topic === TRANSACTIONS_TOPIC

/** Says why a cluster member's replica is not the whole partition. */
const replicaProblem = ({ replicas, isr }: PartitionImage, node: number, hasLog: boolean): string | undefined => {
  if (replicas.length === 0 || isr.includes(node) || replicas.every((one) => one === node)) return undefined
  return hasLog || replicas.includes(node)
    ? "any newer records, because this replica was not in sync"
    : "all records, because this directory has no replica of it"
}

export const copyAll = (context: CopyContext, catalog: Catalog, { file, wasMember }: Identity): Copied => {
  const { disk, target } = context
  const { losses, notes } = context.findings
  const logs = new Map<number, LogManifest>()
  const partitions: Array<SalvagedPartition> = []
  let { image } = catalog
  let { nextProducerId } = image
  disk.makeDirectory(disk.join(target, TOPICS_DIRECTORY))
  for (const original of [...image.topics()].sort((a, b) => (sortKeyOf(a) < sortKeyOf(b) ? -1 : 1))) {
    const { name: topic, topicId } = original
    const abortsOpen = wasMember || image.topic(TRANSACTIONS_TOPIC) === undefined || losses.some(affectsCoordinator)
    const copied = original.partitions.map((one) => {
      const { partition, logId, leaderEpoch } = one
      const log = catalog.logOf(topicId, partition)
      const problem = replicaProblem(one, file.nodeId, log !== undefined)
      if (problem) losses.push({ kind: "replica", topic, partition, message: `${topic}-${partition}: ${problem}.` })
      const tier = tierOf(image, topicId, partition)
      if (hasRecords(tier))
        notes.push(
          `${topic}-${partition}: the records below offset ${tier!.endOffset} stay in tiered storage. Use the same --archive.`
        )
      const copy = log && copyLog(context, log, abortsOpen, tier)
      const { startOffset = tier?.endOffset ?? 0, endOffset = startOffset } = copy?.manifest.state ?? {}
      partitions.push({ topic, partition, startOffset, endOffset, records: copy?.records ?? 0 })
      if (copy === undefined) return one
      logs.set(logId, copy.manifest)
      const issued = copy.highestProducerId + 1 - firstProducerId(file.clusterId)
      if (issued <= ISSUED_IDS_MAX) nextProducerId = Math.max(nextProducerId, issued)
      return { ...one, leaderEpoch: Math.max(leaderEpoch, copy.manifest.epochs.latestEpoch) }
    })
    image = image.with(withTopic(image, { ...original, partitions: copied }))
  }
  disk.syncDirectory(disk.join(target, TOPICS_DIRECTORY))
  const checkpoint = encodeCheckpoint({ address: 0, wasSynced: true, manifest: new Manifest(logs) }, disk)
  writeWhole(disk, target, CHECKPOINT_FILE, checkpoint)
  return { image: image.with({ nextProducerId }), partitions }
}
