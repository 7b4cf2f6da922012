/**
 * Peer discovery: tracks the addresses of the other nodes, and introduces a new node to the cluster.
 *
 * A node starts with the addresses of some peers, and learns the rest from the metadata, where each node registers its
 * own address. A node that is not in the metadata quorum yet, knows no leader or has changed its directory introduces itself by sending `Knock`
 * to every peer that it knows. This module calls such a node a caller. The receiver responds with all addresses and
 * forwards the message to the controller, so that the caller and the controller can reach each other. `VoterPlan`
 * decides whether the caller is added. A caller that was removed from the cluster is notified, and exits.
 *
 * The controller also reviews a caller's data directory (`metadata/DirectoryChange`). A changed directory joins the
 * metadata quorum only if there is no objection, so a rejected directory replaces no voter and receives no metadata.
 *
 * An address that this node was started with takes precedence over addresses learned from others. A `Knock` also
 * announces its caller's address, which replaces any other if `AddressChange` allows that.
 */

import { desiredMembershipOf } from "../metadata/DesiredMembership.ts"
import { type DirectoryClaim, type Objection, reviewDirectory } from "../metadata/DirectoryChange.ts"
import type { BrokerImage, MetadataImage } from "../metadata/MetadataImage.ts"
import type { NodeAddress } from "../model/Registration.ts"
import type { ControllerMessage, PeerAddress } from "../peer/PeerMessage.ts"
import { type AddressView, type Announcement, isSameAddress, MOVE_MS, reviewAddress } from "./AddressChange.ts"
import type { NodeHost } from "./NodeHost.ts"

export type DiscoveryMessage = Extract<ControllerMessage, { readonly _tag: "Knock" | "Acquainted" }>

type Knock = Extract<DiscoveryMessage, { readonly _tag: "Knock" }>

/** What this node's connections show about its peers. */
export interface PeerContacts {
  /** Returns the incarnation of the process that this node is connected to. */
  readonly reached: (node: number) => number | undefined
  /** Whether that process has not connected to this node. */
  readonly isOneWay: (node: number) => boolean
  /** Whether no process of the node is at the address that this node uses. */
  readonly isVacant: (node: number) => boolean
  /** Whether the process has run at the same time as the one at the node's address. */
  readonly isDuplicate: (node: number, incarnation: number) => boolean
}

export interface DiscoveryPorts {
  readonly image: () => MetadataImage
  /** Returns the node's newest registration, even if this node has only stored it, and not applied it yet. */
  readonly registration: (node: number) => BrokerImage | undefined
  readonly voters: () => ReadonlyArray<number>
  readonly contacts: PeerContacts
  readonly lastRun: NonNullable<Knock["lastRun"]>
  /** Called when this node follows a peer to a new address, and once per reason for which it does not. */
  readonly onNewAddress: (address: PeerAddress, objection: string | undefined) => void
  /** Returns whether this node is the controller and has applied everything that earlier controllers committed. */
  readonly isController: () => boolean
  readonly leader: () => { readonly node: number } | undefined
  /**
   * Returns whether the node is a voter or a learner (non-voting member) of the metadata log, as far as this node
   * knows. With `directoryId`, only that directory counts.
   */
  readonly participates: (node: number, directoryId?: string) => boolean
  /** Connects to exactly these peers. */
  readonly connectTo: (peers: ReadonlyArray<PeerAddress>) => void
  /**
   * Called when the controller rejects this node, either permanently (`gone`) or until an operator adds it (`unknown`).
   */
  readonly onRejected: (verdict: "gone" | "unknown") => void
  /** Called on the controller when it rejects a node that no operator has added. Called once per series of attempts. */
  readonly onUnknownNode: (node: number) => void
  /** What this node says about its own directory. */
  readonly claim: DirectoryClaim
  /** Called when the controller objects to this node's directory. */
  readonly onObjection: (objection: Objection) => void
  /** Called on the controller when a node's directory would put records at risk. Called once per series of attempts. */
  readonly onUnsafeDirectory: (node: number, reason: string) => void
}

