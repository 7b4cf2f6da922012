/**
 * Runs admin calls on an `effect/rpc` server, independent of the transport. Each HTTP request is a separate RPC client.
 *
 * Responses go through `respond`, which completes when the reader has capacity. This backpressure slows a stream to the
 * speed of its reader, so nothing piles up in between.
 */

import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { Context, Effect, type Layer, Option, Queue, type Scope } from "effect"
import { type Rpc, type RpcGroup, type RpcMessage, RpcSerialization, RpcServer } from "effect/rpc"
import type { RegistryPort } from "../../network/RegistryPort.ts"
import { type HandlerServices, handlersFor } from "../handlers/AdminHandlers.ts"
import { nodeRegistry } from "../handlers/NodeRegistry.ts"
import { WarnCaller } from "../handlers/PlanHandlers.ts"
import { type OpenStreams, ReportFindings } from "../handlers/RecordHandlers.ts"
import { rejectionOf, withNullInput } from "./InvalidCalls.ts"
import type { Fault } from "./Responses.ts"

export interface Caller {
  readonly respond: (message: RpcMessage.FromServerEncoded) => Effect.Effect<void>
  /** Called for an unknown call or an invalid payload, before the response is sent. */
  readonly invalid?: (message: string) => void
  /** Called before the first item of a `Records` stream, even if it has no findings. */
  readonly found?: (findings: ReadonlyArray<Finding>) => void
  /** Called when all calls have completed. */
  readonly done: () => void
  /** Further services for the handlers. */
  readonly context?: Context.Context<never>
}

/** Fields that a node adds to the message that ends a call. A client ignores those that it does not know. */
interface Remarks {
  readonly warning?: string
  readonly findings?: ReadonlyArray<Finding>
}

export interface AdminCalls {
  /** Handles the messages in order. Call `disconnect` when the responses are no longer needed. */
  readonly submit: (caller: Caller, messages: ReadonlyArray<RpcMessage.FromClientEncoded>) => { disconnect: () => void }
}

/** The calls of one `RpcGroup`, as the admin port serves them. */
export interface CallGroup {
  readonly rpcs: ReadonlyMap<string, Rpc.AnyWithProps>
  /** The read-only calls. */
  readonly views: ReadonlyMap<string, Rpc.Any>
  readonly calls: Effect.Effect<AdminCalls, Fault>
}

/** Runs an RPC server for the group until the scope closes. */
export const serveCalls = Effect.fnUntraced(function* <Rpcs extends Rpc.Any & Rpc.AnyWithProps, R>(
  group: RpcGroup.RpcGroup<Rpcs>,
  layer: Layer.Layer<Rpc.ToHandler<Rpcs>, never, R>
) {
  const callers = new Map<number, Caller>()
  const disconnects = yield* Queue.make<number>()
  let receive!: (clientId: number, message: RpcMessage.FromClientEncoded) => Effect.Effect<void>
  const protocol = yield* RpcServer.Protocol.make((write) => {
    receive = write
    return Effect.succeed({
      disconnects,
      send: (id, message) => callers.get(id)?.respond(message) ?? Effect.void,
      end: (id) => Effect.sync(() => callers.get(id)?.done()),
      clientIds: Effect.sync(() => new Set(callers.keys())),
      initialMessage: Effect.succeed(Option.none()),
      supportsAck: false,
      supportsTransferables: false,
      supportsSpanPropagation: true,
      supportsNotifications: true,
      codecFor: RpcSerialization.ndjson.codecFor
    })
  })
  yield* RpcServer.make(group, {
    spanPrefix: "admin",
    disableFatalDefects: true,
    onInvalidRequest: ({ clientId, message }) => Effect.sync(() => callers.get(clientId)?.invalid?.(message))
  }).pipe(
    Effect.provideService(RpcServer.Protocol, protocol),
    Effect.provide(layer),
    Effect.forkScoped({ startImmediately: true })
  )
  const run = Effect.runForkWith(yield* Effect.context<never>())
  let next = 0
  return {
    submit: (caller, messages) => {
      const id = next++
      const remarks = new Map<RpcMessage.RequestEncoded["id"], Remarks>()
      const respond: Caller["respond"] = (message) =>
        caller.respond(message._tag === "Exit" ? { ...message, ...remarks.get(message.requestId) } : message)
      callers.set(id, { ...caller, respond })
      const handle = (message: RpcMessage.FromClientEncoded) => {
        const add = (more: Remarks): void => {
          if (message._tag === "Request") remarks.set(message.id, { ...remarks.get(message.id), ...more })
        }
        const report = (findings: ReadonlyArray<Finding>): void => {
          caller.found?.(findings)
          if (findings.length > 0) add({ findings })
        }
        const rejection = rejectionOf(group.requests, message)
        return rejection === undefined
          ? receive(id, withNullInput(group.requests, message)).pipe(
              Effect.provideService(WarnCaller, (warning) => add({ warning })),
              Effect.provideService(ReportFindings, report)
            )
          : caller.respond(rejection)
      }
      run(
        Effect.forEach([...messages, { _tag: "Eof" } as const], handle, { discard: true }).pipe(
          Effect.provideContext(caller.context ?? Context.empty())
        )
      )
      return {
        disconnect: () => {
          if (callers.delete(id)) Queue.offerUnsafe(disconnects, id)
        }
      }
    }
  } satisfies AdminCalls
})

/** Serves the calls with the node's own permissions. */
export const makeAdminCalls = (
  streams: OpenStreams = { count: 0 }
): Effect.Effect<AdminCalls, never, HandlerServices | Scope.Scope | RegistryPort> =>
  serveCalls(
    AdminRpcs,
    AdminRpcs.toLayer(Effect.flatMap(nodeRegistry, (registry) => handlersFor(undefined, registry, streams)))
  )
