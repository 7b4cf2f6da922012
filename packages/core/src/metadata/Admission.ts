/**
 * Admission checks that the metadata leader runs before it appends a command. They are needed because the node that
 * received the request built the command from a possibly stale image, and the command may be in transit for as long as
 * its client waits.
 *
 * These checks are not part of `replay`, whose rules must stay the same for stored logs and other releases. As a
 * result, the checks see only applied commands, and can miss a node's removal that is still in flight. So the
 * controller marks a leaving node as gone before unregistering it, and moves any replica that is still placed on that
 * node (`controller/Decommission`).
 */
import { ErrorCode } from "../model/ErrorCode.ts"
import {
  type AlterConfigs,
  type Command,
  ConfigResource,
  type CreatePartitions,
  type CreateTopic,
  type RegisterNode
} from "./Command.ts"
import { desiredMembershipOf, MEMBERSHIP_CONFIG } from "./DesiredMembership.ts"
import { claimOf, reviewDirectory } from "./DirectoryChange.ts"
import type { CommandResult, MetadataImage } from "./MetadataImage.ts"
import { rejected } from "./Outcome.ts"
import { isSurveyCurrent } from "./Upgrade.ts"

export const checkAdmission = (image: MetadataImage, command: Command): CommandResult | undefined => {
  // A retried command gets its original result.
  if (command.commandId != null && image.appliedCommand(command.commandId) !== undefined) return undefined
  if (command._tag === "RegisterNode") return checkDirectory(image, command)
  if (command._tag === "AlterConfigs") return checkRemoval(image, command)
  if (command._tag === "RaiseFormat" && !isSurveyCurrent(image, command))
    return rejected(ErrorCode.STALE_BROKER_EPOCH, "A node has just stopped or started. Try again.").result
  const places = command._tag === "CreateTopic" || command._tag === "CreatePartitions"
  return places ? checkPlacement(image, command) : undefined
}

/**
 * Reviews a changed directory once more, because another node may have changed its directory since the first review. The
 * node learns the reason in response to its next `Knock`.
 */
const checkDirectory = (image: MetadataImage, command: RegisterNode): CommandResult | undefined => {
  if (reviewDirectory(image, command.nodeId, claimOf(command)) === undefined) return undefined
  return rejected(ErrorCode.INVALID_REGISTRATION, `Node ${command.nodeId} may not use this data directory.`).result
}

/**
 * Rejects a delayed decommission request for a node that has already left. The request would undo an `add-node` issued
 * in the meantime.
 */
const checkRemoval = (
  image: MetadataImage,
  { resourceType, resource, changes }: AlterConfigs
): CommandResult | undefined => {
  const isRemoval =
    resourceType === ConfigResource.BROKER &&
    changes.some(({ name, value }) => name === MEMBERSHIP_CONFIG && value === "leaving")
  if (!isRemoval || image.brokers.has(Number(resource))) return undefined
  return rejected(ErrorCode.BROKER_ID_NOT_REGISTERED, `Node ${resource} is not a member of this cluster.`).result
}

/** Rejects new partitions on a node that has left. A partition whose only replica is there would never get a leader. */
const checkPlacement = (image: MetadataImage, command: CreateTopic | CreatePartitions): CommandResult | undefined => {
  const hasLeft = (node: number) => !image.brokers.has(node) || desiredMembershipOf(image, node) === "gone"
  for (const { replicas } of command.partitions) {
    const node = replicas.find(hasLeft)
    if (node === undefined) continue
    const message = `Node ${node} was assigned a replica but has since left the cluster. Nothing was created. Retry the request.`
    return rejected(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message).result
  }
  return undefined
}
