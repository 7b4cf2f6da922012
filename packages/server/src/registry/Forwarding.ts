/**
 * Carries the `WriteSchemas` call between nodes. Each call opens a tunnel over the peer port, so it needs no address or
 * credentials of the other node's registry. Only a cluster node loads this module.
 */

import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/client/io/NetClient.ts"
import { type WriteFailed, WriteSchemas } from "@chronik-effect/core/peer/RegistryRpcs.ts"
import { Deferred, Effect, type Fiber, Schema, type Scope } from "effect"
import type { RegistryRequest, RegistryResponse } from "../client/schemas/RegistryTransport.ts"
import type { PeerTunnels } from "../peer/Peers.ts"
import { writeFailed } from "./SchemaWriter.ts"

const Payload = Schema.fromJsonString(WriteSchemas.payloadSchema)
const Reply = Schema.fromJsonString(Schema.Union([WriteSchemas.successSchema, WriteSchemas.errorSchema]))

const text = new TextDecoder()

export const forward = Effect.fnUntraced(function* (
  tunnels: PeerTunnels["Service"],
  node: number,
  { method, url, body }: RegistryRequest
): Effect.fn.Return<RegistryResponse, WriteFailed, Scope.Scope> {
  const received = Deferred.makeUnsafe<Uint8Array, WriteFailed>()
  const opened = tunnels.open(node, "schemas", {
    data: (bytes) => Deferred.doneUnsafe(received, Effect.succeed(bytes)),
    closed: (reason) =>
      Deferred.doneUnsafe(received, Effect.fail(writeFailed(`node ${node} did not respond: ${reason}`, false)))
  })
  const socket = yield* Effect.acquireRelease(
    Effect.mapError(opened, ({ message }) => writeFailed(message.replace(/\.$/, ""))),
    ({ close }) => Effect.sync(close),
    { interruptible: true }
  )
  socket.write([Buffer.from(Schema.encodeSync(Payload)({ method, url, ...(body !== undefined && { body }) }))])
  const reply = Schema.decodeSync(Reply)(text.decode(yield* Deferred.await(received)))
  return "_tag" in reply ? yield* Effect.fail(reply) : reply
}, Effect.scoped)

/** Returns the accepting end of a tunnel. The write is abandoned if the caller closes the tunnel. */
export const acceptTunnel =
  (
    handle: (request: RegistryRequest) => Effect.Effect<RegistryResponse, WriteFailed>,
    fork: (effect: Effect.Effect<void>) => Fiber.Fiber<void>
  ) =>
  ({ data, closed }: ClientSocketHandlers): ClientSocket => {
    let call: Fiber.Fiber<void> | undefined
    return {
      write: ([payload]) => {
        call ??= Schema.decodeEffect(Payload)(text.decode(payload)).pipe(
          Effect.flatMap((request) => Effect.catch(handle(request), Effect.succeed)),
          Effect.map((reply) => data(Buffer.from(Schema.encodeSync(Reply)(reply)))),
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
