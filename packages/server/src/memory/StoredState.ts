/** The node's `MemoryAccount`, with the limit that follows from its memory, and the log line about its rejections. */
import { fullMessage, LIMIT_CONFIG, MemoryAccount } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { type Caller, callerText } from "@chronik-effect/core/memory/RecentAdders.ts"
import type { StateKind } from "@chronik-effect/core/memory/StateKinds.ts"
import { storedStateBudget } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Clock, Context, Effect, Layer } from "effect"
import type { NodeConfigShape } from "../config/NodeConfig.ts"

const LOG_INTERVAL_MS = 60_000

export interface StoredStateShape {
  readonly account: MemoryAccount
}

/** A component that is built without a node, as in a test, has no limit. */
export const StoredState: Context.Reference<StoredStateShape> = Context.Reference("chronik/StoredState", {
  defaultValue: () => ({ account: new MemoryAccount({ limitBytes: Number.MAX_SAFE_INTEGER }) })
})

export const layerStoredState = (
  { broker, peers }: NodeConfigShape,
  memoryBytes: number,
  heapBytes: number = memoryBytes
): Layer.Layer<never> =>
  Layer.effect(
    StoredState,
    Effect.gen(function* () {
      const runFork = Effect.runForkWith(yield* Effect.context())
      const clock = yield* Clock.Clock
      const budget = storedStateBudget(memoryBytes, heapBytes, peers !== undefined)
      const configured = broker.integer(LIMIT_CONFIG)
      const limitBytes = configured === 0 ? budget.limitBytes : configured
      const quietUntil = new Map<StateKind, number>()
      // The responses to a join, a commit and InitProducerId have no field for a message.
      const onRejected = (kind: StateKind, caller: Caller | undefined): void => {
        const nowMs = clock.currentTimeMillisUnsafe()
        if (nowMs < (quietUntil.get(kind) ?? 0)) return
        quietUntil.set(kind, nowMs + LOG_INTERVAL_MS)
        const request = caller === undefined ? "a request" : `a request from ${callerText(caller)}`
        runFork(Effect.logWarning(`Rejected ${request}. ${fullMessage(kind, "this node", limitBytes)}`))
      }
      return { account: new MemoryAccount({ limitBytes, usableBytes: budget.usableBytes, onRejected }) }
    })
  )
