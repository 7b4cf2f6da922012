/**
 * The clock by which the nodes of a test cluster judge each other.
 *
 * The nodes share one event loop with the test. While that loop is blocked, by a long computation, a debugger or an
 * overloaded host, no node can send a heartbeat, and by real time each node would find all others dead. This clock
 * follows real time, but advances by at most `STEP_MS_MAX` between two ticks of a timer. A timeout of 200 ms therefore
 * lasts at least 13 iterations of the event loop, and a heartbeat between reachable nodes needs about four.
 */

import { ClusterTiming } from "@chronik-effect/server/actor/ClusterTiming.ts"
import { supervise, withBackoff } from "@chronik-effect/server/actor/Supervisor.ts"
import { monotonicMicros } from "@chronik-effect/server/io/process/EventLoopTick.ts"
import { asIdle } from "@chronik-effect/server/observe/Fibers.ts"
import { makeObservability } from "@chronik-effect/server/observe/Observability.ts"
import { Effect, Layer } from "effect"

const TICK_MS = 10
const STEP_MS_MAX = 15

export class ClusterTime implements ClusterTiming {
  readonly raft = { electionTimeoutMs: 200, heartbeatMs: 40 }
  /** A fault that a test has injected must not slow down the next failover. */
  readonly extensionSessionsMax = 0
  /** Advancing the clock waits for the followers' high watermarks. */
  readonly replicas = { highWatermarkDelayMs: 20 }
  /** No other cluster can reach the node. */
  readonly listenMs = 0
  #realMicros = monotonicMicros()
  #nowMs = this.#realMicros / 1000
  #limitMs = this.#nowMs

  readonly msAt = (micros: number): number => {
    if (micros > this.#realMicros) {
      this.#nowMs = Math.min(this.#nowMs + (micros - this.#realMicros) / 1000, this.#limitMs)
      this.#realMicros = micros
    }
    return this.#nowMs
  }

  readonly #tick = Effect.sync(() => {
    this.#limitMs = this.msAt(monotonicMicros()) + STEP_MS_MAX
  })

  /** Gives a node this clock. Every node runs the timer, so the clock advances as long as any node does. */
  readonly layer: Layer.Layer<never> = Layer.merge(
    Layer.succeed(ClusterTiming, this),
    // The timer belongs to the kit, so the node does not list it.
    Layer.effectDiscard(
      supervise(
        { name: "cluster time", waits: { time: "the next tick" }, restart: withBackoff },
        Effect.forever(Effect.andThen(this.#tick, asIdle(Effect.sleep(TICK_MS))))
      )
    ).pipe(Layer.provide(Layer.syncContext(makeObservability)))
  )
}
