import { beforeEach, describe, expect, it } from "vitest"
import { Prng } from "../../src/base/Prng.ts"
import { Controller, defaultControllerOptions } from "../../src/controller/Controller.ts"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { ErrorCode, errorName } from "../../src/model/ErrorCode.ts"
import { AdminRequests, REQUEST_TIMEOUT_MS } from "../../src/node/AdminRequests.ts"
import type { AdminRequest, ControlMessage } from "../../src/peer/PeerMessage.ts"

const REASSIGN = { _tag: "Reassign", topicId: "T", partition: 0, target: [2, 3] } as const

/** Two nodes with one controller each. One node leads the metadata log, and both apply it. */
class Cluster {
  nowMs = 0
  image = emptyImage("c")
  leader: number | undefined
  /** Whether messages between the nodes are lost. */
  cut = false
  readonly controllers = [1, 2].map(() => new Controller(defaultControllerOptions, new Prng(1)))
  readonly orders = this.controllers.map((controller, i) => {
    const node = i + 1
    const host = { node, directoryId: `d${node}`, incarnation: 1, nowMs: () => this.nowMs, cover: () => {} }
    const send = (to: number, message: ControlMessage) => this.#deliver(node, to, message)
    return new AdminRequests({ ...host, send }, controller, 0, {
      leads: () => this.leader === node,
      leader: () => (this.leader === undefined ? undefined : { node: this.leader, directoryId: `d${this.leader}` }),
      changeQuorum: (_, respond) => respond(ErrorCode.INVALID_REQUEST)
    })
  })

  constructor() {
    for (const nodeId of [1, 2, 3]) {
      const directoryId = `d${nodeId}`
      this.apply({ _tag: "RegisterNode", nodeId, incarnation: 1, directoryId, endpoints: [], rack: null })
    }
    const replicas = [1, 2, 3]
    const partitions = [{ replicas, isr: replicas, leader: 1 }]
    this.apply({ _tag: "CreateTopic", name: "t", topicId: "T", internal: false, partitions, configs: [] })
  }

  apply(command: Command) {
    const { image, delta, result } = replay(this.image, command, this.image.offset)
    this.image = image
    for (const controller of this.controllers) if (controller.active) controller.applied(this.nowMs, image, delta)
    return result
  }

  #deliver(from: number, to: number, message: ControlMessage): void {
    if (this.cut) return
    const orders = this.orders[to - 1]!
    if (message._tag === "OrderAnswer") orders.onResponse(message.id, message.errorCode)
    if (message._tag !== "Order") return
    const respond = (errorCode: ErrorCode) =>
      this.#deliver(to, from, { _tag: "OrderAnswer", id: message.id, errorCode })
    orders.execute(message.order, respond)
  }

  lead(node: number | undefined): void {
    for (const controller of this.controllers) controller.deactivate()
    this.leader = node
    if (node !== undefined) this.controllers[node - 1]!.activate(this.nowMs, this.image)
    for (const orders of this.orders) orders.completeStarted()
  }

  /** Runs the controller and commits its proposals. */
  commit(): void {
    const controller = this.controllers[this.leader! - 1]!
    for (let ready = controller.ready(); ready !== undefined; ready = controller.ready()) {
      for (const { ticket, command } of ready.commands) {
        controller.commandEnded(this.nowMs, ticket, this.apply(command))
      }
    }
    for (const orders of this.orders) orders.completeStarted()
  }

  wait(ms: number): void {
    this.nowMs += ms
    for (const orders of this.orders) if (orders.nextDeadline() <= this.nowMs) orders.tick(this.nowMs)
  }

  get target(): ReadonlyArray<number> {
    return this.image.topicById("T")!.partitions[0]!.target
  }
}

describe("AdminRequests", () => {
  let cluster: Cluster
  let responses: Array<string>
  const order = (node: number, what: AdminRequest = REASSIGN) =>
    cluster.orders[node - 1]!.submit(what, (errorCode) => responses.push(errorName(errorCode)))

  beforeEach(() => {
    cluster = new Cluster()
    responses = []
  })

  it("responds to an admin request once the metadata reflects it, so that it survives a controller change", () => {
    cluster.lead(1)
    order(2)
    expect(responses).toEqual([])
    // The controller stops before it has written anything.
    cluster.lead(2)
    expect(responses).toEqual([])
    cluster.wait(100)
    cluster.commit()
    expect(responses).toEqual(["NONE"])
    expect(cluster.target).toEqual([2, 3])
    expect(cluster.orders[1]!.nextDeadline()).toBe(Number.POSITIVE_INFINITY)
  })

  it("waits for a controller when there is none", () => {
    order(1)
    cluster.wait(1_000)
    cluster.lead(2)
    cluster.wait(100)
    cluster.commit()
    expect(responses).toEqual(["NONE"])
    expect(cluster.target).toEqual([2, 3])
  })

  it("retries if the request or its response was lost", () => {
    cluster.lead(1)
    order(2)
    cluster.cut = true
    cluster.commit()
    cluster.cut = false
    expect(responses).toEqual([])
    order(2, { _tag: "CancelReassignment", topicId: "T", partition: 0 })
    cluster.cut = true
    cluster.commit()
    cluster.cut = false
    cluster.wait(1_000)
    cluster.commit()
    expect(responses).toEqual(["NONE", "NONE"])
  })

  it("always responds, and forgets completed requests", () => {
    cluster.cut = true
    cluster.lead(1)
    order(2)
    order(2, { _tag: "AddLearner", member: { node: 3, directoryId: "d3" } })
    cluster.wait(REQUEST_TIMEOUT_MS)
    expect(responses).toEqual(["REQUEST_TIMED_OUT", "REQUEST_TIMED_OUT"])
    expect(cluster.orders[1]!.nextDeadline()).toBe(Number.POSITIVE_INFINITY)
  })

  it("rejects an invalid request immediately", () => {
    cluster.lead(1)
    order(2, { ...REASSIGN, target: [7] })
    order(1, { _tag: "CancelReassignment", topicId: "T", partition: 0 })
    expect(responses).toEqual(["INVALID_REPLICA_ASSIGNMENT", "NO_REASSIGNMENT_IN_PROGRESS"])
  })
})
