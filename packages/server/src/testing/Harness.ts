/**
 * The state of one test broker or test cluster: its nodes, and everything that outlives their restarts.
 *
 * A node that runs without a harness loads nothing from this folder.
 */
import { Deferred, type Effect, Exit } from "effect"
import type { NodeServices } from "../admin/AdminServer.ts"
import type { TestNode } from "./TestNode.ts"

export class Harness {
  /** All nodes, including those that are down. */
  readonly nodes: Array<TestNode> = []
  /** The default timeout of a wait. It leaves time for the report within a test runner's limit of 5 s. */
  waitTimeoutMs = 4_000
  #nextChange: Deferred.Deferred<void> | undefined = undefined
  readonly #closed = Deferred.makeUnsafe<void>()
  /** Completes when `close` is called. */
  readonly closed: Effect.Effect<void> = Deferred.await(this.#closed)

  /** Rejects all pending waits and later calls. Call this before stopping the nodes for good. */
  close(): void {
    Deferred.doneUnsafe(this.#closed, Exit.void)
  }

  checkOpen(): void {
    if (Deferred.isDoneUnsafe(this.#closed)) throw new Error("The broker is closed. Start a new one.")
  }

  /** Reports an event that a test may be waiting for, such as a response to a client or the start of a node. */
  changed(): void {
    const waiting = this.#nextChange
    this.#nextChange = undefined
    if (waiting !== undefined) Deferred.doneUnsafe(waiting, Exit.void)
  }

  /** Returns an effect that completes at the first change from now on. Call this before checking a condition. */
  nextChange(): Effect.Effect<void> {
    this.#nextChange ??= Deferred.makeUnsafe()
    return Deferred.await(this.#nextChange)
  }

  /** Returns a node that can serve the kit's own calls. */
  servingNode(): TestNode {
    const node = this.nodes.find(({ isServing }) => isServing)
    if (node === undefined) throw new Error("No node is running. Restart one, or start a new broker.")
    return node
  }

  /** Runs an effect with the services of a serving node. */
  async run<A, E>(effect: Effect.Effect<A, E, NodeServices>): Promise<A> {
    return this.servingNode().run(effect)
  }
}
