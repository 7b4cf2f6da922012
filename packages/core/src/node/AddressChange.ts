/**
 * Decides whether to connect to a node at the address that it announces, in place of the address that is known for it
 * (rule 49).
 *
 * A copy of a data directory has the identity of its original, and a copy from the node's last run also passes for a
 * restart (rule 18). Once it has registered, the original is rejected for good. So an announcement alone is never enough:
 * either the cluster has already accepted the address, or nothing is lost if the announcer is a copy.
 *
 * Invariant: no verdict but `Outdated` takes a node away from an address at which some process responds as that node.
 */
import { type DirectoryClaim, lossList, partitionsRelyingOn } from "../metadata/DirectoryChange.ts"
import { isOutdated, startsOf } from "../metadata/Incarnation.ts"
import type { BrokerImage, MetadataImage } from "../metadata/MetadataImage.ts"
import type { NodeAddress } from "../model/Registration.ts"
import type { PeerAddress } from "../peer/PeerMessage.ts"

export interface Announcement {
  readonly address: PeerAddress
  readonly claim: DirectoryClaim
  /** How the directory's previous run ended. Undefined if the node does not ask to be followed. */
  readonly lastRun: "stopped" | "crashed" | undefined
  /** Whether other voters have made the node their controller, or a `--peer` list names the address. */
  readonly isVouchedFor: boolean
}

export interface AddressView {
  readonly image: MetadataImage
  /** The node's newest registration that this node has stored, even if it is not applied yet. */
  readonly registered: BrokerImage | undefined
  /** Whether the node is a voter or a learner of the metadata log. */
  readonly participates: boolean
  /**
   * `acting controller` means that no third node is the controller, although all other voters have been in contact with this
   * node for `MOVE_MS`. If they could form a majority, they would have.
   */
  readonly role: "controller" | "acting controller" | "member"
  /** For how long the node has announced itself while its known address was vacant. Undefined if that is in use. */
  readonly vacantMs: number | undefined
  /** The address that the node had registered while this node reached it at another one from `--peer`, such as a tunnel. */
  readonly behindRoute: NodeAddress | undefined
}

/** A `reason` is a complete sentence. */
export type AddressVerdict =
  | { readonly _tag: "Follow" }
  /** Time or the controller will decide. */
  | { readonly _tag: "Wait" }
  /** The process runs on an outdated copy, while the node is up at another address. */
  | { readonly _tag: "Outdated"; readonly reason: string }
  /** Only an operator can decide. */
  | { readonly _tag: "Unsafe"; readonly reason: string }

/** Long enough for several attempts to connect to the known address. */
export const MOVE_MS = 3_000
/** Long enough for an original to restart, and for the other replicas to copy what only it had acknowledged. */
export const MOVE_AFTER_CRASH_MS = 30_000
/**
 * By this much a node raises its start count once it has registered a new address. A directory that it has left behind
 * is then outdated (rule 18), even if it is started again and again where some `--peer` list still looks for the node.
 */
export const STARTS_PER_MOVE = 10_000

const FOLLOW: AddressVerdict = { _tag: "Follow" }
const WAIT: AddressVerdict = { _tag: "Wait" }
const MISSED_A_RUN = "Its data directory is an outdated copy, because it has missed a start of the node."
const UNKNOWN_RUN = "This node does not know its last run, which may have been in a copy of this cluster."
const OUTDATED: AddressVerdict = { _tag: "Outdated", reason: MISSED_A_RUN }
const unsafe = (reason: string): AddressVerdict => ({ _tag: "Unsafe", reason })

export const isSameAddress = (a: NodeAddress, b: NodeAddress | undefined): boolean =>
  a.host === b?.host && a.port === b.port

export const reviewAddress = (announcement: Announcement, view: AddressView): AddressVerdict => {
  const { address, claim, lastRun, isVouchedFor } = announcement
  const { image, registered, role, vacantMs } = view
  const isRegisteredAddress = isSameAddress(address, registered?.peerAddress)
  const isSameDirectory = claim.directoryId === registered?.directoryId
  if (isSameDirectory && isOutdated(claim.incarnation, registered.incarnation)) {
    // A connection lets the controller reject the process, and tell it so. But it must not hide a live node.
    return registered.fenced || isRegisteredAddress ? WAIT : OUTDATED
  }
  if (vacantMs === undefined || vacantMs < MOVE_MS) return WAIT
  // The node has not moved. Its route is down, and the operator may rely on that route for encryption.
  if (isSameAddress(address, view.behindRoute)) return WAIT
  if (isVouchedFor || isRegisteredAddress) return FOLLOW
  if (role === "member") return WAIT
  // A node that is no member has no place that it could take.
  if (registered === undefined) return role === "controller" && !view.participates ? FOLLOW : WAIT
  if (!isSameDirectory) return unsafe("It runs on another data directory than before.")
  if (isOutdated(claim.registeredAs ?? 0, registered.incarnation)) return unsafe(MISSED_A_RUN)
  // A higher start count proves nothing, because a copy of the whole cluster also registers its nodes.
  if (claim.registeredAs !== registered.incarnation) return unsafe(UNKNOWN_RUN)
  if (lastRun === undefined) return unsafe("Its --peer list names no other node.")
  // A graceful stop of the registered run left everything that the node has acknowledged, also in a later copy.
  const followsRegisteredRun = startsOf(claim.incarnation) === startsOf(registered.incarnation) + 1
  if (lastRun === "stopped" && followsRegisteredRun) return FOLLOW
  if (vacantMs < MOVE_AFTER_CRASH_MS) return WAIT
  const doubt = "Its data directory may be a copy from before its last writes"
  if (role !== "controller") return unsafe(`${doubt}, and the cluster has no controller without it.`)
  if (!registered.fenced) return WAIT
  const atRisk = partitionsRelyingOn(image, { node: address.node, directoryId: claim.directoryId })
  return atRisk.length === 0
    ? FOLLOW
    : unsafe(`${doubt}, and too few other replicas of ${lossList(atRisk)} are in sync.`)
}
