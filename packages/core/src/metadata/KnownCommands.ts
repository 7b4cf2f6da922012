/**
 * Tracks which metadata commands the releases before format 14 support. A node stops if it meets a command that is newer
 * than its release, so these commands are proposed only once all nodes have registered with a release that supports them.
 *
 * A node advertises its command level, a number that says which commands it supports, in its registration.
 */

import type { SecurityCommand } from "./Command.ts"
import type { MetadataImage } from "./MetadataImage.ts"

/**
 * A command, or a new field of a command. `JointQuorum` stands for `PartitionOp.pending`, and `ShareGroups` for the
 * configs, records and peer messages of share groups.
 */
type GatedCommand =
  | SecurityCommand["_tag"]
  | "JointQuorum"
  | "ResetPartition"
  | "ShareGroups"
  | "CompareAndSet"
  | "Imports"
  | "AdvanceTiers"
  | "Mirrors"

/**
 * The level that each command requires. The first release advertises none. This list is closed, because a level ignores
 * a held upgrade. New commands belong in `Formats.ts`.
 */
const LEVEL_OF: Readonly<Record<GatedCommand, number>> = {
  CreateAcls: 1,
  DeleteAcls: 1,
  AlterScramCredentials: 1,
  PutDelegationToken: 1,
  RemoveDelegationTokens: 1,
  JointQuorum: 2,
  ResetPartition: 2,
  ShareGroups: 3,
  CompareAndSet: 4,
  Imports: 4,
  AdvanceTiers: 5,
  Mirrors: 6
}

export const COMMAND_LEVEL: number = Math.max(...Object.values(LEVEL_OF))

/** Returns the sorted ids of the nodes that do not support the command, and would stop if it were proposed. */
export const nodesWithoutSupport = (
  image: MetadataImage,
  { _tag }: { readonly _tag: GatedCommand }
): ReadonlyArray<number> =>
  [...image.brokers.values()]
    .filter(({ commandLevel = 0 }) => commandLevel < LEVEL_OF[_tag])
    .map(({ nodeId }) => nodeId)
    .sort((a, b) => a - b)
