/**
 * Who takes part in the metadata log, and where the other nodes are: the shell of `core/node/Acquaintance` and `core/node/VoterPlan`.
 *
 * Every node keeps connections to all that the metadata names, and knocks where it has none. Whoever leads the log brings its participants
 * to what is wanted, step by step.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Acquaintance } from "@chronik-effect/core/node/Acquaintance.ts"
import type { LogOrder } from "@chronik-effect/core/node/ControlDesk.ts"
import { nextVoterChange, voterWish } from "@chronik-effect/core/node/VoterPlan.ts"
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
  readonly acquaintance: Acquaintance
  /** Completes when the controller says that this node was removed. */
  readonly removed: Effect.Effect<void>
}

/** Between two looks at who takes part. */
const LOOK_MS = 200
/** Between two attempts to let another node lead. */
const TRANSFER_MS = 2_000

export const makeParticipants = Effect.fnUntraced(function* (shared: SharedStore) {
  const host = yield* ClusterHost
  const metadata = yield* MetadataStore
  const links = yield* Peers
  const { identities } = yield* PeerSwitch
  const { peers = [] } = yield* NodeConfig
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const removed = Deferred.makeUnsafe<void>()
  let hasSaid = false
  const { log } = shared
  const { quorum } = yield* MetadataLog
  const acquaintance = new Acquaintance(host, peers, {
    image: metadata.image,
    controls: () => log.isSettledBelow(metadata.image().offset),
    leader: log.leader,
    participates: (node) => {
      const { voters, learners } = log.configuration()
      return [...voters, ...learners].some((member) => member.node === node)
    },
    reach: links.reach,
    turnedAway: (verdict) => {
      if (verdict === "gone") return Deferred.doneUnsafe(removed, Exit.void)
      if (!hasSaid) run(Effect.logInfo(awaited(host.node)))
      hasSaid = true
    },
    stranger: (node) => void run(Effect.logInfo(asksIn(node)))
  })
  const present = (): ReadonlyArray<Member> => {
    const others = acquaintance.others().flatMap(({ node }) => {
      const peer = links.isConnected(node) ? identities.get(node) : undefined
      return peer === undefined ? [] : [{ node, directoryId: peer.directoryId }]
    })
    const { endOffsetOf } = quorum()
    const endOf = (member: Member) => endOffsetOf(member) ?? 0
    return [{ node: host.node, directoryId: host.directoryId }, ...others.sort((a, b) => endOf(b) - endOf(a))]
  }
  let mayTransferMs = 0
  const alarm = host.alarm(() => {
    acquaintance.tick()
    if (log.isSettledBelow(metadata.image().offset)) {
      const wishOf = (node: number) => voterWish(metadata.image(), node, acquaintance.isConfigured(node))
      let change = nextVoterChange(log.configuration(), present(), wishOf)
      // While a leadership moves nothing is taken into the log: one that does not get there must leave room for others' changes.
      const isTransfer = change?._tag === "TransferLeadership"
      if (isTransfer && host.nowMs() >= mayTransferMs) mayTransferMs = host.nowMs() + TRANSFER_MS
      else if (isTransfer) change = undefined
      // Refused while another one is under way, or while a learner is behind: the next look asks again.
      if (change !== undefined) changeLog(shared, change, () => {})
    }
    alarm.set(host.nowMs() + LOOK_MS)
  })
  alarm.set(host.nowMs())
  yield* Effect.addFinalizer(() => Effect.sync(() => alarm.stop()))
  return { acquaintance, removed: Deferred.await(removed) } satisfies Participants
})

const awaited = (node: number): string =>
  `The cluster does not know node ${node} yet: "chronik-effect cluster add-node ${node}" takes it in.`

const asksIn = (node: number): string =>
  `Node ${node} asks to be taken into this cluster: "chronik-effect cluster add-node ${node}" does that.`

export const changeLog = (shared: SharedStore, order: LogOrder, answer: (errorCode: ErrorCode) => void): void => {
  if (order._tag === "TransferLeadership") {
    const started = shared.log.transferLeadership(order.member) === "started"
    return answer(started ? ErrorCode.NONE : ErrorCode.INVALID_REQUEST)
  }
  const outcome = shared.changeMembership({ _tag: order._tag, member: order.member }, (committed) =>
    answer(committed ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT)
  )
  if (outcome === "proposed") return
  answer(outcome === "not-leader" ? ErrorCode.NOT_CONTROLLER : ErrorCode.INVALID_REQUEST)
}
