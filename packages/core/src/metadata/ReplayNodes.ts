/**
 * Replay of node registrations and fences. The same command also updates the affected partitions: a fenced node leaves
 * the in-sync sets, and a learner (a replica that is still being added) moves to its node's new disk. Elections follow
 * later, in a `PartitionOps` command from the controller.
 */
import { ErrorCode } from "../model/ErrorCode.ts"
import type { FenceNode, RegisterNode } from "./Command.ts"
import { isSameStart } from "./Incarnation.ts"
import { EMPTY_DELTA } from "./MetadataDelta.ts"
import type { MetadataImage } from "./MetadataImage.ts"
import { APPLIED, type Outcome, rejected } from "./Outcome.ts"
import { applyNewDirectory, replicasOn, withoutInSync } from "./ReplayPartitions.ts"

/**
 * Registers a node, which also unfences it. After a restart, the controller holds new elections for the partitions that
 * the node led (rule 19).
 */
export const registerNode = (image: MetadataImage, command: RegisterNode, endOffset: number): Outcome => {
  const { _tag, commandId, ...registration } = command
  const { nodeId, incarnation, directoryId } = registration
  const registered = image.brokers.get(nodeId)
  const isOlder = registered !== undefined && registered.incarnation > incarnation
  if (
    isOlder ||
    (registered !== undefined &&
      registered.incarnation !== incarnation &&
      isSameStart(registered.incarnation, incarnation))
  ) {
    // Reject an older incarnation (process run), or a restored copy of the disk (rules 18 and 20).
    return rejected(
      ErrorCode.DUPLICATE_BROKER_REGISTRATION,
      `Node ${nodeId} has registered with incarnation ${registered.incarnation}, and ${incarnation} is not newer: ` +
        "another process runs under this id, or an old copy of its disk was restored."
    )
  }
  const isRepeated = registered !== undefined && registered.incarnation === incarnation
  if (isRepeated && registered.directoryId !== directoryId) {
    // Rule 20: an incarnation is one start of one directory, so these are two different processes.
    return rejected(
      ErrorCode.DUPLICATE_BROKER_REGISTRATION,
      `Node ${nodeId} has registered incarnation ${incarnation} from another data directory: two processes run under this id.`
    )
  }
  // A repeated registration comes from the same process, so its elections since the first registration stay valid.
  const registeredAt = isRepeated ? registered.registeredAt : endOffset
  const brokers = new Map(image.brokers)
  brokers.set(nodeId, { ...registration, fenced: false, registeredAt })
  const partitionChanges =
    registered?.directoryId === directoryId
      ? { fields: {}, partitionsChanged: [] }
      : applyNewDirectory(image, nodeId, directoryId)
  return {
    fields: { ...partitionChanges.fields, brokers },
    delta: { ...EMPTY_DELTA, brokersChanged: true, partitionsChanged: partitionChanges.partitionsChanged },
    result: APPLIED
  }
}

export const fenceNode = (image: MetadataImage, command: FenceNode): Outcome => {
  const registered = image.brokers.get(command.nodeId)
  if (registered === undefined || registered.incarnation !== command.incarnation) {
    return rejected(
      ErrorCode.STALE_BROKER_EPOCH,
      `Node ${command.nodeId} is not registered with incarnation ${command.incarnation}.`
    )
  }
  if (registered.fenced === command.fenced) return { fields: {}, delta: EMPTY_DELTA, result: APPLIED }
  const brokers = new Map(image.brokers)
  brokers.set(command.nodeId, { ...registered, fenced: command.fenced })
  const partitionChanges = command.fenced ? withoutInSync(image, command.nodeId) : { fields: {}, partitionsChanged: [] }
  return {
    fields: { ...partitionChanges.fields, brokers },
    delta: { ...EMPTY_DELTA, brokersChanged: true, partitionsChanged: partitionChanges.partitionsChanged },
    result: APPLIED
  }
}

/**
 * Unregisters a node, which must have no replicas. Unregistering drops the node's incarnation number, which is what
 * keeps a restored old disk out (rule 18). If the node still had replicas, an old copy of its disk could rejoin and
 * pass for a valid replica.
 */
export const unregisterNode = (image: MetadataImage, nodeId: number): Outcome => {
  if (!image.brokers.has(nodeId)) {
    return rejected(ErrorCode.BROKER_ID_NOT_REGISTERED, `Node ${nodeId} is not registered.`)
  }
  const replicaCount = replicasOn(image, nodeId)
  if (replicaCount > 0) {
    return rejected(
      ErrorCode.INVALID_REQUEST,
      `Node ${nodeId} still holds ${replicaCount} replica(s): move them away first.`
    )
  }
  const brokers = new Map(image.brokers)
  brokers.delete(nodeId)
  return { fields: { brokers }, delta: { ...EMPTY_DELTA, brokersChanged: true }, result: APPLIED }
}
