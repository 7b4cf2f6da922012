/**
 * Decides whether a node may run on another data directory than the one that it last registered (rule 37). The other
 * directory is either new, or one of the node's former directories that has returned.
 *
 * The controller runs this review before the directory joins the metadata log, and again before it registers. The review
 * is not part of `replay`, so it changes nothing for stored logs or other releases.
 *
 * A registration lists the node's former directories. The controller writes that list.
 */

import type { DirectoryKind, FormerDirectory, NodeDetails } from "../model/Registration.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import { flagText } from "../text/Command.ts"
import type { RegisterNode } from "./Command.ts"
import { desiredMembershipOf } from "./DesiredMembership.ts"
import { isOutdated, startsOf } from "./Incarnation.ts"
import type { BrokerImage, MetadataImage, PartitionImage } from "./MetadataImage.ts"
import { isLost } from "./PartitionReset.ts"
import { isSetConfirmed } from "./ReassignmentState.ts"
import { countedReplicas, isLive, majorityOf } from "./Replicas.ts"

/** What a starting node says about its directory. */
export interface DirectoryClaim {
  readonly directoryId: string
  readonly incarnation: number
  /** The last incarnation that was registered from this directory, according to its own metadata. Null if none was. */
  readonly registeredAs: number | null
  /** The log ids of the partitions of which it holds the last copy, according to its own metadata. */
  readonly lastCopies: ReadonlyArray<number>
  /** The partitions whose loss the operator accepts, as `topic` or `topic:partition`. */
  readonly acceptedLoss: ReadonlyArray<string>
  /** Whether the directory is in memory, and so ends with the process. */
  readonly isEphemeral: boolean
}

export type Objection =
  /** The directory is welcome, but must first raise its start count above `starts`, so that its incarnation is newer. */
  | { readonly _tag: "Behind"; readonly starts: number }
  /** `reason` has complete sentences that say what is at risk and what to do. */
  | { readonly _tag: "Unsafe"; readonly reason: string }

export interface NamedPartition {
  readonly topic: string
  readonly partition: number
  readonly logId: number
}

/** A directory that is forgotten beyond this limit is still taken back while a partition counts its replica. */
const FORMER_MAX = 8
/** A message names more partitions than this by their topics. */
const NAMED_MAX = 10

const partitionsWhere = (
  image: MetadataImage,
  matches: (partition: PartitionImage) => boolean
): ReadonlyArray<NamedPartition> =>
  [...image.topics()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name: topic, partitions }) =>
      partitions.filter(matches).map(({ partition, logId }) => ({ topic, partition, logId }))
    )

const counts = (partition: PartitionImage, { node, directoryId }: ReplicaId): boolean =>
  countedReplicas(partition).some((one) => one.node === node && one.directoryId === directoryId)

/**
 * Returns whether the replicas on other nodes have every committed record between them. They do if those that are not
 * lost overlap every majority. A replica that is only down is not lost.
 */
export const survivesWithout = (
  image: MetadataImage,
  partition: PartitionImage,
  node: number,
  isThere = (replica: ReplicaId): boolean => !isLost(image, replica)
): boolean => {
  const counted = countedReplicas(partition)
  const majority = majorityOf(counted.length)
  const remaining = counted.filter((one) => one.node !== node && isThere(one)).length
  return remaining >= majority || (isSetConfirmed(partition) && remaining > counted.length - majority)
}

/** Returns the partitions of which this directory may hold the last copy of committed records. */
const lastCopiesOn = (image: MetadataImage, replica: ReplicaId): ReadonlyArray<NamedPartition> =>
  partitionsWhere(image, (partition) => counts(partition, replica) && !survivesWithout(image, partition, replica.node))

/** Returns the partitions whose other in-sync replicas may lack records that this directory has acknowledged. */
export const partitionsRelyingOn = (image: MetadataImage, replica: ReplicaId): ReadonlyArray<NamedPartition> =>
  partitionsWhere(
    image,
    (one) => counts(one, replica) && !survivesWithout(image, one, replica.node, ({ node }) => one.isr.includes(node))
  )

/** Returns what a directory knows about itself. `image` is the result of its whole metadata log. */
export const historyOf = (
  image: MetadataImage,
  self: ReplicaId
): Pick<DirectoryClaim, "registeredAs" | "lastCopies"> => {
  const registered = image.brokers.get(self.node)
  const known = registered === undefined ? [] : [registered, ...(registered.formerDirectories ?? [])]
  return {
    registeredAs: known.find(({ directoryId }) => directoryId === self.directoryId)?.incarnation ?? null,
    lastCopies: lastCopiesOn(image, self).map(({ logId }) => logId)
  }
}

