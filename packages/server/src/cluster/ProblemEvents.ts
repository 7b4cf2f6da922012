/** Writes a log line and an event whenever this node reports or clears a problem. */
import { Effect, type Scope } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { Events } from "../observe/EventLog.ts"
import { NodeHealth, type ProblemListener } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"

export const announceProblems: Effect.Effect<void, never, NodeConfig | Scope.Scope | Observability> = Effect.gen(
  function* () {
    const { nodeId: subject } = yield* NodeConfig
    const health = yield* NodeHealth
    const events = yield* Events
    const run = Effect.runForkWith(yield* Effect.context<never>())
    const announce: ProblemListener = ({ kind, message, topic, partition }, change) => {
      const name = topic === undefined ? kind : `${kind} on ${topic}-${partition}`
      const place = { ...(topic !== undefined && { topic }), ...(partition !== undefined && { partition }) }
      const isCleared = change === "cleared"
      const text = isCleared ? `Node ${subject}, ${name}: resolved.` : `Node ${subject}, ${name}: ${message}`
      events.add(isCleared ? "problem-cleared" : "problem", text, { subject, ...place })
      run(isCleared ? Effect.logInfo(text) : Effect.logWarning(text))
    }
    for (const problem of health.all) announce(problem, "reported")
    const stop = health.listen(announce)
    yield* Effect.addFinalizer(() => Effect.sync(stop))
  }
)
