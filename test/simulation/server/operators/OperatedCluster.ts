/** The cluster of an operator run, with the means to let time pass and to run commands against it. */
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Cause, Effect, Exit, type Scope } from "effect"
import { Violation } from "../../check/Checker.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import { type Client, ServerCluster } from "../ServerCluster.ts"
import { takeRan } from "../SimProcess.ts"

/** The interval at which the operator looks at the cluster. */
const LOOK_MS = 10
/** How long anything may take that has to succeed. */
export const PATIENCE_MS = 60_000

export class OperatedCluster {
  readonly kernel: Kernel
  readonly cluster: ServerCluster
  /** Called at each look. */
  onLook: () => void = () => {}
  #broken: unknown

  constructor(kernel: Kernel, nodes: number, broker: ReadonlyMap<string, string>) {
    this.kernel = kernel
    this.cluster = new ServerCluster(kernel, nodes, broker)
  }

  /** Traces and counts a case. */
  note(state: string, detail = ""): void {
    this.kernel.trace(-1, () => `${state} ${detail}`)
    this.kernel.cover(`operator.${state}`)
  }

  /** Ends the run at the next look. Callbacks use this, because a fiber would catch their exception. */
  fail(error: unknown): void {
    this.#broken ??= error
  }

  /** Lets time pass until `holds` returns true, but for at most `forMs`. Returns its last result. */
  within(forMs: number, holds: () => boolean): boolean {
    const endMs = this.kernel.nowMs() + forMs
    while (!holds()) {
      if (this.kernel.nowMs() >= endMs) return false
      this.#advance(Math.min(endMs, this.kernel.nowMs() + LOOK_MS))
    }
    return true
  }

  pass(ms: number): void {
    this.within(ms, () => false)
  }

  /** Lets time pass until `missing` returns undefined. Otherwise, the run has violated `rule`. */
  until(rule: string, missing: () => string | undefined): void {
    if (this.within(PATIENCE_MS, () => missing() === undefined)) return
    throw new Violation(rule, `after ${PATIENCE_MS} ms, ${missing()}`)
  }

  /** Runs an effect that must succeed in a client, which then exits. */
  finish<A, E>(what: string, effect: Effect.Effect<A, E, Scope.Scope>, client: Client = this.cluster.makeClient()): A {
    let end: Exit.Exit<A, E> | undefined
    client.run(effect, (exit) => {
      end = exit
    })
    this.within(2 * PATIENCE_MS, () => end !== undefined)
    if (end !== undefined && Exit.isSuccess(end)) return end.value
    throw new Violation("command-failed", `${what}: ${end === undefined ? "no result" : Cause.squash(end.cause)}`)
  }

  /** Like `finish`, with a Kafka client. */
  ask<A, E>(
    what: string,
    call: (kafka: KafkaClient) => Effect.Effect<A, E, Scope.Scope>,
    bootstrap: string = this.cluster.bootstrap
  ): A {
    return this.finish(
      what,
      Effect.flatMap(makeKafkaClient({ bootstrap, waitForBroker: true, timeoutMs: PATIENCE_MS }), call)
    )
  }

  #advance(untilMs: number): void {
    const { eventsMax } = this.kernel.options
    const end = this.kernel.run(untilMs, eventsMax, () => undefined)
    // No checker needs this list here, and it would keep every process in memory.
    takeRan()
    if (this.#broken !== undefined) throw this.#broken
    const [complaint] = this.cluster.complaints
    if (complaint !== undefined) throw new Violation("error-logged", complaint)
    if (end === "events") throw new Violation("busy loop", `${eventsMax} events did not reach ${untilMs} ms`)
    this.onLook()
  }
}
