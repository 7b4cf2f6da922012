/**
 * Manages the membership of the metadata log, and peer discovery. This part of the controller actor does the I/O for
 * `core/node/PeerDiscovery` and `core/node/VoterPlan`.
 *
 * Every node keeps connections to all nodes in the metadata. While a node has no metadata or no leader, it announces
 * itself to the peers that it knows. The leader of the log changes the voters and learners (non-voting members) toward
 * the desired membership, one step at a time.
 */

import type { DirectoryClaim, Objection } from "@chronik-effect/core/metadata/DirectoryChange.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { QuorumRequest } from "@chronik-effect/core/node/ControllerDriver.ts"
import { replayAll } from "@chronik-effect/core/node/KnownHistory.ts"
import { type DiscoveryPorts, PeerDiscovery } from "@chronik-effect/core/node/PeerDiscovery.ts"
import { nextVoterChange, roleUntilChecked } from "@chronik-effect/core/node/VoterPlan.ts"
import type { Member } from "@chronik-effect/core/raft/Entry.ts"
import { containsMember } from "@chronik-effect/core/raft/Membership.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { Deferred, Effect, Exit } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedStore } from "../metadata/SharedStore.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { type PeerAddress, Peers } from "../peer/Peers.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { ClusterHost } from "./ClusterHost.ts"

export interface Participants {
  readonly discovery: PeerDiscovery
  /** Completes when the controller reports that this node was removed. */
  readonly removed: Effect.Effect<void>
  /** Completes when the controller objects to this node's data directory. */
  readonly objection: Effect.Effect<Objection>
  /** Returns the next change of the log's membership or leader, if one is due. */
  readonly tick: () => QuorumRequest | undefined
  readonly nextDeadline: () => number
}

/** The interval between membership checks. */
const CHECK_MS = 200
/** The interval between attempts to transfer leadership. */
const TRANSFER_MS = 2_000

/** Returns what discovery needs to decide about a peer's new address. */
const makeAddressPorts = Effect.fnUntraced(function* ({ log }: SharedStore) {
  const { image } = yield* MetadataStore
  const { isConnected, isVacant, isDuplicate } = yield* Peers
  const { identities, senders } = yield* PeerSwitch
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const { offset: storedOffset, brokers: stored } = replayAll(image(), log.entryAt)
  const reached = (node: number) => (isConnected(node) ? identities.get(node)?.incarnation : undefined)
  const isOneWay = (node: number) => reached(node) !== undefined && reached(node) !== senders.get(node)?.incarnation
  return {
    registration: (node) => (image().offset < storedOffset ? stored : image().brokers).get(node),
    voters: () => log.configuration().voters.map(({ node }) => node),
    contacts: { reached, isOneWay, isVacant, isDuplicate },
    lastRun: (yield* Wal).recovered.cleanStop ? "stopped" : "crashed",
    onNewAddress: (address, objection) => void run(Effect.logWarning(newAddressMessage(address, objection)))
  } satisfies Partial<DiscoveryPorts>
})

