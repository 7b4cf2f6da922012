/** The node's `MemoryAccount`, with the limit that follows from its memory, and the log line about its rejections. */
import {
  type AccountOptions,
  type Ledger,
  LIMIT_CONFIG,
  MemoryAccount,
  type Tenancy
} from "@chronik-effect/core/memory/MemoryAccount.ts"
import { type Caller, callerText } from "@chronik-effect/core/memory/RecentAdders.ts"
import type { StateKind } from "@chronik-effect/core/memory/StateKinds.ts"
import { divideHeap } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Clock, Context, Effect, Layer, type Scope, Semaphore } from "effect"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import type { Observability } from "../observe/Observability.ts"
import { watchHeap } from "./HeapWatch.ts"

const LOG_INTERVAL_MS = 60_000
const UNLIMITED = Number.MAX_SAFE_INTEGER

export interface StoredStateShape {
  readonly account: MemoryAccount
  /** Adds a holder to the account, until the scope closes. It is loading until it says otherwise. */
  readonly openLedger: (tenancy?: () => Tenancy) => Effect.Effect<Ledger, never, Scope.Scope>
  /** A log's replay holds its tombstones, and values that later ones replace, so the logs take turns. */
  readonly loading: Semaphore.Semaphore
  /** The heap's room for the partitions of fetches. The fetch handler sets `used`. */
  readonly fetchTargets: { readonly max: number; used: () => number }
}

export const makeStoredState = (options: AccountOptions & { readonly fetchTargets: number }): StoredStateShape => {
  const account = new MemoryAccount(options)
  return {
    account,
    openLedger: (tenancy) =>
      Effect.acquireRelease(
        Effect.sync(() => account.open(tenancy)),
        (ledger) => Effect.sync(() => account.close(ledger))
      ),
    loading: Semaphore.makeUnsafe(1),
    fetchTargets: { max: options.fetchTargets, used: () => 0 }
  }
}

export class StoredState extends Context.Service<StoredState, StoredStateShape>()("chronik/StoredState") {
  /** For a part that a test starts without a node. */
  static readonly layerUnlimited: Layer.Layer<StoredState> = Layer.sync(StoredState, () =>
    makeStoredState({ limitBytes: UNLIMITED, cacheBytes: UNLIMITED, fetchTargets: UNLIMITED })
  )
}

interface Host {
  readonly memoryBytes: number
  readonly heapBytes?: number
  readonly watchesHeap?: boolean
}

export const layerStoredState = (
  { broker, peers }: NodeConfigShape,
  { memoryBytes, heapBytes = memoryBytes, watchesHeap }: Host
): Layer.Layer<StoredState, never, Observability> =>
  Layer.effect(
    StoredState,
    Effect.gen(function* () {
      const runFork = Effect.runForkWith(yield* Effect.context())
      const clock = yield* Clock.Clock
      const budget = divideHeap(memoryBytes, heapBytes, peers !== undefined)
      const limitBytes = broker.integer(LIMIT_CONFIG) || budget.limitBytes
      const quietUntil = new Map<StateKind, number>()
      // The responses to a join, a commit and InitProducerId have no field for a message.
      const onRejected = (kind: StateKind, caller: Caller | undefined): void => {
        const nowMs = clock.currentTimeMillisUnsafe()
        if (nowMs < (quietUntil.get(kind) ?? 0)) return
        quietUntil.set(kind, nowMs + LOG_INTERVAL_MS)
        const request = caller === undefined ? "a request" : `a request from ${callerText(caller)}`
        runFork(Effect.logWarning(`Rejected ${request}. ${stored.account.fullMessage(kind, "this node")}`))
      }
      const isHeapFull = watchesHeap ? yield* watchHeap(budget.reachableBytes) : undefined
      const stored = makeStoredState({ ...budget, limitBytes, isHeapFull, onRejected })
      return stored
    })
  )
