/**
 * Routing of admin requests from any node to the controller.
 *
 * **An acknowledged request survives a controller failover.** A requested reassignment is volatile until it is in the
 * metadata, so it is acknowledged only then. If the controller steps down first, or a message is lost, the submitting
 * node retries until the request times out. A request may therefore be started twice, which is safe.
 *
 * `core/controller` carries out the requests. Requests that change the members of the metadata quorum go to
 * `changeQuorum` instead, and are not resent if the response is lost.
 */
import type { Controller } from "../controller/Controller.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { AdminRequest } from "../peer/PeerMessage.ts"
import type { Member } from "../raft/Entry.ts"
import type { NodeHost } from "./NodeHost.ts"

export type QuorumRequest = Exclude<AdminRequest, { readonly topicId: string }>
type PartitionRequest = Exclude<AdminRequest, QuorumRequest>

export interface AdminRequestPorts {
  /** The current state of the metadata log: whether this node is its leader, and if not, which node is. */
  readonly leads: () => boolean
  readonly leader: () => Member | undefined
  /** Handles a request that changes the members of the metadata quorum. */
  readonly changeQuorum: (order: QuorumRequest, respond: AdminCallback) => void
}

export type AdminCallback = (errorCode: ErrorCode) => void

interface Submitted {
  readonly id: number
  readonly order: AdminRequest
  readonly respond: AdminCallback
  readonly expiresMs: number
  retryMs: number
  attempts: number
}

/** A request that the local controller has accepted but that is not in the metadata yet. */
interface Started {
  readonly order: PartitionRequest
  readonly respond: AdminCallback
}

const REQUESTS_MAX = 1_024
/** How long an admin request waits while the cluster has no controller. */
export const REQUEST_TIMEOUT_MS = 15_000
const RETRY_MS = 100
/** How long to wait for a response before sending a request again. */
const RESPONSE_MS = 1_000

export class AdminRequests {
  readonly #host: NodeHost
  readonly #controller: Controller
  readonly #ports: AdminRequestPorts
  readonly #submitted = new Map<number, Submitted>()
  #started: Array<Started> = []
  #next: number

  /** `firstId` is the first request id of this process. */
  constructor(host: NodeHost, controller: Controller, firstId: number, ports: AdminRequestPorts) {
    this.#host = host
    this.#controller = controller
    this.#next = firstId
    this.#ports = ports
  }

  /** Submits a request from an operator on this node. The callback is always called. */
  submit(order: AdminRequest, respond: AdminCallback): void {
    if (this.#submitted.size >= REQUESTS_MAX) return respond(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
    const id = this.#next++
    const expiresMs = this.#host.nowMs() + REQUEST_TIMEOUT_MS
    const submitted: Submitted = { id, order, respond, expiresMs, retryMs: Number.POSITIVE_INFINITY, attempts: 0 }
    this.#submitted.set(id, submitted)
    this.#send(submitted)
  }

  #send(submitted: Submitted): void {
    const { id, order } = submitted
    const leader = this.#ports.leader()
    const retryAfterMs = leader === undefined ? RETRY_MS : "topicId" in order ? RESPONSE_MS : Number.POSITIVE_INFINITY
    submitted.retryMs = this.#host.nowMs() + retryAfterMs
    if (leader === undefined) return
    submitted.attempts++
    if (this.#ports.leads()) this.execute(order, (errorCode) => this.onResponse(id, errorCode))
    else this.#host.send(leader.node, { _tag: "Order", id, order })
  }

  onResponse(id: number, errorCode: ErrorCode): void {
    const submitted = this.#submitted.get(id)
    if (submitted === undefined) return
    if (errorCode === ErrorCode.NOT_CONTROLLER) {
      this.#host.cover("order tried again")
      submitted.retryMs = this.#host.nowMs() + RETRY_MS
      return
    }
    this.#submitted.delete(id)
    // Report success if a retry finds the work already done: the response to an earlier attempt was lost.
    const isDone = errorCode === ErrorCode.NO_REASSIGNMENT_IN_PROGRESS && submitted.attempts > 1
    submitted.respond(isDone ? ErrorCode.NONE : errorCode)
  }

  /**
   * Executes a request on the controller's node. NOT_CONTROLLER means that the request had no effect and should be sent
   * to another node.
   */
  execute(order: AdminRequest, respond: AdminCallback): void {
    this.#host.cover(`operator ${order._tag}`)
    if (!("topicId" in order)) return this.#ports.changeQuorum(order, respond)
    if (!this.#controller.active) return respond(ErrorCode.NOT_CONTROLLER)
    if (this.#started.length >= REQUESTS_MAX) return respond(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
    const outcome = this.#start(order)
    if (outcome._tag === "Refused") respond(outcome.errorCode as ErrorCode)
    // An election request is best-effort and is not passed on to the next controller.
    else if (order._tag === "ElectPreferred" || order._tag === "ElectUnclean") respond(ErrorCode.NONE)
    else this.#started.push({ order, respond })
  }

  #start(order: PartitionRequest) {
    const nowMs = this.#host.nowMs()
    const { topicId, partition } = order
    switch (order._tag) {
      case "Reassign":
        return this.#controller.reassign(nowMs, topicId, partition, order.target)
      case "CancelReassignment":
        return this.#controller.cancelReassignment(nowMs, topicId, partition)
      case "ElectPreferred":
        return this.#controller.electPreferred(nowMs, topicId, partition)
      case "ElectUnclean":
        return this.#controller.electUnclean(nowMs, topicId, partition)
    }
  }

  /** Responds to the requests that are now in the metadata, or fails them if the controller has stepped down. */
  completeStarted(): void {
    if (this.#started.length === 0) return
    const { active } = this.#controller
    const isOpen = ({ order }: Started) =>
      active && this.#controller.hasPendingReassignment(order.topicId, order.partition)
    const done = this.#started.filter((started) => !isOpen(started))
    if (done.length === 0) return
    this.#started = this.#started.filter(isOpen)
    for (const { respond } of done) respond(active ? ErrorCode.NONE : ErrorCode.NOT_CONTROLLER)
  }

  tick(nowMs: number): void {
    for (const submitted of [...this.#submitted.values()]) {
      if (submitted.expiresMs <= nowMs) {
        this.#submitted.delete(submitted.id)
        submitted.respond(ErrorCode.REQUEST_TIMED_OUT)
      } else if (submitted.retryMs <= nowMs) this.#send(submitted)
    }
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { expiresMs, retryMs } of this.#submitted.values()) next = Math.min(next, expiresMs, retryMs)
    return next
  }
}
