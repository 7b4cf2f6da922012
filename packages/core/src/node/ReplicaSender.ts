/**
 * Sends the leaders' data to their followers, peer by peer, so that all appends for one peer travel together. It tracks
 * which replicas have something for which peer, and applies flow control.
 */
import type { AppendRequest } from "../replication/AppendRequest.ts"
import type { HostedReplica, ReplicaShell } from "./HostedReplica.ts"
import { InflightWindow } from "./InflightWindow.ts"

/**
 * The maximum number of empty append requests (probes) per peer in one round. The limit spreads the work when a node
 * fails or recovers, and every leader probes it.
 */
export const PROBES_MAX = 256

export class ReplicaSender<D, S extends ReplicaShell<D>> {
  readonly #sendable = new Map<number, Set<HostedReplica<D, S>>>()
  /** The number of probes sent to each peer in the current round. */
  readonly #probes = new Map<number, number>()
  readonly #inflight = new InflightWindow<HostedReplica<D, S>>(({ replica }, peer, end) => replica.isAwaited(peer, end))
  readonly #reaches: (peer: number) => boolean

  constructor(reaches: (peer: number) => boolean) {
    this.#reaches = reaches
  }

  /** The peers that some replica has data for. */
  get peers(): Iterable<number> {
    return this.#sendable.keys()
  }

  /** Marks the replica as having data for `peer`. */
  add(hosted: HostedReplica<D, S>, peer: number): void {
    const replicas = this.#sendable.get(peer)
    if (replicas === undefined) this.#sendable.set(peer, new Set([hosted]))
    else replicas.add(hosted)
  }

  remove(hosted: HostedReplica<D, S>): void {
    for (const replicas of this.#sendable.values()) replicas.delete(hosted)
  }

  beginRound(): void {
    if (this.#probes.size > 0) this.#probes.clear()
  }

  endRound(nowMs: number): void {
    this.#inflight.endRequests(nowMs)
  }

  maySend(nowMs: number, peer: number): boolean {
    return this.#reaches(peer) && !this.#hasReachedProbeLimit(peer) && this.#inflight.maySend(nowMs, peer)
  }

  /** Calls `send` for each replica that has data for the peer. Replicas beyond the probe limit stay marked. */
  drain(peer: number, send: (hosted: HostedReplica<D, S>) => void): void {
    const replicas = this.#sendable.get(peer) ?? []
    this.#sendable.delete(peer)
    for (const hosted of replicas) {
      if (this.#hasReachedProbeLimit(peer)) this.add(hosted, peer)
      else send(hosted)
    }
  }

  /** Reads the replica's data for the peer, and passes the resulting append requests to `send`. */
  readFor(
    nowMs: number,
    hosted: HostedReplica<D, S>,
    peer: number,
    send: (request: AppendRequest<D>, sent: (() => void) | undefined) => void
  ): void {
    const { replica, shell } = hosted
    for (;;) {
      const plan = replica.planSend(nowMs, peer, shell.tailOffset())
      if (plan === undefined) return
      const read = shell.read(plan)
      if (read === undefined) return
      const end = read.batches.at(-1)?.endOffset ?? plan.from
      const startState = plan.atStart ? shell.startState() : undefined
      const request = replica.confirmSend(nowMs, plan, end, read.bytes, read.batches, startState)
      if (request === undefined) return read.release?.()
      if (read.batches.length > 0) this.#inflight.sent(peer, hosted, request.end)
      else this.#probes.set(peer, (this.#probes.get(peer) ?? 0) + 1)
      send(request, read.release)
    }
  }

  /** Returns the time at which the data that is being held back may be sent. */
  nextDeadline(nowMs: number): number {
    let deadline = Number.POSITIVE_INFINITY
    for (const peer of this.#sendable.keys()) {
      if (!this.#reaches(peer)) continue
      deadline = Math.min(deadline, this.#hasReachedProbeLimit(peer) ? nowMs : this.#inflight.unblocksAtMs(peer))
    }
    return deadline
  }

  #hasReachedProbeLimit(peer: number): boolean {
    return (this.#probes.get(peer) ?? 0) >= PROBES_MAX
  }
}