/** Returns the partitions that are offline until a former directory of the node returns, or an operator gives it up. */
export const awaitingFormerDirectory = (image: MetadataImage, self: ReplicaId): ReadonlyArray<NamedPartition> =>
  partitionsWhere(image, (partition) => {
    const { node } = self
    const directoryId = partition.directories[partition.replicas.indexOf(node)]
    if (directoryId === undefined || directoryId === self.directoryId) return false
    return counts(partition, { node, directoryId }) && !survivesWithout(image, partition, node)
  })

/** Returns the partitions in the syntax of `--accept-data-loss`. */
export const lossList = (partitions: ReadonlyArray<NamedPartition>): string =>
  partitions.length > NAMED_MAX
    ? [...new Set(partitions.map(({ topic }) => topic))].join()
    : partitions.map(({ topic, partition }) => `${topic}:${partition}`).join()

const SALVAGE = '"chronik-effect salvage" copies its records to a directory that starts as a single node'

/** Partitions that may lose records, and the explanation for the operator. */
type Risk = readonly [ReadonlyArray<NamedPartition>, (names: string) => string]

/** Returns what the node would lose by leaving the directory that it has registered. */
const riskOfLeaving = (image: MetadataImage, registered: BrokerImage, claim: DirectoryClaim): Risk => {
  const { nodeId: node, directoryId, directoryKind } = registered
  // A stored registration may lack the kind of its directory.
  const kind = directoryKind ?? kindOf(claim)
  return [
    kind === "ephemeral" ? [] : lastCopiesOn(image, { node, directoryId }),
    (names) =>
      `Node ${node} last ran on another directory (ID ${directoryId}), which may hold the last copy of ${names}. Check --data-dir and that the volume is mounted, and start the node on that directory. Only if it is lost for good,`
  ]
}

/** Returns what could be lost through the contents of a directory that returns. */
const risksOfReturning = (
  image: MetadataImage,
  self: ReplicaId,
  claim: DirectoryClaim,
  former: FormerDirectory | undefined
): ReadonlyArray<Risk> => {
  const { node } = self
  // The cluster forgets the directories of a node that it removes.
  const lastCopies = new Set((former ?? claim).lastCopies)
  // The node deletes each log that no longer counts, and copies it again.
  const mayLackRecords = (one: PartitionImage): boolean => {
    if (lastCopies.has(one.logId)) return true
    if (!one.replicas.includes(node) && !one.target.includes(node)) return false
    if ((one.uncleanAt ?? 0) > (former?.registeredAt ?? 0)) return true
    // The directory that the node leaves is no copy to rely on. If it has the only replica, that is another risk.
    const { directoryId } = image.brokers.get(node) ?? self
    if (counts(one, { node, directoryId }) && countedReplicas(one).length === 1) return false
    return !survivesWithout(image, one, node, (other) => isLive(image.brokers, other))
  }
  const isOldCopy = former !== undefined && isOutdated(claim.registeredAs!, former.incarnation)
  return [
    [
      isOldCopy ? partitionsWhere(image, (one) => counts(one, self)) : [],
      (names) =>
        `It is an outdated copy of a directory that node ${node} has used, and may lack acknowledged records of ${names}. Start the node on the original. Only if that is lost for good,`
    ],
    [
      partitionsWhere(image, (one) => !counts(one, self) && mayLackRecords(one)),
      (names) =>
        `The node would delete its old records of ${names}, which may be the last copy. If other nodes are down, start them first, on the directories that they last used. Otherwise ${SALVAGE}. After that,`
    ]
  ]
}

/**
 * Returns why the node may not use the claimed directory, or undefined if it may. `replacesVoter` means that the node is in
 * the metadata quorum with another directory, which may not have registered yet.
 */