interface Caller {
  readonly address: PeerAddress
  untilMs: number
  isUnknown: boolean
  isUnsafe: boolean
  readonly claim: DirectoryClaim
  /** Since when the caller's known address has been vacant, counted from its first `Knock`. */
  vacantSinceMs?: number | undefined
  /** Since when no third node has been the controller, although all voters were in contact. */
  unledSinceMs?: number | undefined
  /** The last two verdicts on the caller's address. Two processes may call in turn. */
  reports: ReadonlyArray<string>
}

/** Replaces all other addresses of a node. It lasts for good once the node was reached there. */
interface Move {
  /** Undefined while an outdated copy is at the address that this node would use. */
  readonly address: PeerAddress | undefined
  untilMs: number
}

/** The interval between `Knock` messages. */
const INTRODUCTION_MS = 250
/** A caller that sends no `Knock` for this long is forgotten. */
const CALLER_EXPIRY_MS = 5_000
/** The maximum number of tracked peers that are not in the metadata. */
const UNKNOWN_PEERS_MAX = 64

export class PeerDiscovery {
  /** Whether this node has started at another peer address than the one in its last registration. */
  readonly hasMoved: boolean
  readonly #host: NodeHost
  readonly #configured: ReadonlyArray<PeerAddress>
  readonly #ports: DiscoveryPorts
  readonly #callers = new Map<number, Caller>()
  readonly #moves = new Map<number, Move>()
  /** See `AddressView.behindRoute`. */
  readonly #behindRoutes = new Map<number, NodeAddress>()
  /** Addresses learned from other nodes, used until this node has joined. */
  #learned: ReadonlyArray<PeerAddress> = []
  /** The peers as of the last refresh. */
  #previousPeers: ReadonlyArray<PeerAddress> = []
  #connectedKey = ""
  #dueMs = 0

  /** `configured` includes this node's own address. */
  constructor(host: NodeHost, configured: ReadonlyArray<PeerAddress>, ports: DiscoveryPorts) {
    this.#host = host
    this.#configured = configured
    this.#ports = ports
    this.#dueMs = host.nowMs()
    const former = ports.registration(host.node)?.peerAddress
    this.hasMoved = former !== undefined && this.own !== undefined && !isSameAddress(former, this.own)
  }

  get own(): PeerAddress | undefined {
    return this.#configured.find(({ node }) => node === this.#host.node)
  }

  isConfigured(node: number): boolean {
    return this.#configured.some((peer) => peer.node === node)
  }

