/**
 * Carries the `WriteSchemas` call between nodes. A call uses a tunnel over the peer port, so it needs no address or
 * credentials of the other node's registry. Only a cluster node loads this module.
 *
 * A call has an id, which its reply repeats. An older release omits the id, and accepts only one call per tunnel. Calls
 * therefore share a tunnel only after a reply with an id. The tunnel stays open while any write is being forwarded.
 */

import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/client/io/NetClient.ts"
import { type WriteFailed, WriteSchemas } from "@chronik-effect/core/peer/RegistryRpcs.ts"
import { Effect, type Fiber, Result, Schema, Semaphore } from "effect"
import type { RegistryRequest, RegistryResponse } from "../client/schemas/RegistryTransport.ts"
import type { PeerTunnels } from "../peer/Peers.ts"
import { writeFailed } from "./SchemaWriter.ts"
import type { Forward } from "./Writes.ts"

const ID = { id: Schema.optional(Schema.Int) }
const Payload = Schema.fromJsonString(
  Schema.Union([
    Schema.Struct({ ...WriteSchemas.payloadSchema.fields, ...ID }),
    Schema.Struct({ withdrawn: Schema.Int })
  ])
)
const Reply = Schema.fromJsonString(
  Schema.Union([
    Schema.Struct({ ...WriteSchemas.successSchema.fields, ...ID }),
    Schema.Struct({ ...WriteSchemas.errorSchema.fields, ...ID })
  ])
)
const [encodePayload, decodePayload] = [Schema.encodeSync(Payload), Schema.decodeResult(Payload)]
const [encodeReply, decodeReply] = [Schema.encodeSync(Reply), Schema.decodeResult(Reply)]

/** A node closes connections if too many are in their handshake (`UNAUTHENTICATED_MAX`). */
export const NEW_TUNNELS_MAX = 4

const text = new TextDecoder()

/** The calling end of a tunnel. */
class Tunnel implements ClientSocketHandlers {
  socket: ClientSocket | undefined
  canBeShared = false
  readonly #node: number
  readonly #calls = new Map<number, (reply: Effect.Effect<RegistryResponse, WriteFailed>) => void>()
  #nextId = 0
  #failure: string | undefined

  constructor(node: number) {
    this.#node = node
  }

  readonly data = (bytes: Uint8Array): void => {
    const decoded = decodeReply(text.decode(bytes))
    if (Result.isFailure(decoded)) return this.closed(decoded.failure.message)
    const { id, ...reply } = decoded.success
    this.canBeShared = id !== undefined && this.#failure === undefined
    const resume = this.#calls.get(id ?? 0)
    this.#calls.delete(id ?? 0)
    resume?.("_tag" in reply ? Effect.fail(reply) : Effect.succeed(reply))
  }

  readonly closed = (reason: string): void => {
    this.canBeShared = false
    this.#failure = `node ${this.#node} did not respond: ${reason}`
    for (const resume of this.#calls.values()) resume(Effect.fail(writeFailed(this.#failure, false)))
    this.#calls.clear()
  }

  call({ method, url, body }: RegistryRequest): Effect.Effect<RegistryResponse, WriteFailed> {
    return Effect.callback((resume) => {
      if (this.#failure !== undefined) return resume(Effect.fail(writeFailed(this.#failure)))
      const id = this.#nextId++
      this.#calls.set(id, resume)
      this.#send({ id, method, url, ...(body !== undefined && { body }) })
      return Effect.sync(() => {
        this.#calls.delete(id)
        if (this.canBeShared) this.#send({ withdrawn: id })
      })
    })
  }

  #send(payload: typeof Payload.Type): void {
    this.socket!.write([Buffer.from(encodePayload(payload))])
  }
}

const forwardTo = (tunnels: Pick<PeerTunnels["Service"], "open">, node: number) => {
  const places = Semaphore.makeUnsafe(NEW_TUNNELS_MAX)
  let shared: Tunnel | undefined
  let calls = 0
  const share = (tunnel: Tunnel | undefined): void => {
    shared?.socket?.close()
    shared = tunnel
  }
  /** Makes the call through a new tunnel, unless it can return a shared one. */
  const callAlone = Effect.fnUntraced(
    function* (request: RegistryRequest) {
      if (shared?.canBeShared) return shared
      const tunnel = new Tunnel(node)
      tunnel.socket = yield* Effect.acquireRelease(
        Effect.mapError(tunnels.open(node, "schemas", tunnel), ({ message }) =>
          writeFailed(message.replace(/\.$/, ""))
        ),
        ({ close }) => Effect.sync(() => (tunnel.canBeShared && !shared?.canBeShared ? share(tunnel) : close())),
        { interruptible: true }
      )
      return yield* tunnel.call(request)
    },
    Effect.scoped,
    places.withPermits(1)
  )
  return (request: RegistryRequest): Effect.Effect<RegistryResponse, WriteFailed> =>
    Effect.acquireUseRelease(
      Effect.sync(() => calls++),
      () =>
        Effect.flatMap(callAlone(request), (got) => (got instanceof Tunnel ? got.call(request) : Effect.succeed(got))),
      () => Effect.sync(() => --calls === 0 && share(undefined))
    )
}

export const makeForward = (tunnels: Pick<PeerTunnels["Service"], "open">): Forward => {
  const byNode = new Map<number, ReturnType<typeof forwardTo>>()
  return (node, request) => {
    if (!byNode.has(node)) byNode.set(node, forwardTo(tunnels, node))
    return byNode.get(node)!(request)
  }
}

/** Returns the accepting end of a tunnel. A write is abandoned if the caller withdraws it, or closes the tunnel. */
export const acceptTunnel =
  (
    handle: (request: RegistryRequest) => Effect.Effect<RegistryResponse, WriteFailed>,
    fork: (effect: Effect.Effect<void>) => Fiber.Fiber<void>
  ) =>
  ({ data, closed }: ClientSocketHandlers): ClientSocket => {
    const calls = new Map<number | undefined, Fiber.Fiber<void>>()
    return {
      write: ([bytes]) => {
        const decoded = decodePayload(text.decode(bytes))
        if (Result.isFailure(decoded)) {
          fork(Effect.logWarning(`A node forwarded a malformed write: ${decoded.failure.message}`))
          return closed("the write is malformed")
        }
        if ("withdrawn" in decoded.success) {
          const call = calls.get(decoded.success.withdrawn)
          calls.delete(decoded.success.withdrawn)
          return call?.interruptUnsafe()
        }
        const { id, ...request } = decoded.success
        const call = Effect.catch(handle(request), Effect.succeed).pipe(
          Effect.map((reply) => data(Buffer.from(encodeReply({ ...reply, ...(id !== undefined && { id }) })))),
          Effect.tapDefect((defect) => Effect.logError("A forwarded write to the schema registry failed", defect)),
          fork
        )
        calls.set(id, call)
        call.addObserver((exit) => calls.delete(id) && exit._tag === "Failure" && closed("a write has failed"))
      },
      bufferedBytes: () => 0,
      close: () => {
        for (const call of calls.values()) call.interruptUnsafe()
      }
    }
  }
