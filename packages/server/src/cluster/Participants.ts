/**
 * Manages the membership of the metadata log, and peer discovery. This module does the I/O for
 * `core/node/PeerDiscovery` and `core/node/VoterPlan`.
 *
 * Every node keeps connections to all nodes in the metadata. While a node has no metadata or no leader, it announces
 * itself to the peers that it knows. The leader of the log changes the voters and learners (non-voting members) toward
 * the desired membership, one step at a time.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { QuorumRequest } from "@chronik-effect/core/node/ControllerDriver.ts"
import { PeerDiscovery } from "@chronik-effect/core/node/PeerDiscovery.ts"
import { desiredRole, nextVoterChange } from "@chronik-effect/core/node/VoterPlan.ts"
import type { Member } from "@chronik-effect/core/raft/Entry.ts"
import { Deferred, Effect, Exit } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedStore } from "../metadata/SharedStore.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { Peers } from "../peer/Peers.ts"
import { ClusterHost } from "./ClusterHost.ts"

export interface Participants {
  readonly discovery: PeerDiscovery
  /** Completes when the controller reports that this node was removed. */
  readonly removed: Effect.Effect<void>
}

/** The interval between membership checks. */
const CHECK_MS = 200
/** The interval between attempts to transfer leadership. */
const TRANSFER_MS = 2_000

export const makeParticipants = Effect.fnUntraced(function* (shared: SharedStore) {
  const host = yield* ClusterHost
  const metadata = yield* MetadataStore
  const links = yield* Peers
  const { identities } = yield* PeerSwitch
  const { peers = [] } = yield* NodeConfig
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const removed = Deferred.makeUnsafe<void>()
  let hasLogged = false
  const { log } = shared
  const { quorum } = yield* MetadataLog
  const discovery = new PeerDiscovery(host, peers, {
    image: metadata.image,
    isController: () => log.leadsAndCommittedBelow(metadata.image().offset),
    leader: log.leader,
    participates: (node) => {
      const { voters, learners } = log.configuration()
      return [...voters, ...learners].some((member) => member.node === node)
    },
    connectTo: links.reach,
    onRejected: (verdict) => {
      if (verdict === "gone") return Deferred.doneUnsafe(removed, Exit.void)
      if (!hasLogged) run(Effect.logInfo(notMemberMessage(host.node)))
      hasLogged = true
    },
    onUnknownNode: (node) => void run(Effect.logInfo(joinRequestMessage(node)))
  })
  const present = (): ReadonlyArray<Member> => {
    const others = discovery.others().flatMap(({ node }) => {
      const peer = links.isConnected(node) ? identities.get(node) : undefined
      return peer === undefined ? [] : [{ node, directoryId: peer.directoryId }]
    })
    const { endOffsetOf } = quorum()
    const endOf = (member: Member) => endOffsetOf(member) ?? 0
    return [{ node: host.node, directoryId: host.directoryId }, ...others.sort((a, b) => endOf(b) - endOf(a))]
  }
  let mayTransferMs = 0
  const alarm = host.alarm(() => {
    discovery.tick()
    if (log.leadsAndCommittedBelow(metadata.image().offset)) {
      const wishOf = (node: number) => desiredRole(metadata.image(), node, discovery.isConfigured(node))
      let change = nextVoterChange(log.configuration(), present(), wishOf)
      // Limit how often a leadership transfer is tried. The log accepts no entries during a transfer, so a transfer
      // that keeps failing would block all other changes.
      const isTransfer = change?._tag === "TransferLeadership"
      if (isTransfer && host.nowMs() >= mayTransferMs) mayTransferMs = host.nowMs() + TRANSFER_MS
      else if (isTransfer) change = undefined
      // The log rejects the change while another change is in progress or a learner is lagging. The next check retries.
      if (change !== undefined) changeLog(shared, change, () => {})
    }
    alarm.set(host.nowMs() + CHECK_MS)
  })
  alarm.set(host.nowMs())
  yield* Effect.addFinalizer(() => Effect.sync(() => alarm.stop()))
  return { discovery, removed: Deferred.await(removed) } satisfies Participants
})

const notMemberMessage = (node: number): string =>
  `Node ${node} is not a member of the cluster yet. To add it, run "chronik-effect cluster add-node ${node}".`

const joinRequestMessage = (node: number): string =>
  `Node ${node} wants to join this cluster. To add it, run "chronik-effect cluster add-node ${node}".`

export const changeLog = (
  shared: SharedStore,
  request: QuorumRequest,
  respond: (errorCode: ErrorCode) => void
): void => {
  if (request._tag === "TransferLeadership") {
    const started = shared.log.transferLeadership(request.member) === "started"
    return respond(started ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST)
  }
  const outcome = shared.changeMembership({ _tag: request._tag, member: request.member }, (committed) =>
    respond(committed ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT)
  )
  if (outcome === "proposed") return
  respond(outcome === "not-leader" ? ErrorCode.NOT_CONTROLLER : ErrorCode.INVALID_REQUEST)
}
