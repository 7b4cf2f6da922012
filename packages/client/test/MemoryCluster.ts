/**
 * Three scripted brokers for a real client, without sockets and in virtual time. A test can thus give each request an
 * error, a partial response or no response, and a timeout costs nothing.
 */

import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { codecOf, type Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { MetadataApi, type MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { AnnouncementApi } from "@chronik-effect/core/protocol/private/Announcement.ts"
import type { Connect } from "@chronik-effect/platform/net/NetClient.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Cause, Clock, Effect, Exit, type Scope } from "effect"
import { EventLoop } from "../../../test/simulation/storage/EventLoop.ts"
import type { KafkaClientOptions } from "../src/connection/ClientOptions.ts"
import { type KafkaClient, makeKafkaClient } from "../src/connection/KafkaClient.ts"

export const NOW_MS = 1_700_000_000_000
const END_MICROS = 600_000_000

/** A node's port is its id. */
export const BROKERS = [1, 2, 3].map((nodeId) => ({ nodeId, host: "node", port: nodeId }))

/** A silent broker also leaves the connection's later requests without a response. */
export type Reply<Res> = Partially<Res> | "silent"

export interface Handler {
  readonly api: Api
  readonly respond: (request: never, node: number) => object | "silent"
  readonly maxVersion: number
}

export const on = <Req, Res>(
  api: Api<Req, Res>,
  respond: (request: Req, node: number) => NoInfer<Reply<Res>>,
  maxVersion: number = api.maxVersion
): Handler => ({ api, respond: respond as Handler["respond"], maxVersion })

type Partitions = NonNullable<Partially<MetadataResponse["topics"][number]>["partitions"]>

/** Takes the leader of each partition. */
export const ledBy = (...leaders: ReadonlyArray<number>): Partitions =>
  leaders.map((leaderId, partitionIndex) => ({
    partitionIndex,
    leaderId,
    leaderEpoch: 7,
    replicaNodes: [1, 2, 3],
    isrNodes: [1, 2, 3]
  }))

export const withTopics = (all: Readonly<Record<string, Partitions>>, maxVersion?: number): Handler =>
  on(
    MetadataApi,
    ({ topics }) => ({
      brokers: BROKERS,
      controllerId: 1,
      topics: (topics?.map(({ name }) => name!) ?? Object.keys(all)).map((name) =>
        name in all ? { name, partitions: all[name]! } : { name, errorCode: 3 }
      )
    }),
    maxVersion
  )

const DEFAULTS = [
  withTopics({}),
  on(FindCoordinatorApi, ({ coordinatorKeys }) => ({
    coordinators: coordinatorKeys.map((key) => ({ key, ...BROKERS[0]! }))
  }))
]

export interface Asked {
  readonly api: string
  readonly node: number
  readonly request: unknown
}

/** Adds each request to `asked`, and delivers its response `later`. */
export function transportOf(
  handlers: ReadonlyArray<Handler>,
  asked: Array<Asked>,
  later: (deliver: () => void, node: number) => void
): Connect {
  const features = handlers.findLast(({ api }) => api.key === AnnouncementApi.key)?.respond({} as never, 0) as
    | object
    | undefined
  const announcement: Handler = on(AnnouncementApi, () => ({
    ...features,
    apiKeys: offered(true),
    privateApiKeys: offered(false)
  }))
  const byKey = new Map([...DEFAULTS, ...handlers, announcement].map((handler) => [handler.api.key, handler]))
  const offered = (isPublic: boolean) =>
    [...byKey.values()]
      .filter(({ api }) => (apis.has(api.key) && api.reportedAs === undefined) === isPublic)
      .map(({ api, maxVersion }) => ({ apiKey: api.key, minVersion: api.minVersion, maxVersion }))
  return ({ port: node }, { data }) => {
    let isSilent = false
    const write = (parts: ReadonlyArray<Uint8Array>): void => {
      const frame = Buffer.concat(parts)
      const reader = new Reader(frame, 4, frame.length)
      const [key, version, correlationId] = [reader.int16(), reader.int16(), reader.int32(), reader.nullableString()]
      const { api, respond } = byKey.get(key)!
      if (api.requestHeaderVersion(version) === 2) reader.skipTags()
      const request = codecOf(api.request, version).decode(reader)
      if (api !== AnnouncementApi) asked.push({ api: api.name, node, request })
      const response = respond(request as never, node)
      isSilent ||= response === "silent"
      if (isSilent) return
      const bytes = Buffer.concat(encodeResponseFrame(api, version, correlationId, response))
      later(() => data(bytes), node)
    }
    return Effect.succeed({ write, bufferedBytes: () => 0, close: () => {} })
  }
}

function clockOf(loop: EventLoop): Clock.Clock {
  const millis = (): number => NOW_MS + Math.floor(loop.nowMicros / 1_000)
  const nanos = (): bigint => BigInt(millis()) * 1_000_000n
  return {
    currentTimeMillisUnsafe: millis,
    currentTimeMillis: Effect.sync(millis),
    currentTimeNanosUnsafe: nanos,
    currentTimeNanos: Effect.sync(nanos),
    monotonicTimeNanosUnsafe: nanos,
    monotonicTimeNanos: Effect.sync(nanos),
    sleep: loop.sleep
  }
}

export interface Played<A> {
  readonly result: A
  readonly asked: ReadonlyArray<Asked>
  /** The node of each connection that the client has opened. */
  readonly connections: ReadonlyArray<number>
  /** The virtual time that the call took, rounded down. */
  readonly seconds: number
}

interface PlayOptions extends Partial<KafkaClientOptions> {
  /** How long a node takes for its next response. With `Infinity`, it is frozen. */
  readonly delayMsOf?: (node: number) => number
}

/** Throws the call's error. The brokers offer only the APIs that have a handler, and an API's last handler counts. */
export function play<A>(
  handlers: ReadonlyArray<Handler>,
  call: (client: KafkaClient, connect: Connect) => Effect.Effect<A, unknown, Scope.Scope>,
  { delayMsOf = () => 0, ...options }: PlayOptions = {}
): Played<A> {
  const loop = new EventLoop()
  const asked: Array<Asked> = []
  const connections: Array<number> = []
  const transport = transportOf(handlers, asked, (deliver, node) => {
    const delayMs = delayMsOf(node)
    if (delayMs === 0) loop.after(0, deliver)
    else if (Number.isFinite(delayMs)) runtime.afterMillis(delayMs, deliver)
  })
  const connect: Connect = (to, socketHandlers) => {
    connections.push(to.port)
    return transport(to, socketHandlers)
  }
  const run = Effect.flatMap(makeKafkaClient({ bootstrap: "node:1", connect, ...options }), (client) =>
    call(client, connect)
  )
  const program = Effect.provideService(Effect.scoped(run), Clock.Clock, clockOf(loop))
  return loop.inside(() => {
    const fiber = Effect.runFork(program, { scheduler: loop.scheduler })
    while (fiber.pollUnsafe() === undefined && loop.nowMicros < END_MICROS) loop.turn(END_MICROS)
    const exit = fiber.pollUnsafe() ?? Exit.die(new Error("The call did not end within ten virtual minutes."))
    if (Exit.isFailure(exit)) throw Cause.squash(exit.cause)
    return { result: exit.value, asked, connections, seconds: Math.floor(loop.nowMicros / 1_000_000) }
  })
}

/** Returns the requests of one API. */
export const requestsOf = <Req>({ asked }: Pick<Played<unknown>, "asked">, api: Api<Req>): ReadonlyArray<Req> =>
  asked.flatMap((one) => (one.api === api.name ? [one.request as Req] : []))