export const reviewDirectory = (
  image: MetadataImage,
  node: number,
  claim: DirectoryClaim,
  replacesVoter = false
): Objection | undefined => {
  const registered = image.brokers.get(node)
  const { directoryId, incarnation, registeredAs } = claim
  if (registered?.directoryId === directoryId) return undefined
  // A node that has been removed is told so instead.
  if (registered === undefined && desiredMembershipOf(image, node) === "gone") return undefined
  const self = { node, directoryId }
  const former = registered?.formerDirectories?.find((one) => one.directoryId === directoryId)
  const isUnknown = (registered !== undefined || replacesVoter) && registeredAs !== null && former === undefined
  // Two clusters can have the same configured id. The metadata of this one would overwrite the other's, and drop its logs.
  if (isUnknown && partitionsWhere(image, (one) => counts(one, self)).length === 0) {
    const reason = `This cluster has no record of it, and needs nothing from it. It may belong to another cluster with the same ID: to return to that cluster, stop all nodes and start them on its directories. Otherwise keep it, and start this node on the directory that it last used here, or on a new one. To read it, ${SALVAGE}.`
    return { _tag: "Unsafe", reason }
  }
  const risks = [
    ...(registered === undefined ? [] : [riskOfLeaving(image, registered, claim)]),
    ...(registeredAs === null ? [] : risksOfReturning(image, self, claim, former))
  ]
  const accepted = new Set(claim.acceptedLoss)
  const isAccepted = ({ topic, partition }: NamedPartition) =>
    accepted.has(topic) || accepted.has(`${topic}:${partition}`)
  const open = risks.filter(([partitions]) => !partitions.every(isAccepted))
  if (open.length > 0) {
    // The operator is told of one risk at a time. The flag repeats the losses that are already accepted.
    const named = risks.filter((risk) => !open.includes(risk)).flatMap(([partitions]) => partitions)
    const [partitions, explain] = open[0]!
    const flag = flagText({ "--accept-data-loss": lossList([...named, ...partitions]) })
    // The flag names only partitions, so it also accepts any other risk to the same partitions.
    const logIds = new Set(partitions.map(({ logId }) => logId))
    const others = open.slice(1).flatMap(([alsoAtRisk, explainOther]) => {
      const shared = alsoAtRisk.filter(({ logId }) => logIds.has(logId))
      return shared.length === 0 ? [] : [`${explainOther(lossList(shared))} consider another risk.`]
    })
    return {
      _tag: "Unsafe",
      reason: [...others, explain(lossList(partitions)), "start this node with", flag].join(" ")
    }
  }
  if (registered === undefined) return undefined
  const isNewer = incarnation !== registered.incarnation && !isOutdated(incarnation, registered.incarnation)
  return isNewer ? undefined : { _tag: "Behind", starts: startsOf(registered.incarnation) }
}

const kindOf = ({ isEphemeral }: DirectoryClaim): DirectoryKind => (isEphemeral ? "ephemeral" : "durable")

/** Returns the details with which a registration carries its claim to the controller. */
export const claimDetails = (claim: DirectoryClaim): NodeDetails => ({
  directoryKind: kindOf(claim),
  acceptedLoss: claim.acceptedLoss
})

/** Returns the claim of a registration. The directory's contents were reviewed before it joined the metadata log. */
export const claimOf = ({
  directoryId,
  incarnation,
  acceptedLoss = [],
  directoryKind
}: RegisterNode): DirectoryClaim => ({
  directoryId,
  incarnation,
  registeredAs: null,
  lastCopies: [],
  acceptedLoss,
  isEphemeral: directoryKind === "ephemeral"
})

/** Returns the registration as the controller proposes it, with the node's former directories. */
export const withFormerDirectories = (image: MetadataImage, command: RegisterNode): RegisterNode => {
  const registered = image.brokers.get(command.nodeId)
  if (registered === undefined) return { ...command, acceptedLoss: [], formerDirectories: [] }
  const { nodeId: node, directoryId, incarnation, registeredAt, formerDirectories = [] } = registered
  const former = formerDirectories.filter((one) => one.directoryId !== command.directoryId)
  if (directoryId !== command.directoryId) {
    const lastCopies = lastCopiesOn(image, { node, directoryId }).map(({ logId }) => logId)
    former.push({ directoryId, incarnation, registeredAt, lastCopies })
  }
  if (former.length > FORMER_MAX) {
    // A container without its volume has a new directory at each start. Such a series must not push out the real one.
    const spare = former.filter(({ lastCopies }) => lastCopies.length === 0)
    const candidates = spare.length > 2 ? spare : former
    former.splice(former.indexOf(candidates[candidates.length >> 1]!), 1)
  }
  return { ...command, acceptedLoss: [], formerDirectories: former }
}
