/**
 * The state machine of a replicator: everything that this node's leaders have for one peer, and what the peer has not
 * acknowledged yet. It sends one proposal for the partitions that are in the steady state, and append requests for the
 * others, as its window allows.
 */

import type { OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"
import type { ProposalAcknowledgement } from "../replication/Proposal.ts"
import type { OwnEntry, PeerChannel } from "../replication/Proposing.ts"
import type { HostedReplica, ReplicaRouter, ReplicaShell } from "./HostedReplica.ts"
import { InflightWindow } from "./InflightWindow.ts"
import { OutgoingProposals } from "./OutgoingProposals.ts"

/**
 * The maximum number of empty append requests (probes) in one round. The limit spreads the work when a node fails or
 * recovers, and every leader probes it.
 */
export const PROBES_MAX = 256
/** Beyond this size, a larger proposal saves too little to wait for. */
export const GROWTH_BYTES_MAX = 1024 * 1024

interface SentAppend {
  readonly topicId: string
  readonly partition: number
  readonly end: OffsetAndEpoch
}

export interface SenderOptions {
  readonly incarnation: number
  /** The limit on the proposed records that the peer has not acknowledged. */
  readonly bytesMax: number
  readonly loadBatchesMin: number
  readonly isReachable: () => boolean
  readonly acceptsProposals: () => boolean
}

export class ReplicaSender<D, S extends ReplicaShell<D>> implements PeerChannel<D> {
  readonly peer: number
  readonly proposals: OutgoingProposals<D>
  readonly window: InflightWindow<SentAppend>
  /** The number of calls to `send`. */
  sends = 0
  /** Whether the waiting data was last held back because the peer is spare. Traces must not blame the peer for that. */
  isHeldAsSpare = false
  readonly #router: ReplicaRouter<D, S>
  readonly #isReachable: () => boolean
  /** The replicas that have an append request for the peer. */
  #sendable = new Set<HostedReplica<D, S>>()
  /** The number of probes sent in the current round. */
  #probes = 0
  /** Whether there was no traffic in either direction since `disconnected`. Each of a peer's connections reports its close. */
  #isDisconnected = false
  #hasExited = false

  constructor(peer: number, router: ReplicaRouter<D, S>, options: SenderOptions) {
    const { incarnation, bytesMax, isReachable, acceptsProposals } = options
    const { self, send } = router
    const isAwaited = ({ topicId, partition, end }: SentAppend): boolean =>
      router.get(topicId, partition)?.replica.isAwaited(peer, end) === true
    const isInFlight = (entry: OwnEntry<D>): boolean =>
      router.get(entry.topicId, entry.partition)?.replica.isInFlight(entry) === true
    const isAccepted = (): boolean => isReachable() && acceptsProposals()
    this.peer = peer
    this.#router = router
    this.#isReachable = isReachable
    this.window = new InflightWindow(isAwaited, options.loadBatchesMin)
    this.proposals = new OutgoingProposals({ self, incarnation, bytesMax, isAccepted, isInFlight, send })
  }

  /** Marks the replica as having an append request for the peer. */
  add(hosted: HostedReplica<D, S>): void {
    this.#sendable.add(hosted)
  }

  remove(hosted: HostedReplica<D, S>): void {
    this.#sendable.delete(hosted)
  }

  beginRound(): void {
    this.#probes = 0
  }

  endRound(nowMs: number): void {
    this.window.endRequest(nowMs)
  }

  maySend(nowMs: number): boolean {
    if (!this.#hasWork || this.#probes >= PROBES_MAX) return false
    const isOpen = this.window.maySend(
      nowMs,
      this.#sendable.size === 0 && this.proposals.waitingBytes < GROWTH_BYTES_MAX
    )
    if (!isOpen) this.isHeldAsSpare = this.window.isSpare(nowMs)
    return isOpen
  }

  /** Returns the time at which the data that is being held back may be sent. */
  nextDeadline(nowMs: number): number {
    if (!this.#hasWork) return Number.POSITIVE_INFINITY
    return this.#probes >= PROBES_MAX ? nowMs : this.window.unblocksAtMs(nowMs)
  }

  get #hasWork(): boolean {
    return (this.proposals.waiting.length > 0 || this.#sendable.size > 0) && this.#isReachable()
  }

  /** Sends what is waiting. Replicas beyond the probe limit stay marked. */
  send(): void {
    this.sends++
    this.isHeldAsSpare = false
    this.#isDisconnected = false
    // The proposal goes first, because a partition's append request continues after its entries.
    for (const entry of this.proposals.waiting) if (entry.bytes > 0) this.window.sent(entry, entry.batches.length)
    this.proposals.send()
    if (this.#sendable.size === 0) return
    const replicas = this.#sendable
    const input = { _tag: "Send", node: this.peer } as const
    this.#sendable = new Set()
    for (const hosted of replicas) {
      if (this.#probes >= PROBES_MAX) this.add(hosted)
      else this.#router.deliver(hosted, input)
    }
  }

  /** Reads the replica's data for the peer, and sends it in append requests. Runs as an input of the replica. */
  sendRequests(nowMs: number, { replica, shell }: HostedReplica<D, S>): void {
    for (;;) {
      const plan = replica.planSend(nowMs, this.peer, shell.tailOffset())
      if (plan === undefined) return
      const read = shell.read(plan)
      if (read === undefined) return
      const end = read.batches.at(-1)?.endOffset ?? plan.from
      const startState = plan.atStart ? shell.startState() : undefined
      const request = replica.confirmSend(nowMs, plan, end, read.bytes, read.batches, startState)
      if (request === undefined) return read.release?.()
      if (read.batches.length === 0) this.#probes++
      else
        this.window.sent(
          { topicId: request.topicId, partition: request.partition, end: request.end },
          read.batches.length
        )
      this.#router.send(request, read.release)
    }
  }

  /** Passes each acknowledged entry to its leader. */
  acknowledge(message: ProposalAcknowledgement): void {
    const { from } = message
    this.heard()
    let batches = 0
    let wasNeeded = false
    for (const entry of this.proposals.acknowledge(message)) {
      const hosted = this.#router.get(entry.topicId, entry.partition)
      if (hosted === undefined) continue
      batches += entry.batches.length
      wasNeeded ||= entry.bytes > 0 && entry.endOffset > hosted.replica.highWatermark
      this.#router.deliver(hosted, { _tag: "EntryAcknowledged", from, entry })
    }
    const nowMs = this.#router.nowMs()
    this.window.acknowledged(nowMs, batches, wasNeeded)
    if (!this.window.isSpare(nowMs)) return
    this.#router.cover("peer spare")
    // The waiting entries may be from before the peer became spare, when their leaders counted on it.
    for (const { topicId, partition } of this.proposals.waiting) {
      if (this.#router.get(topicId, partition)?.replica.needs(nowMs, this.peer) === true) return this.window.needed()
    }
  }

  /** Notes a message from the peer. */
  heard(): void {
    this.#isDisconnected = false
    this.#hasExited = false
  }

  /** Handles a broken connection. Messages may have been lost, so every leader probes the peer again. */
  disconnected(): void {
    this.proposals.discard()
    if (this.#isDisconnected) return
    this.#isDisconnected = true
    this.#router.deliverToLeaders({ _tag: "Disconnected", node: this.peer })
  }

  /** Handles the exit of the peer's process. Repeated calls are ignored until the peer is heard from again. */
  exited(): void {
    if (this.#hasExited) return
    this.#hasExited = true
    this.#router.deliverToLeaders({ _tag: "Exited", node: this.peer })
  }

  /**
   * Probes a peer that has restarted or is no longer fenced. It would otherwise be missing from every quorum until its
   * next scheduled probe, which may be late because of backoff.
   */
  recovered(): void {
    this.disconnected()
    this.#hasExited = false
    this.#router.deliverToLeaders({ _tag: "Recovered", node: this.peer })
  }
}
