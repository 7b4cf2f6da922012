/**
 * Runs admin calls on an `effect/rpc` server, independent of the transport. Each HTTP request is a separate RPC client.
 *
 * Responses go through `respond`, which completes when the reader has capacity. This backpressure slows a stream to the
 * speed of its reader, so nothing piles up in between.
 */
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect, Option, Queue, type Scope } from "effect"
import { type RpcMessage, RpcSerialization, RpcServer } from "effect/rpc"
import { type HandlerServices, handlers } from "./AdminHandlers.ts"
import { rejectionOf } from "./InvalidCalls.ts"

export interface Caller {
  readonly respond: (message: RpcMessage.FromServerEncoded) => Effect.Effect<void>
  /** Called for an unknown call or an invalid payload, before the response is sent. */
  readonly invalid?: (message: string) => void
  /** Called when all calls have completed. */
  readonly done: () => void
}

export interface AdminCalls {
  /** Handles the messages in order. Call `disconnect` when the responses are no longer needed. */
  readonly submit: (caller: Caller, messages: ReadonlyArray<RpcMessage.FromClientEncoded>) => { disconnect: () => void }
}

export const makeAdminCalls: Effect.Effect<AdminCalls, never, HandlerServices | Scope.Scope> = Effect.gen(function* () {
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
  yield* RpcServer.make(AdminRpcs, {
    spanPrefix: "admin",
    disableFatalDefects: true,
    onInvalidRequest: ({ clientId, message }) => Effect.sync(() => callers.get(clientId)?.invalid?.(message))
  }).pipe(
    Effect.provideService(RpcServer.Protocol, protocol),
    Effect.provide(AdminRpcs.toLayer(handlers)),
    Effect.forkScoped({ startImmediately: true })
  )
  const run = Effect.runForkWith(yield* Effect.context<never>())
  let next = 0
  return {
    submit: (caller, messages) => {
      const id = next++
      callers.set(id, caller)
      const handle = (message: RpcMessage.FromClientEncoded) => {
        const rejection = rejectionOf(message)
        return rejection === undefined ? receive(id, message) : caller.respond(rejection)
      }
      run(Effect.forEach([...messages, { _tag: "Eof" } as const], handle, { discard: true }))
      return {
        disconnect: () => {
          if (callers.delete(id)) Queue.offerUnsafe(disconnects, id)
        }
      }
    }
  }
})
