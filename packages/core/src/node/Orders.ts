/**
 * Routing of admin requests from any node to the controller.
 *
 * **An acknowledged request survives a controller failover.** A requested reassignment is volatile until it is in the
 * metadata, so it is acknowledged only then. If the controller steps down first, or a message is lost, the submitting
 * node retries until the request times out. A request may therefore be started twice, which is harmless.
 *
 * `core/controller` carries out the requests. Changes to the members of the metadata quorum are handled elsewhere, and
 * are not resent if the response is lost.
 */
import type { Controller } from "../controller/Controller.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { OperatorOrder } from "../peer/PeerMessage.ts"
import type { Member } from "../raft/Entry.ts"
import type { NodeHost } from "./NodeHost.ts"

export type LogOrder = Exclude<OperatorOrder, { readonly topicId: string }>
type PartitionOrder = Exclude<OperatorOrder, LogOrder>

export interface OrderPorts {
  /** The current state of the metadata log: whether this node is its leader, and if not, which node is. */
  readonly leads: () => boolean
  readonly leader: () => Member | undefined
  /** Handles a request that changes the members of the metadata quorum. */
  readonly changeLog: (order: LogOrder, answer: OrderAnswered) => void
}

export type OrderAnswered = (errorCode: ErrorCode) => void

interface Carried {
  readonly id: number
  readonly order: OperatorOrder
  readonly answer: OrderAnswered
  readonly expiresMs: number
  retryMs: number
  asked: number
}

/** A request that the local controller has accepted but that is not in the metadata yet. */
interface Begun {
  readonly order: PartitionOrder
  readonly answer: OrderAnswered
}

const ORDERS_MAX = 1_024
/** How long an admin request waits while the cluster has no controller. */
export const ORDER_MS = 15_000
const RETRY_MS = 100
/** How long to wait for a response before sending a request again. */
const ANSWER_MS = 1_000

export class Orders {
  readonly #host: NodeHost
  readonly #controller: Controller
  readonly #ports: OrderPorts
  readonly #carried = new Map<number, Carried>()
  #begun: Array<Begun> = []
  #next: number

  /** `firstId` is the first request id of this process. */
  constructor(host: NodeHost, controller: Controller, firstId: number, ports: OrderPorts) {
    this.#host = host
    this.#controller = controller
    this.#next = firstId
    this.#ports = ports
  }

  /** Submits a request from an operator on this node. The callback is always called. */
  carry(order: OperatorOrder, answer: OrderAnswered): void {
    if (this.#carried.size >= ORDERS_MAX) return answer(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
    const id = this.#next++
    const expiresMs = this.#host.nowMs() + ORDER_MS
    const carried: Carried = { id, order, answer, expiresMs, retryMs: Number.POSITIVE_INFINITY, asked: 0 }
    this.#carried.set(id, carried)
    this.#ask(carried)
  }

  #ask(carried: Carried): void {
    const { id, order } = carried
    const leader = this.#ports.leader()
    const again = leader === undefined ? RETRY_MS : "topicId" in order ? ANSWER_MS : Number.POSITIVE_INFINITY
    carried.retryMs = this.#host.nowMs() + again
    if (leader === undefined) return
    carried.asked++
    if (this.#ports.leads()) this.here(order, (errorCode) => this.answered(id, errorCode))
    else this.#host.tell(leader.node, { _tag: "Order", id, order })
  }

  answered(id: number, errorCode: ErrorCode): void {
    const carried = this.#carried.get(id)
    if (carried === undefined) return
    if (errorCode === ErrorCode.NOT_CONTROLLER) {
      this.#host.cover("order tried again")
      carried.retryMs = this.#host.nowMs() + RETRY_MS
      return
    }
    this.#carried.delete(id)
    // The response to an earlier attempt was lost, and the retry found the work already done.
    const isDone = errorCode === ErrorCode.NO_REASSIGNMENT_IN_PROGRESS && carried.asked > 1
    carried.answer(isDone ? ErrorCode.NONE : errorCode)
  }

  /**
   * Executes a request on the controller's node. NOT_CONTROLLER means that it had no effect and should be sent to
   * another node.
   */
  here(order: OperatorOrder, answer: OrderAnswered): void {
    this.#host.cover(`operator ${order._tag}`)
    if (!("topicId" in order)) return this.#ports.changeLog(order, answer)
    if (!this.#controller.active) return answer(ErrorCode.NOT_CONTROLLER)
    if (this.#begun.length >= ORDERS_MAX) return answer(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
    const outcome = this.#begin(order)
    if (outcome._tag === "Refused") answer(outcome.errorCode as ErrorCode)
    // An election request is best-effort and is not passed on to the next controller.
    else if (order._tag === "ElectPreferred" || order._tag === "ElectUnclean") answer(ErrorCode.NONE)
    else this.#begun.push({ order, answer })
  }

  #begin(order: PartitionOrder) {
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
  followed(): void {
    if (this.#begun.length === 0) return
    const { active } = this.#controller
    const isOpen = ({ order }: Begun) => active && this.#controller.intends(order.topicId, order.partition)
    const done = this.#begun.filter((begun) => !isOpen(begun))
    if (done.length === 0) return
    this.#begun = this.#begun.filter(isOpen)
    for (const { answer } of done) answer(active ? ErrorCode.NONE : ErrorCode.NOT_CONTROLLER)
  }

  tick(nowMs: number): void {
    for (const carried of [...this.#carried.values()]) {
      if (carried.expiresMs <= nowMs) {
        this.#carried.delete(carried.id)
        carried.answer(ErrorCode.REQUEST_TIMED_OUT)
      } else if (carried.retryMs <= nowMs) this.#ask(carried)
    }
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { expiresMs, retryMs } of this.#carried.values()) next = Math.min(next, expiresMs, retryMs)
    return next
  }
}
