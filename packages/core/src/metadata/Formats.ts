/**
 * The data formats that this release writes, and what each of them allows. It reads all older ones too.
 *
 * A release does not write its newest format, but the cluster's: `MetadataImage.format`. That number rises only when an
 * upgrade ends (`Upgrade.ts`), so until then the previous release can read everything. To store anything new, append a
 * row to `FORMATS`, and write it only if the cluster has reached that row.
 */
import { assert } from "../base/Assert.ts"
import type { Command, RaiseFormat, RegisterNode } from "./Command.ts"
import { writtenVersion } from "./CommandCodec.ts"
import { FORMAT_BASE, type MetadataImage } from "./MetadataImage.ts"
import { firstFormatOf } from "./Variables.ts"

export interface Format {
  /** The number in `node.json`. */
  readonly format: number
  /** The metadata commands that this format adds or extends, with the highest version that it allows. */
  readonly commands: { readonly [Tag in Exclude<Command, RaiseFormat>["_tag"]]?: number }
}

/** Consecutive formats, from `FORMAT_BASE`. */
export type Formats = ReadonlyArray<Format>

export const FORMATS: Formats = [
  {
    format: FORMAT_BASE,
    commands: {
      RegisterNode: 2,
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
  // Adds the variable `protection`, and the total of unread records in a committed offset.
  { format: 21, commands: {} }
]

export const newestOf = (formats: Formats): Format => formats.at(-1)!

/** Returns the format that a node writes. A log below `FORMAT_BASE` is raised before any node serves. */
export const formatInUse = (image: MetadataImage): number => Math.max(image.format, FORMAT_BASE)

/**
 * Returns the command that the leader must append before `next`, if one is due. A node serves only after it has applied
 * its own registration, so it then knows that no release before `FORMAT_BASE` can follow the log.
 */
export const conversionBefore = (image: MetadataImage, next: Command): RaiseFormat | undefined =>
  next._tag === "RegisterNode" && image.format < FORMAT_BASE
    ? { _tag: "RaiseFormat", format: FORMAT_BASE, surveyedAt: image.offset }
    : undefined

/** Returns why the cluster's format does not allow a command yet, or undefined if it does. */
export const commandProblem = (formats: Formats, image: MetadataImage, command: Command): string | undefined => {
  if (command._tag === "RaiseFormat") return undefined
  const version = writtenVersion(command)
  const first = formats.find(({ commands }) => (commands[command._tag] ?? 0) >= version)
  assert(first !== undefined, "a new metadata command, or a new version of one, needs a new row in FORMATS")
  const needed = Math.max(first.format, command._tag === "CompareAndSet" ? firstFormatOf(command.name) : 0)
  if (needed <= formatInUse(image)) return undefined
  return (
    `This change needs data format ${needed}, but the cluster uses format ${formatInUse(image)} until its upgrade ` +
    'ends. "cluster status" shows what the upgrade is waiting for.'
  )
}

/** Returns why a node's release may not register, or undefined if it may. It could not serve the partitions that it got. */
export const releaseProblem = (image: MetadataImage, { nodeId, newestFormat }: RegisterNode): string | undefined =>
  (newestFormat ?? 0) >= formatInUse(image)
    ? undefined
    : `Node ${nodeId} cannot join, because its release does not support the cluster's data format ${formatInUse(image)}. ` +
      "Start it with the same release as the other nodes."
