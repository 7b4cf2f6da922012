/**
 * The state of one test broker or test cluster: its nodes, and everything that outlives their restarts.
 *
 * A node that runs without a harness loads nothing from this folder.
 */

import type { NodeServices } from "@chronik-effect/server/admin/AdminServer.ts"
import { Deferred, Effect, Exit } from "effect"
import { Claims } from "../rules/Claims.ts"
import { callerSignal } from "./CallerSignal.ts"
import { watchClaims } from "./ClaimWatch.ts"
import type { ClientConnection } from "./ClientConnection.ts"
import { Clock } from "./Clock.ts"
import type { Detour } from "./Detours.ts"
import { FaultTable } from "./FaultTable.ts"
import { skipProducerIds } from "./IssuedIds.ts"
import { watchJobFailures } from "./JobFailures.ts"
import type { Caller } from "./KitClient.ts"
import { RequestLog } from "./RequestLog.ts"
import type { TestNode } from "./TestNode.ts"
import { Turns } from "./Turns.ts"
import { limited, WaitTimeoutError } from "./WaitLimit.ts"

type Hook = () => void | Promise<void>

/** The default timeout of a wait. It leaves time for the report within a test runner's limit of 5 s. */
export const WAIT_TIMEOUT_MS = 4_000

export class Harness {
  readonly clock = new Clock()
  /** All nodes, including those that are down. */
  readonly nodes: Array<TestNode> = []
  waitTimeoutMs: number = WAIT_TIMEOUT_MS
  /** The longest wait of a Fetch. Undefined leaves the wait to the client. */
  fetchWaitMsMax: number | undefined = 100
  /** Whether the nodes reject and wait as a default Kafka does. */
  isStrict = false
  /** Replaces the client of a single node. */
  clusterClient: Caller | undefined = undefined
  readonly requests: RequestLog = new RequestLog()
  readonly faults: FaultTable = new FaultTable(() => this.changed())
  /** The clients' open connections that have sent a request. */
  readonly connections: Set<ClientConnection> = new Set()
  readonly claims: Claims = new Claims()
  readonly detours: Set<Detour> = new Set()
  /** The group of each queue worker by its member id. A worker stays here, because its hooks can outlast its membership. */
  readonly workers: Map<unknown, string> = new Map()
  /** A summary of each distinct failure, by group, in the order of their last occurrences. */
  readonly printedFailures: Map<string, Map<string, string>> = new Map()
  nextConnectionId = 1
  /** How often a wait has skipped a backoff. */
  skippedBackoffs = 0
  #nextChange: Deferred.Deferred<void> | undefined = undefined
  readonly #turns = new Turns()
  readonly #resetHooks: Array<Hook> = [() => this.faults.clear(), () => this.requests.clear()]
  readonly #seedHooks: Array<Hook> = []
  readonly #closeHooks: Array<Hook> = []
  #lastReset: Promise<unknown> | undefined = undefined
  #closing: Promise<void> | undefined = undefined
  readonly #closed = Deferred.makeUnsafe<void>()
  /** Completes when `close` is called. */
  readonly closed: Effect.Effect<void> = Deferred.await(this.#closed)

  constructor() {
    watchClaims(this)
    watchJobFailures(this)
  }

  get isClosed(): boolean {
    return Deferred.isDoneUnsafe(this.#closed)
  }

  checkOpen(): void {
    if (this.isClosed) throw new Error("The broker is closed. Start a new one.")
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
    this.checkOpen()
    const node = this.nodes.find(({ isServing }) => isServing)
    if (node === undefined) throw new Error("No node is running. Restart one, or start a new broker.")
    return node
  }

  /** Runs an effect with the services of a serving node. If the only node is restarting, it waits for that. */
  async run<A, E>(effect: Effect.Effect<A, E, NodeServices>): Promise<A> {
    while (this.#isRestarting) await Effect.runPromise(this.nextChange())
    return this.servingNode().run(effect)
  }

  /** Registers what a part forgets at a reset. The hook runs while all nodes are down. */
  onReset(hook: Hook): void {
    this.#resetHooks.push(hook)
  }

  /** Registers what a part creates after `start` and after each reset. The nodes are running, and clients still wait. */
  onSeed(hook: Hook): void {
    this.#seedHooks.push(hook)
  }

  /** Registers what a part releases at `close`. The hook runs before the nodes stop. */
  onClose(hook: Hook): void {
    this.#closeHooks.push(hook)
  }

  /**
   * Runs a step after the starts, resets and other steps that were called before it. Fails after `close`.
   * The step of a canceled call does not begin. One that has begun runs to its end, so that no node is left half started.
   */
  async inTurn<A>(step: () => Promise<A>): Promise<A> {
    this.checkOpen()
    const signal = callerSignal()
    return this.#turns.take(() => {
      signal?.throwIfAborted()
      return step()
    })
  }

  /** Starts all nodes for the first time, and runs the `onSeed` hooks. Closes the harness if that fails. */
  async start(): Promise<void> {
    try {
      await this.inTurn(() => this.#seeded(() => Promise.all(this.nodes.map((node) => node.start()))))
    } catch (error) {
      // The reason for the failed start says more than a failure of the cleanup. A node that hangs may never close.
      const closed = Promise.allSettled([this.close()])
      if (!(error instanceof WaitTimeoutError)) await closed
      throw error
    }
  }

  /** Returns all nodes to their state after `start`, on the same ports. Nodes that are down start again. */
  reset(): Promise<void> {
    const reset = this.#reset()
    const settled = Promise.allSettled([reset]).then(() => {
      if (this.#lastReset === settled) this.#lastReset = undefined
    })
    this.#lastReset = settled
    return reset
  }

  /**
   * Waits for pending resets, and for a restart of the only node. A call that ran during a reset could miss a topic, or
   * auto-create it before a hook does.
   */
  async afterRestarts(): Promise<void> {
    while (this.#lastReset !== undefined || this.#isRestarting) {
      await (this.#lastReset ?? Effect.runPromise(this.nextChange()))
    }
  }

  get #isRestarting(): boolean {
    return !this.nodes.some(({ isServing }) => isServing) && this.nodes.some(({ willServe }) => willServe)
  }

  #reset(): Promise<void> {
    return this.inTurn(async () => {
      const stored = this.nodes.find(({ memory }) => memory === undefined)
      if (stored !== undefined) {
        throw new Error(
          `reset() would delete the data in ${stored.values.dataDir}, so it works only without dataDir. To begin ` +
            "each test with that data, use startBroker({ from: directory })."
        )
      }
      await this.#seeded(async () => {
        await Promise.all(this.nodes.map((node) => node.erase()))
        const issued = this.nodes.flatMap((node) => node.issued ?? [])
        for (const node of this.nodes) node.values = { ...node.values, clusterId: issued[0]?.clusterId }
        this.clock.reset()
        for (const hook of this.#resetHooks) await hook()
        await Promise.all(this.nodes.map((node) => node.start()))
        const skip = skipProducerIds(Math.max(...issued.map(({ nextProducerId }) => nextProducerId)))
        await limited(this.nodes[0]!.run(skip), { what: "the controller to store the next producer id" })
      })
    })
  }

  /**
   * Rejects all pending waits and later calls. After the steps in progress, it stops all nodes and frees their ports.
   * Repeated calls return the same promise.
   */
  close(options: { readonly crash?: boolean } = {}): Promise<void> {
    Deferred.doneUnsafe(this.#closed, Exit.void)
    this.#closing ??= this.#turns.take(async () => {
      try {
        for (const hook of this.#closeHooks) await hook()
      } finally {
        await Promise.all(this.nodes.map((node) => node.close(options)))
        // The bundle then saves the code that the test has compiled.
        process.emit("chronik-effect:test-ended")
      }
    })
    return this.#closing
  }

  /** Clients wait until the hooks have run. Otherwise a client could auto-create a topic before a hook creates it. */
  async #seeded(start: () => Promise<unknown>): Promise<void> {
    for (const { sockets } of this.nodes) sockets.holdClients(true)
    try {
      await start()
      // The hooks make calls that fail once `close` has been called.
      for (const hook of this.#seedHooks) {
        if (this.isClosed) return
        await hook()
      }
    } finally {
      for (const { sockets } of this.nodes) sockets.holdClients(false)
    }
  }
}