  /** Returns all other nodes with a known address, sorted by id. */
  others(): ReadonlyArray<PeerAddress> {
    const found = new Map<number, PeerAddress>()
    for (const address of this.#learned) found.set(address.node, address)
    for (const [node, { address }] of this.#callers) {
      const stored = this.#ports.registration(node)?.peerAddress
      found.set(node, stored === undefined ? address : { node, ...stored })
    }
    for (const { nodeId: node, peerAddress } of this.#ports.image().brokers.values()) {
      if (peerAddress !== undefined) found.set(node, { node, ...peerAddress })
    }
    const image = this.#ports.image()
    for (const address of this.#configured) {
      const { node } = address
      // Do not connect to a node that has left, except to respond if it makes contact again.
      const hasLeft =
        desiredMembershipOf(image, node) === "gone" && !image.brokers.has(node) && !this.#callers.has(node)
      if (hasLeft && !this.#ports.participates(node)) found.delete(node)
      else found.set(node, address)
    }
    // Stay connected to an unregistered node until it has also left the metadata quorum, because it may still be the
    // leader.
    for (const address of this.#previousPeers) {
      if (this.#ports.participates(address.node)) found.getOrInsert(address.node, address)
    }
    for (const [node, { address }] of this.#moves) {
      if (address === undefined) found.delete(node)
      else if (found.has(node)) found.set(node, address)
    }
    found.delete(this.#host.node)
    return [...found.values()].sort((a, b) => a.node - b.node)
  }

  /** Refreshes the connections after the brokers in the metadata may have changed. */
  refresh(): void {
    const peers = this.others()
    this.#previousPeers = peers
    const peersKey = peers.map(({ node, host, port }) => `${node}@${host}:${port}`).join()
    if (peersKey === this.#connectedKey) return
    this.#connectedKey = peersKey
    this.#ports.connectTo(peers)
  }

  receive(from: number, message: DiscoveryMessage): void {
    if (message._tag === "Acquainted") {
      this.#learned = message.peers.slice(0, UNKNOWN_PEERS_MAX)
      this.refresh()
      if (message.verdict !== null) this.#ports.onRejected(message.verdict)
      if (message.review?.incarnation === this.#host.incarnation) this.#ports.onObjection(message.review.objection)
      return
    }
    const { caller, claim } = message
    if (this.#isDuplicate(caller.node, claim)) return
    const before = this.#callers.get(caller.node)
    const untilMs = this.#host.nowMs() + CALLER_EXPIRY_MS
    const entry: Caller = {
      reports: [],
      ...before,
      address: caller,
      untilMs,
      isUnknown: false,
      isUnsafe: before?.isUnsafe === true,
      claim
    }
    if (this.#callers.size < UNKNOWN_PEERS_MAX || before !== undefined) {
      this.#callers.set(caller.node, entry)
      this.#reviewAddress(entry, message)
      this.refresh()
    }
    const { own } = this
    const peers = own === undefined ? this.others() : [...this.others(), own]
    const verdict = this.#verdictOn(caller.node)
    entry.isUnknown = verdict === "unknown"
    if (entry.isUnknown && before?.isUnknown !== true) this.#ports.onUnknownNode(caller.node)
    const isReviewed = verdict === null && this.#ports.isController()
    const objection = isReviewed ? this.#review(entry, claim) : undefined
    const review = objection !== undefined ? { review: { incarnation: claim.incarnation, objection } } : {}
    this.#host.send(caller.node, { _tag: "Acquainted", peers, verdict, ...review })
    const leader = this.#ports.leader()?.node
    // Forward only a message that came directly from the caller, so that it is forwarded once at most.
    if (from !== caller.node || leader === undefined || leader === this.#host.node || leader === from) return
    this.#host.send(leader, this.#isListed(caller) ? { ...message, isVouchedFor: true } : message)
  }

  #isDuplicate(node: number, { incarnation }: DirectoryClaim): boolean {
    const { contacts, registration } = this.#ports
    return contacts.isDuplicate(node, incarnation) && registration(node)?.incarnation !== incarnation
  }

  #isListed(address: PeerAddress): boolean {
    return this.#configured.some((peer) => peer.node === address.node && isSameAddress(peer, address))
  }

  #reviewAddress(caller: Caller, { claim, lastRun, isVouchedFor = false }: Knock): void {
    const { address } = caller
    const { node } = address
    const { contacts, onNewAddress } = this.#ports
    const announcement: Announcement = {
      address,
      claim,
      lastRun,
      isVouchedFor: isVouchedFor || this.#isListed(address)
    }
    const verdict = reviewAddress(announcement, this.#observe(caller))
    if (verdict._tag === "Wait") return
    const { untilMs } = caller
    if (verdict._tag === "Follow") {
      if (this.others().some((used) => used.node === node && isSameAddress(used, address))) return
      this.#moves.set(node, { address, untilMs })
      caller.vacantSinceMs = undefined
    } else if (verdict._tag === "Outdated") {
      const isShunned = this.#moves.has(node) && this.#moves.get(node)!.address === undefined
      if (isShunned || contacts.reached(node) === claim.incarnation)
        this.#moves.set(node, { address: undefined, untilMs })
    }
    const report = JSON.stringify([address, verdict])
    if (!caller.reports.includes(report)) onNewAddress(address, verdict._tag === "Follow" ? undefined : verdict.reason)
    caller.reports = [report, ...caller.reports.filter((other) => other !== report).slice(0, 1)]
  }

  /** Updates the caller's times, and returns what this node knows about it. */
  #observe(caller: Caller): AddressView {
    const { node } = caller.address
    const nowMs = this.#host.nowMs()
    const { image, registration, participates, contacts, voters, leader, isController } = this.#ports
    const isInContact = (voter: number): boolean =>
      voter === this.#host.node || this.#callers.has(voter) || contacts.reached(voter) !== undefined
    const isUnled = (leader()?.node ?? node) === node && voters().every(isInContact)
    caller.unledSinceMs = isUnled ? (caller.unledSinceMs ?? nowMs) : undefined
    caller.vacantSinceMs = contacts.isVacant(node) ? (caller.vacantSinceMs ?? nowMs) : undefined
    const actsAsController = nowMs - (caller.unledSinceMs ?? nowMs) >= MOVE_MS
    return {
      image: image(),
      registered: registration(node),
      participates: participates(node),
      role: isController() ? "controller" : actsAsController ? "acting controller" : "member",
      vacantMs: caller.vacantSinceMs === undefined ? undefined : nowMs - caller.vacantSinceMs,
      behindRoute: this.#behindRoutes.get(node)
    }
  }

  #review(caller: Caller, claim: DirectoryClaim): Objection | undefined {
    const { node } = caller.address
    const replacesVoter = this.#ports.participates(node) && !this.#ports.participates(node, claim.directoryId)
    const objection = reviewDirectory(this.#ports.image(), node, claim, replacesVoter)
    if (objection?._tag === "Unsafe" && !caller.isUnsafe) this.#ports.onUnsafeDirectory(node, objection.reason)
    caller.isUnsafe = objection?._tag === "Unsafe"
    return objection
  }

  /** Returns whether the connected process may join the metadata quorum with its directory. Only the controller asks. */
  admits(node: number, directoryId: string, incarnation: number | undefined): boolean {
    if (this.#ports.image().brokers.get(node)?.directoryId === directoryId) return true
    const caller = this.#callers.get(node)
    if (caller === undefined) return false
    const { claim } = caller
    return claim.directoryId === directoryId && claim.incarnation === incarnation && !this.#review(caller, claim)
  }

  #verdictOn(node: number): "gone" | "unknown" | null {
    if (!this.#ports.isController() || this.#ports.participates(node)) return null
    const image = this.#ports.image()
    const membership = desiredMembershipOf(image, node)
    if (membership === "gone") return image.brokers.has(node) ? null : "gone"
    return membership === undefined && !this.isConfigured(node) && !image.brokers.has(node) ? "unknown" : null
  }

  /** A directory that was new at startup has records once it has registered, so no other cluster may take it as empty. */
  #currentClaim(): DirectoryClaim {
    const { claim } = this.#ports
    const registered = this.#ports.image().brokers.get(this.#host.node)
    const isRegistered = registered?.directoryId === claim.directoryId && registered.incarnation === claim.incarnation
    return isRegistered ? { ...claim, registeredAs: claim.incarnation } : claim
  }

  tick(): void {
    const nowMs = this.#host.nowMs()
    if (nowMs < this.#dueMs) return
    this.#dueMs = nowMs + INTRODUCTION_MS
    for (const [node, { untilMs }] of this.#callers) if (untilMs <= nowMs) this.#callers.delete(node)
    const { contacts } = this.#ports
    for (const [node, move] of this.#moves) {
      if (move.address !== undefined && contacts.reached(node) !== undefined) move.untilMs = Number.POSITIVE_INFINITY
      if (move.untilMs <= nowMs) this.#moves.delete(node)
    }
    for (const route of this.#configured) this.#noteRoute(route)
    this.refresh()
    const { own } = this
    const claim = this.#currentClaim()
    const hasJoined = this.#ports.leader() !== undefined && this.#ports.participates(this.#host.node)
    const { directoryId } = this.#ports.image().brokers.get(this.#host.node) ?? claim
    if (hasJoined) this.#learned = []
    if (own === undefined) return
    const isSettled = hasJoined && directoryId === claim.directoryId
    const knock: Knock = {
      _tag: "Knock",
      caller: own,
      claim,
      // A copy that is meant to run alone lists only itself, and must not take the place of its original.
      ...(this.#configured.length > 1 ? { lastRun: this.#ports.lastRun } : {}),
      ...(this.#ports.isController() && this.#ports.voters().length > 1 ? { isVouchedFor: true } : {})
    }
    for (const { node } of this.others()) if (!isSettled || contacts.isOneWay(node)) this.#host.send(node, knock)
  }

  #noteRoute(route: PeerAddress): void {
    const { node } = route
    const { peerAddress, incarnation } = this.#ports.registration(node) ?? {}
    if (peerAddress === undefined || this.#moves.has(node) || this.#ports.contacts.reached(node) !== incarnation) return
    if (isSameAddress(route, peerAddress)) this.#behindRoutes.delete(node)
    else this.#behindRoutes.set(node, peerAddress)
  }

  nextDeadline(): number {
    return this.#dueMs
  }
}
