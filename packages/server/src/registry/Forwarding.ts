/**
 * Carries the `WriteSchemas` call between nodes. A call uses a tunnel over the peer port, so it needs no address or
 * credentials of the other node's registry. Only a cluster node loads this module.
 *
 * A tunnel carries one call at a time. It is kept for another call for as long as any write is being forwarded.
 */

import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/client/io/NetClient.ts"
import { type WriteFailed, WriteSchemas } from "@chronik-effect/core/peer/RegistryRpcs.ts"
import { Deferred, Effect, type Fiber, Schema, type Scope, Semaphore } from "effect"
import type { RegistryRequest, RegistryResponse } from "../client/schemas/RegistryTransport.ts"
import type { PeerTunnels } from "../peer/Peers.ts"
import { writeFailed } from "./SchemaWriter.ts"
import type { Forward } from "./Writes.ts"

const Payload = Schema.fromJsonString(WriteSchemas.payloadSchema)
const Reply = Schema.fromJsonString(Schema.Union([WriteSchemas.successSchema, WriteSchemas.errorSchema]))

const text = new TextDecoder()

/** A node closes connections if too many are in their handshake (`UNAUTHENTICATED_MAX`). */
const HANDSHAKES_MAX = 2

class Tunnel {
  readonly node: number
  socket: ClientSocket | undefined
  received = Deferred.makeUnsafe<Uint8Array, WriteFailed>()
  isClosed = false

  constructor(node: number) {
    this.node = node
  }

  readonly handlers: ClientSocketHandlers = {
    data: (bytes) => Deferred.doneUnsafe(this.received, Effect.succeed(bytes)),
    closed: (reason) => {
      this.isClosed = true
      Deferred.doneUnsafe(
        this.received,
        Effect.fail(writeFailed(`node ${this.node} did not respond: ${reason}`, false))
      )
    }
  }
}

export const makeForward = (tunnels: Pick<PeerTunnels["Service"], "open">): Forward => {
  const handshakes = Semaphore.makeUnsafe(HANDSHAKES_MAX)
  const idle: Array<Tunnel> = []
  let calls = 0
  const reuse = (node: number): Tunnel | undefined => {
    for (let tunnel = idle.pop(); tunnel !== undefined; tunnel = idle.pop()) {
      if (tunnel.node === node && !tunnel.isClosed) return tunnel
      tunnel.socket?.close()
    }
    return undefined
  }
  return Effect.fnUntraced(function* (
    node: number,
    { method, url, body }: RegistryRequest
  ): Effect.fn.Return<RegistryResponse, WriteFailed, Scope.Scope> {
    let tunnel = new Tunnel(node)
    let isReusable = false
    yield* Effect.acquireRelease(
      Effect.sync(() => calls++),
      () =>
        Effect.sync(() => {
          if (isReusable) idle.push(tunnel)
          else tunnel.socket?.close()
          if (--calls === 0) for (const { socket } of idle.splice(0)) socket?.close()
        })
    )
    const connect = Effect.gen(function* () {
      tunnel = reuse(node) ?? tunnel
      tunnel.socket ??= yield* tunnels.open(node, "schemas", tunnel.handlers)
      return tunnel.socket
    }).pipe(Effect.mapError(({ message }) => writeFailed(message.replace(/\.$/, ""))))
    tunnel = reuse(node) ?? tunnel
    const socket = tunnel.socket ?? (yield* handshakes.withPermit(connect))
    socket.write([Buffer.from(Schema.encodeSync(Payload)({ method, url, ...(body !== undefined && { body }) }))])
    const reply = Schema.decodeSync(Reply)(text.decode(yield* Deferred.await(tunnel.received)))
    if ("_tag" in reply) return yield* Effect.fail(reply)
    tunnel.received = Deferred.makeUnsafe()
    isReusable = reply.isReusable === true
    return { status: reply.status, body: reply.body }
  }, Effect.scoped)
}

/** Returns the accepting end of a tunnel. The write is abandoned if the caller closes the tunnel. */
export const acceptTunnel =
  (
    handle: (request: RegistryRequest) => Effect.Effect<RegistryResponse, WriteFailed>,
    fork: (effect: Effect.Effect<void>) => Fiber.Fiber<void>
  ) =>
  ({ data, closed }: ClientSocketHandlers): ClientSocket => {
    let isBusy = false
    let call: Fiber.Fiber<void> | undefined
    const respond = (reply: RegistryResponse | WriteFailed): void => {
      isBusy = false
      data(Buffer.from(Schema.encodeSync(Reply)("_tag" in reply ? reply : { ...reply, isReusable: true })))
    }
    return {
      write: ([payload]) => {
        if (isBusy) return
        isBusy = true
        call = Schema.decodeEffect(Payload)(text.decode(payload)).pipe(
          Effect.flatMap((request) => Effect.catch(handle(request), Effect.succeed)),
          Effect.map(respond),
          Effect.tapDefect((defect) => Effect.logError("A forwarded write to the schema registry failed", defect)),
          Effect.catch(({ message }) => Effect.logWarning(`A node forwarded a malformed write: ${message}`)),
          Effect.onError(() => Effect.sync(() => closed("the write has failed"))),
          fork
        )
      },
      bufferedBytes: () => 0,
      close: () => call?.interruptUnsafe()
    }
  }
