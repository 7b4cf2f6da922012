/**
 * Operators' orders on their way from any node to the controller.
 *
 * **Nothing that was answered is lost with a controller.** What an operator wants of a partition's replicas is volatile until the
 * metadata says it: only then it is answered. A controller that ends before gives the order back, and a message that is lost takes no
 * order with it: whoever carries it asks again, until its time is over. An order may so be begun twice, which does no harm.
 *
 * Not here: what an order leads to (`core/controller`), and changes of the metadata log's own members, which are asked for once.
 */
import type { Controller } from "../controller/Controller.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { OperatorOrder } from "../peer/PeerMessage.ts"
import type { Member } from "../raft/Entry.ts"
import type { NodeHost } from "./NodeHost.ts"

export type LogOrder = Exclude<OperatorOrder, { readonly topicId: string }>
type PartitionOrder = Exclude<OperatorOrder, LogOrder>

export interface OrderPorts {
  /** The metadata log as it stands: whether this node leads it, and who does otherwise. */
  readonly leads: () => boolean
  readonly leader: () => Member | undefined
  /** An order that concerns the metadata log's own members. */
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

/** Known to the controller here, not yet to the metadata. */
interface Begun {
  readonly order: PartitionOrder
  readonly answer: OrderAnswered
}

const ORDERS_MAX = 1_024
/** As long as operators wait for a cluster that has no controller at the moment. */
export const ORDER_MS = 15_000
const RETRY_MS = 100
/** Without an answer for so long an order is sent again. */
const ANSWER_MS = 1_000

export class Orders {
  readonly #host: NodeHost
  readonly #controller: Controller
  readonly #ports: OrderPorts
  readonly #carried = new Map<number, Carried>()
  #begun: Array<Begun> = []
  #next: number

  /** `firstId`: ids of this process begin here. */
  constructor(host: NodeHost, controller: Controller, firstId: number, ports: OrderPorts) {
    this.#host = host
    this.#controller = controller
    this.#next = firstId
    this.#ports = ports
  }

  /** From an operator at this node. Always answered. */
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
    // The answer to the first time was lost: the second one finds its work done.
    const isDone = errorCode === ErrorCode.NO_REASSIGNMENT_IN_PROGRESS && carried.asked > 1
    carried.answer(isDone ? ErrorCode.NONE : errorCode)
  }

  /** On the controller's node. NOT_CONTROLLER: nothing came of it, ask another one. */
  here(order: OperatorOrder, answer: OrderAnswered): void {
    this.#host.cover(`operator ${order._tag}`)
    if (!("topicId" in order)) return this.#ports.changeLog(order, answer)
    if (!this.#controller.active) return answer(ErrorCode.NOT_CONTROLLER)
    if (this.#begun.length >= ORDERS_MAX) return answer(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
    const outcome = this.#begin(order)
    if (outcome._tag === "Refused") answer(outcome.errorCode as ErrorCode)
    // A wish for the moment, which no controller takes over.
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

  /** The controller has had its turn, or has ended: what the metadata says by now is answered. */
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
