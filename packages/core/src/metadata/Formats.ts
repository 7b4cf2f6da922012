/**
 * The data formats that this release supports, and what each of them allows a node to write.
 *
 * A release does not write its newest format, but the cluster's: `MetadataImage.format`. That number rises only when an
 * upgrade ends (`Upgrade.ts`), so until then the previous release can read everything. To store anything new, append a
 * row to `FORMATS`, and write it only if the cluster has reached that row. A row never changes after its release.
 */
import { assert } from "../base/Assert.ts"
import type { Command, RaiseFormat, RegisterNode } from "./Command.ts"
import { writtenVersion } from "./CommandCodec.ts"
import { FORMAT_BASE, type MetadataImage } from "./MetadataImage.ts"
import { firstFormatOf } from "./Variables.ts"

export interface Format {
  /** The number in `node.json`. */
  readonly format: number
  /** The format of the documents that a cluster with this format writes to its archive. */
  readonly archive: number
  /** The metadata commands that this format adds or extends, with the highest version that it allows. */
  readonly commands: { readonly [Tag in Exclude<Command, RaiseFormat>["_tag"]]?: number }
}

/** Consecutive formats, from `FORMAT_BASE`. */
export type Formats = ReadonlyArray<Format>

export const FORMATS: Formats = [
  {
    format: FORMAT_BASE,
    archive: 2,
    commands: {
      RegisterNode: 1,
      FenceNode: 1,
      UnregisterNode: 1,
      CreateTopic: 1,
      DeleteTopic: 1,
      CreatePartitions: 1,
      PartitionOps: 3,
      AlterConfigs: 2,
      AllocateProducerIds: 1,
      SetFeature: 1,
      AlterClientQuotas: 1,
      CreateAcls: 1,
      DeleteAcls: 1,
      AlterScramCredentials: 1,
      PutDelegationToken: 1,
      RemoveDelegationTokens: 1,
      ResetPartition: 1,
      CompareAndSet: 1,
      AdvanceTiers: 1
    }
  },
  // The metadata records the cluster's format: the command `RaiseFormat`, and version 6 of the snapshot.
  { format: 15, archive: 2, commands: {} },
  // The archive has pages, and its timelines share packs.
  { format: 16, archive: 3, commands: {} },
  // A node stores the jumps of its clock.
  { format: 17, archive: 3, commands: {} },
  // A registration has a field for each of the node's details, also in version 7 of the snapshot.
  { format: 18, archive: 3, commands: { RegisterNode: 2 } },
  // The topic config `retention.unfinished`, and whether a node was running during a jump of its clock.
  // The archive records what a timeline continues, and which topics were deleted.
  { format: 19, archive: 4, commands: {} },
  // The group config `max.record.wait.ms`.
  { format: 20, archive: 4, commands: {} }
]

export const newestOf = (formats: Formats): Format => formats.at(-1)!

/** Returns the format that the cluster uses. */
export const formatInUse = (formats: Formats, image: MetadataImage): Format => {
  const row = formats[image.format - FORMAT_BASE]
  assert(row?.format === image.format, "a node must not apply metadata of a format that it does not support")
  return row
}

/** Returns why the cluster's format does not allow a command yet, or undefined if it does. */
export const commandProblem = (formats: Formats, image: MetadataImage, command: Command): string | undefined => {
  if (command._tag === "RaiseFormat") return undefined
  const version = writtenVersion(command, image.format)
  const first = formats.find(({ commands }) => (commands[command._tag] ?? 0) >= version)
  assert(first !== undefined, "a new metadata command, or a new version of one, needs a new row in FORMATS")
  const needed = Math.max(first.format, command._tag === "CompareAndSet" ? firstFormatOf(command.name) : 0)
  if (needed <= image.format) return undefined
  return (
    `This change needs data format ${needed}, but the cluster uses format ${image.format} until its upgrade ` +
    'ends. "cluster status" shows what the upgrade is waiting for.'
  )
}

/** Returns why a node's release may not register, or undefined if it may. It could not serve the partitions that it got. */
export const releaseProblem = (image: MetadataImage, { nodeId, newestFormat }: RegisterNode): string | undefined =>
  (newestFormat ?? FORMAT_BASE) >= image.format
    ? undefined
    : `Node ${nodeId} cannot join, because its release does not support the cluster's data format ${image.format}. ` +
      "Start it with the same release as the other nodes."
