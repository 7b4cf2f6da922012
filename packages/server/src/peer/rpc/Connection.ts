/**
 * Both ends of a `requests` connection: an `RpcClient` and an `RpcServer` for `RequestRpcs`. The connection carries
 * nothing else, so a large or slow call cannot delay a vote or a heartbeat.
 */

import type { TunnelKind } from "@chronik-effect/core/peer/Handshake.ts"
import { type CallTag, type PayloadOf, PeerUnavailable, RequestRpcs } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/platform/net/NetClient.ts"
import { Cause, Deferred, Effect, type Fiber, type Scope, type Tracer } from "effect"
import { RpcClient, RpcMessage, RpcServer } from "effect/rpc"
import { asIdle } from "../../observe/Fibers.ts"
import { payloadCodec, serverProtocol } from "../PeerCalls.ts"
import { PING_MS } from "../PeerLink.ts"
import type { CallResult } from "../PeerRpc.ts"
import type { PeerTunnels } from "../Peers.ts"
import { FromClient, FromServer } from "./Envelopes.ts"
import type { Handlers } from "./Handlers.ts"

/** Bounds the memory for a peer that does not read. */
export const UNSENT_REQUESTS_MAX = 16 * 1024 * 1024

type Client = <Tag extends CallTag>(tag: Tag, payload: PayloadOf<Tag>) => CallResult<Tag>
export type Fork = (effect: Effect.Effect<unknown>) => Fiber.Fiber<unknown>

export const lost = (node: number, reason: string): PeerUnavailable =>
  new PeerUnavailable({ reason: "lost", message: `node ${node} did not respond: ${reason}` })

/** Opens a tunnel until the scope closes. A timeout can interrupt the handshake with a frozen node. */
export const openScoped = (
  tunnels: PeerTunnels["Service"],
  node: number,
  kind: TunnelKind,
  handlers: ClientSocketHandlers
): Effect.Effect<ClientSocket, PeerUnavailable, Scope.Scope> =>
  Effect.mapError(
    Effect.acquireRelease(tunnels.open(node, kind, handlers), ({ close }) => Effect.sync(close), {
      interruptible: true
    }),
    ({ code, message }) =>
      new PeerUnavailable({
        reason: code === "timeout" ? "silent" : "unreachable",
        message: endSentence(message, "")
      })
  )

/** The calling end. It is not reopened. */
export class Connection {
  readonly #node: number
  readonly #client = Deferred.makeUnsafe<Client, PeerUnavailable>()
  readonly #closed = Deferred.makeUnsafe<void>()
  #reason: string | undefined
  #socket: ClientSocket | undefined

  constructor(node: number) {
    this.#node = node
  }

  get isClosed(): boolean {
    return this.#reason !== undefined
  }

