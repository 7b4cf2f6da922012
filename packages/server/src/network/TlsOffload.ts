/** Decides where the TLS work of the Kafka listeners runs: in threads if `num.tls.threads` asks for them. */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { divideMemory } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { coreCount, memoryBytes } from "@chronik-effect/platform/runtime/Host.ts"
import { Effect, type Scope } from "effect"
import type { NetSocket } from "../io/net/Net.ts"
import type { TlsServer } from "../io/tls/TlsServer.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"

/** With fewer cores, the threads would take time from the event loop, and passing bytes to them is extra work. */
const CORES_MIN = 4
/** Beyond this number, the event loop cannot keep the threads busy. */
const THREADS_MAX = 4

export const tlsThreadCount = (cores: number, bytes: number): number =>
  cores < CORES_MIN ? 0 : Math.min(Math.floor(cores / 2), divideMemory(bytes).tlsThreads, THREADS_MAX)

export type Secure = (server: TlsServer, socket: NetSocket) => NetSocket

export const onEventLoop: Secure = (server, socket) => server.secure(socket)

/** Starts the `configured` number of threads, or `tlsThreadCount` for -1. They end when the scope closes. */
export const makeSecure = Effect.fnUntraced(function* (
  configured: number,
  warn: (message: string) => void
): Effect.fn.Return<Secure, never, NodeHealth | Scope.Scope> {
  const count = configured === -1 ? tlsThreadCount(coreCount(), memoryBytes()) : configured
  if (count === 0) return onEventLoop
  const { TlsThreads, transfersSockets } = yield* Effect.promise(() => import("../io/tls/TlsThreads.ts"))
  const health = yield* NodeHealth
  const raise = (reason: NodeReason): void => {
    health.raise(reason)
    warn(conditionOf(reason).message)
  }
  if (!transfersSockets()) raise({ _tag: "tls-threads-unavailable", state: "unsupported", configured })
  const onFailure = (cause: string) => raise({ _tag: "tls-threads-unavailable", state: "failed", cause })
  const threads = new TlsThreads({ count, warn, onFailure })
  yield* Effect.addFinalizer(() => Effect.promise(() => threads.close()))
  yield* Effect.promise(() => threads.start())
  return (server, socket) => threads.secure(server, socket)
})
