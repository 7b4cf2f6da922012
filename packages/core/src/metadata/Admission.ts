/**
 * What the leader of the metadata log does not let into it. A command is decided by the node that was asked, on an image that may be old,
 * and may be on its way for as long as its client waits.
 *
 * Not a rule of `replay`, which stored logs and other releases must agree on. So it judges by what is applied, not by what is under way:
 * the controller says that a node is gone before it forgets it, and moves what slips through (`controller/Evacuation`).
 */
import { ErrorCode } from "../model/ErrorCode.ts"
import { type AlterConfigs, type Command, ConfigResource, type CreatePartitions, type CreateTopic } from "./Command.ts"
import type { CommandResult, MetadataImage } from "./MetadataImage.ts"
import { rejected } from "./Outcome.ts"
import { STANDING_CONFIG, standingOf } from "./Standing.ts"

export const refusedAdmission = (image: MetadataImage, command: Command): CommandResult | undefined => {
  if (command._tag !== "CreateTopic" && command._tag !== "CreatePartitions" && command._tag !== "AlterConfigs")
    return undefined
  // One that comes again is answered as it was the first time.
  if (command.commandId != null && image.appliedCommand(command.commandId) !== undefined) return undefined
  return command._tag === "AlterConfigs" ? refusedRemoval(image, command) : refusedPlacement(image, command)
}

/** A delayed order to leave for a node that has left already: it would undo an `add-node` that came in between. */
const refusedRemoval = (
  image: MetadataImage,
  { resourceType, resource, changes }: AlterConfigs
): CommandResult | undefined => {
  const isRemoval =
    resourceType === ConfigResource.BROKER &&
    changes.some(({ name, value }) => name === STANDING_CONFIG && value === "leaving")
  if (!isRemoval || image.brokers.has(Number(resource))) return undefined
  return rejected(ErrorCode.BROKER_ID_NOT_REGISTERED, `There is no node ${resource} in this cluster.`).result
}

/** New partitions on a node that has left: one with no other replica would never have a leader. */
const refusedPlacement = (image: MetadataImage, command: CreateTopic | CreatePartitions): CommandResult | undefined => {
  const hasLeft = (node: number) => !image.brokers.has(node) || standingOf(image, node) === "gone"
  for (const { replicas } of command.partitions) {
    const node = replicas.find(hasLeft)
    if (node === undefined) continue
    const message = `Node ${node} was to get a replica, and has left the cluster meanwhile. Nothing was made: ask again.`
    return rejected(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message).result
  }
  return undefined
}