  readonly call: Client = (tag, payload) => {
    if ((this.#socket?.bufferedBytes() ?? 0) > UNSENT_REQUESTS_MAX) {
      const message = `node ${this.#node} has not read the earlier requests`
      return Effect.fail(new PeerUnavailable({ reason: "rejected", message }))
    }
    return Effect.catchCause(
      Effect.flatMap(Deferred.await(this.#client), (client) => client(tag, payload)),
      (cause): CallResult<typeof tag> => {
        if (Cause.hasFails(cause)) return Effect.failCause(cause)
        // The `RpcClient` interrupts its pending calls when it closes.
        if (!Cause.hasDies(cause)) return Effect.fail(lost(this.#node, this.#reason ?? "it is stopping"))
        return Effect.andThen(
          Effect.logWarning(`A ${tag} call to node ${this.#node} failed: ${Cause.pretty(cause)}`),
          Effect.fail(lost(this.#node, "the call or its response is invalid"))
        )
      }
    )
  }

  /** Fails all calls. Those that still wait for the handshake get `unsent`. */
  close(reason: string, unsent = new PeerUnavailable({ reason: "unreachable", message: reason })): void {
    this.#reason ??= reason
    // The calls go first, because `run` ends at once, and closes again with a reason of its own.
    Deferred.doneUnsafe(this.#client, Effect.fail(unsent))
    Deferred.doneUnsafe(this.#closed, Effect.void)
  }

  /** Connects, and completes when the connection has closed. */
  run(tunnels: PeerTunnels["Service"], fork: Fork, silenceMsMax: number): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      const codecFor = yield* payloadCodec
      const send = FromClient.sender((frame) => this.#socket?.write([frame]))
      let silentMs = 0
      const protocol = yield* RpcClient.Protocol.make((respond) => {
        const data = (frame: Uint8Array): void => {
          silentMs = 0
          // The library declares the encoded exit as JSON, whatever the codec.
          for (const message of FromServer.decode(frame))
            fork(respond(clientId, message as RpcMessage.FromServerEncoded))
        }
        let clientId = -1
        return Effect.map(
          openScoped(tunnels, this.#node, "requests", { data, closed: (reason) => this.close(reason) }),
          (socket) => {
            this.#socket = socket
            const write = (id: number, message: RpcMessage.FromClientEncoded) =>
              Effect.sync(() => {
                clientId = id
                send(message)
              })
            return { send: write, supportsAck: false, supportsTransferables: false, codecFor }
          }
        )
      })
      let nextId = 0
      const client = yield* RpcClient.make(RequestRpcs, {
        flatten: true,
        generateRequestId: () => RpcMessage.RequestId(nextId++)
      }).pipe(Effect.provideService(RpcClient.Protocol, protocol))
      // This protocol never fails with an `RpcClientError`.
      yield* Deferred.succeed(this.#client, client as unknown as Client)
      while (silentMs < silenceMsMax) {
        silentMs += PING_MS
        send(RpcMessage.constPing)
        yield* Effect.sleep(PING_MS)
      }
      this.close(`it has been silent for ${silentMs} ms`)
    }).pipe(
      Effect.catch((error) => Effect.sync(() => this.close(error.message, error))),
      Effect.raceFirst(Deferred.await(this.#closed)),
      Effect.ensuring(Effect.sync(() => this.close("this node is stopping"))),
      Effect.scoped,
      asIdle
    )
  }
}

/** Returns the accepting end. Closing it interrupts its calls. */
export const acceptConnection = (
  handlers: Handlers,
  fork: Fork,
  from: number,
  { data }: ClientSocketHandlers
): ClientSocket => {
  const to =
    <Tag extends CallTag>(tag: Tag) =>
    (payload: PayloadOf<Tag>, options: { readonly remoteParentSpan: Tracer.AnySpan | undefined }) =>
      handlers.run(from, tag, payload, options.remoteParentSpan)
  const layer = RequestRpcs.toLayer({
    Transaction: to("Transaction"),
    Share: to("Share"),
    WriteSchemas: to("WriteSchemas"),
    PlanRebuild: to("PlanRebuild"),
    ProducerAges: to("ProducerAges"),
    DescribeRelease: to("DescribeRelease"),
    Traces: to("Traces"),
    ReplicaWrites: to("ReplicaWrites"),
    WayInLog: to("WayInLog"),
    WayInGroups: to("WayInGroups"),
    OwnInFlight: to("OwnInFlight"),
    NewTraces: to("NewTraces"),
    SearchTraces: to("SearchTraces"),
    NodeWork: to("NodeWork"),
    MetadataTimes: to("MetadataTimes"),
    OwnTraffic: to("OwnTraffic"),
    OwnLoad: to("OwnLoad"),
    OwnMetrics: to("OwnMetrics"),
    OwnFibers: to("OwnFibers"),
    OwnEvents: to("OwnEvents"),
    CheckAccessChanges: to("CheckAccessChanges"),
    ArchivePollHome: to("ArchivePollHome"),
    ArchiveCut: to("ArchiveCut"),
    ArchiveUpload: to("ArchiveUpload"),
    ArchiveReport: to("ArchiveReport"),
    ArchiveSync: to("ArchiveSync")
  })
  const { protocol, take } = Effect.runSync(serverProtocol(FromServer.sender(data)))
  const server = RpcServer.make(RequestRpcs, { disableFatalDefects: true }).pipe(
    Effect.provideService(RpcServer.Protocol, protocol),
    Effect.provide(layer),
    fork
  )
  return {
    write: ([frame]) => {
      for (const message of FromClient.decode(frame)) {
        fork(take(from, message._tag === "Request" ? { ...message, headers: [] } : message))
      }
    },
    bufferedBytes: () => 0,
    close: () => server.interruptUnsafe()
  }
}