export const makeParticipants = Effect.fnUntraced(function* (shared: SharedStore, claim: DirectoryClaim) {
  const host = yield* ClusterHost
  const metadata = yield* MetadataStore
  const links = yield* Peers
  const { identities } = yield* PeerSwitch
  const { peers = [] } = yield* NodeConfig
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const removed = Deferred.makeUnsafe<void>()
  const objection = Deferred.makeUnsafe<Objection>()
  let hasLogged = false
  const { log } = shared
  const { quorum } = yield* MetadataLog
  const addressPorts = yield* makeAddressPorts(shared)
  const discovery = new PeerDiscovery(host, peers, {
    image: metadata.image,
    ...addressPorts,
    isController: () => log.leadsAndCommittedBelow(metadata.image().offset),
    leader: log.leader,
    participates: (node, directoryId) => {
      const { voters, learners } = log.configuration()
      return [...voters, ...learners].some(
        (one) => one.node === node && one.directoryId === (directoryId ?? one.directoryId)
      )
    },
    connectTo: links.reach,
    onRejected: (verdict) => {
      if (verdict === "gone") return Deferred.doneUnsafe(removed, Exit.void)
      if (!hasLogged) run(Effect.logInfo(notMemberMessage(host.node)))
      hasLogged = true
    },
    onUnknownNode: (node) => void run(Effect.logInfo(joinRequestMessage(node))),
    claim,
    onObjection: (found) => void Deferred.doneUnsafe(objection, Exit.succeed(found)),
    onUnsafeDirectory: (node, reason) =>
      void run(Effect.logWarning(`The cluster does not accept the data directory of node ${node}. ${reason}`))
  })
  const present = (): ReadonlyArray<Member> => {
    const { voters, learners } = log.configuration()
    const others = discovery.others().flatMap(({ node }) => {
      const peer = links.isConnected(node) ? identities.get(node) : undefined
      if (peer === undefined) return []
      const member = { node, directoryId: peer.directoryId }
      const hasJoined = containsMember([...voters, ...learners], member)
      return hasJoined || discovery.admits(node, peer.directoryId, peer.incarnation) ? [member] : []
    })
    const { endOffsetOf } = quorum()
    const endOf = (member: Member) => endOffsetOf(member) ?? 0
    return [{ node: host.node, directoryId: host.directoryId }, ...others.sort((a, b) => endOf(b) - endOf(a))]
  }
  let mayTransferMs = 0
  let dueMs = host.nowMs()
  const tick = (): QuorumRequest | undefined => {
    if (host.nowMs() < dueMs) return undefined
    dueMs = host.nowMs() + CHECK_MS
    discovery.tick()
    if (!log.leadsAndCommittedBelow(metadata.image().offset)) return undefined
    const wishOf = (node: number) =>
      roleUntilChecked(metadata.image(), log.configuration(), node, discovery.isConfigured(node))
    // The log rejects the change while another change is in progress or a learner is lagging. The next check retries.
    const change = nextVoterChange(log.configuration(), present(), wishOf)
    if (change?._tag !== "TransferLeadership") return change
    // Limit how often a leadership transfer is tried. The log accepts no entries during a transfer, so a transfer that
    // keeps failing would block all other changes.
    if (host.nowMs() < mayTransferMs) return undefined
    mayTransferMs = host.nowMs() + TRANSFER_MS
    return change
  }
  const ends = { removed: Deferred.await(removed), objection: Deferred.await(objection) }
  return { discovery, ...ends, tick, nextDeadline: () => dueMs } satisfies Participants
})

const newAddressMessage = ({ node, host, port }: PeerAddress, objection: string | undefined): string =>
  objection === undefined
    ? `Node ${node} has moved, so this node now connects to it at ${host}:${port}. Update any --peer list that has its former address.`
    : `A process at ${host}:${port} claims to be node ${node}, but this node does not follow it there. ${objection} If it ` +
      "is a clone, stop it. If it is the only one that runs on the node's newest data, put its address in the other " +
      "nodes' --peer lists, and restart them."

const notMemberMessage = (node: number): string =>
  `Node ${node} is not a member of the cluster yet. To add it, run "${command("chronik-effect cluster add-node", node)}".`

const joinRequestMessage = (node: number): string =>
  `Node ${node} wants to join this cluster. To add it, run "${command("chronik-effect cluster add-node", node)}".`

/** Changes the log's membership or leader, and returns the error code for an admin request. */
export const changeLog = (shared: SharedStore, { _tag, member }: QuorumRequest): Effect.Effect<ErrorCode> => {
  if (_tag === "TransferLeadership") {
    return Effect.map(shared.log.transferLeadership(member), (outcome) =>
      outcome === "started" ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST
    )
  }
  return Effect.match(shared.changeMembership({ _tag, member }), {
    onSuccess: () => ErrorCode.NONE,
    onFailure: ({ reason }) => {
      if (reason === "not-leader") return ErrorCode.NOT_CONTROLLER
      return reason === "busy" ? ErrorCode.INVALID_REQUEST : ErrorCode.REQUEST_TIMED_OUT
    }
  })
}
