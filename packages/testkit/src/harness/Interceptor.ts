/**
 * Stands between a test node's listener and its request handlers. It logs each client request, and lets the harness's
 * faults strike it (see `Exchange.ts`).
 *
 * A request that cannot be decoded is neither logged nor altered: the dispatcher deals with it as on any broker.
 */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import type { FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import type { ShareFetchRequest } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { NODE } from "@chronik-effect/core/security/Principal.ts"
import { Deadlines } from "@chronik-effect/server/actor/Deadlines.ts"
import { NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import { REQUEST_ELEMENTS_MAX } from "@chronik-effect/server/handlers/request/RequestBody.ts"
import type { Platform } from "@chronik-effect/server/Layers.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { type Connection, type Request, RequestHandler } from "@chronik-effect/server/network/RequestHandler.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Effect, Exit, Layer, Scope } from "effect"
import { partsOf, type Struct } from "../rules/Parts.ts"
import { SessionMirror } from "../rules/SessionMirror.ts"
import { ShareSessionMirror } from "../rules/ShareSessionMirror.ts"
import { ClientConnection, type QueuedRequest } from "./ClientConnection.ts"
import { removeShareMember } from "./Eviction.ts"
import { type Decoded, Exchange, type NodeAccess } from "./Exchange.ts"
import { remember } from "./ReadHistory.ts"
import type { TestNode } from "./TestNode.ts"

/** Returns whether a request comes from the kit, the admin API or another node. Those are never logged or altered. */
const isInternal = ({ connection }: Request): boolean => connection.principal.type === NODE

/** Decodes a copy of the body, because the log outlives the receive buffer. */
const decode = (
  request: Request,
  image: MetadataImage,
  { sessions, shareSessions }: NodeAccess
): Decoded | undefined => {
  const { apiKey, apiVersion, bytes, start, end } = request
  const api = apis.get(apiKey)
  if (api?.serves(apiVersion) !== true) return undefined
  const reader = new Reader(new Uint8Array(bytes.subarray(start, end)), 0, end - start, REQUEST_ELEMENTS_MAX)
  let body: Struct
  try {
    body = codecOf(api.request, apiVersion).decode(reader) as Struct
  } catch (cause) {
    if (cause instanceof ProtocolError) return undefined
    throw cause
  }
  const name = api.name as ApiName
  const wantsAllTopics = name === "Metadata" && body.topics === null
  const named = wantsAllTopics
    ? { topics: Array.from(image.topics(), ({ name }) => ({ name, topicId: ZERO_UUID })) }
    : body
  const whole = name === "ShareFetch" ? shareSessions.resolve(body as ShareFetchRequest) : named
  const parts = partsOf(name, whole, (topicId) => image.topicById(topicId)?.name)
  return { api, body, parts: name === "Fetch" ? sessions.resolve(body as FetchRequest, parts) : parts }
}

/** Returns a request that only waits for its turn. */
const unaltered = (node: NodeAccess, connection: ClientConnection, request: Request): QueuedRequest => {
  request.retain()
  const abandon = (): void => {
    if (connection.requests.delete(queued)) request.release()
  }
  const queued: QueuedRequest = {
    abandon,
    start: () => {
      node.handle(request)
      abandon()
      connection.passed()
    }
  }
  return queued
}

const makeEvict = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const scope = yield* Effect.scope
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const evict: NodeAccess["evict"] = (api, groupId, memberId, done) => {
    const remove =
      api === "ShareGroupHeartbeat"
        ? removeShareMember(groups, groupId, memberId)
        : Effect.map(
            groups.ask({ _tag: "Leave", groupId, members: [{ memberId, groupInstanceId: null }] }),
            ({ members }) => members[0]?.errorCode === ErrorCode.NONE
          )
    const leave = Effect.onExit(remove, (exit) => Effect.sync(() => done(Exit.isSuccess(exit) && exit.value)))
    runFork(Scope.provide(Effect.forkScoped(leave), scope))
  }
  return evict
})

const make = Effect.fnUntraced(function* ({ harness }: TestNode) {
  const handler = yield* RequestHandler
  const { image } = yield* MetadataStore
  const { nodeId } = yield* NodeConfig
  const clock = yield* Effect.clockWith(Effect.succeed)
  const node: NodeAccess = {
    harness,
    handle: handler.handle,
    deadlines: yield* Deadlines,
    sessions: new SessionMirror(),
    shareSessions: new ShareSessionMirror(),
    partitions: yield* Partitions,
    evict: yield* makeEvict
  }
  const connections = new Map<Connection, ClientConnection>()
  const connectionOf = ({ connection }: Request): ClientConnection => {
    const known = connections.getOrInsertComputed(
      connection,
      () => new ClientConnection(harness.nextConnectionId++, nodeId, connection)
    )
    harness.connections.add(known)
    return known
  }
  const forget = (connection: Connection): void => {
    const known = connections.get(connection)
    if (known === undefined) return
    connections.delete(connection)
    harness.connections.delete(known)
    known.disconnect()
  }
  yield* Effect.addFinalizer(() => Effect.sync(() => [...connections.keys()].forEach(forget)))
  return RequestHandler.of({
    ...handler,
    handle: (request) => {
      // The admin API's requests count too.
      if (request.apiKey === AlterShareGroupOffsetsApi.key) {
        remember(harness, ["share reset", decode(request, image(), node)?.parts[0]?.group ?? ""])
      }
      if (isInternal(request)) return handler.handle(request)
      harness.clock.received(request)
      const connection = connectionOf(request)
      const decoded = decode(request, image(), node)
      if (decoded === undefined) return connection.enqueue(unaltered(node, connection, request))
      const entry = harness.requests.arrived({
        api: decoded.api.name as ApiName,
        version: request.apiVersion,
        clientId: request.clientId,
        node: nodeId,
        connection: connection.id,
        time: clock.currentTimeMillisUnsafe(),
        request: decoded.body,
        parts: decoded.parts,
        bytes: request.end - request.start
      })
      connection.enqueue(new Exchange(node, connection, request, decoded, entry))
      harness.changed()
    },
    closed: (connection) => {
      forget(connection)
      handler.closed(connection)
    }
  })
})

export const layerInterceptor = (node: TestNode): NonNullable<Platform["interceptor"]> =>
  Layer.effect(RequestHandler, make(node))
