/** The topic, config and cluster handlers over an in-memory metadata log, called through their codecs. Tests only. */

import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { type Codec, codecOf, type Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { Deadlines } from "@chronik-effect/server/actor/Deadlines.ts"
import type { NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { ClientQuotas } from "@chronik-effect/server/quota/ClientQuotas.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Effect, Layer, type Scope } from "effect"
import type { NodeConfigValues } from "../../src/config/NodeSettings.ts"
import type { Handler } from "../../src/handlers/request/Handler.ts"
import { type Ambient, withAmbient } from "../Ambient.ts"
import { layerManual, ManualLog, registration } from "../metadata/MetadataHarness.ts"
import { callerOf } from "./Caller.ts"

/** The behavior of a topic's partitions. By default they are ready immediately. */
export class Serving {
  waits = 0
  until: (topicId: string) => Effect.Effect<void> = () => Effect.void
  readonly layer = Layer.succeed(
    Partitions,
    Partitions.of({
      find: () => undefined,
      findById: () => undefined,
      serving: () => ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      readable: () => ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      readableById: () => ErrorCode.UNKNOWN_TOPIC_ID,
      servingById: () => ErrorCode.UNKNOWN_TOPIC_ID,
      leading: () => ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      leadingById: () => ErrorCode.UNKNOWN_TOPIC_ID,
      onStuck: () => () => {},
      replication: undefined,
      onLeadership: () => () => {},
      knows: () => false,
      knowsId: () => false,
      awaitServing: (topicId) =>
        Effect.suspend(() => {
          this.waits++
          return this.until(topicId)
        }),
      all: () => [],
      replicasCreated: () => 0
    })
  )
}

export interface World {
  readonly store: MetadataStore["Service"]
  readonly log: ManualLog
  readonly serving: Serving
}

/** Runs `body` on the cluster that these commands create. The local node is node 1. */
export const onCluster = <A, E>(
  options: { readonly config?: Partial<NodeConfigValues>; readonly commands?: ReadonlyArray<Command> },
  body: (
    world: World
  ) => Effect.Effect<A, E, Ambient | MetadataStore | NodeConfig | Partitions | ClientQuotas | Scope.Scope>
): Effect.Effect<A, unknown> => {
  const log = new ManualLog()
  const serving = new Serving()
  const cluster = ClientQuotas.layer.pipe(
    Layer.provideMerge(layerManual(log, options.config)),
    Layer.provideMerge(Deadlines.layer)
  )
  return Effect.gen(function* () {
    const store = yield* MetadataStore
    for (const command of options.commands ?? [registration(1)]) yield* store.propose(command)
    return yield* body({ store, log, serving })
  }).pipe(Effect.provide(Layer.mergeAll(cluster, serving.layer)), withAmbient, Effect.scoped)
}

const through = <A>(codec: Codec<A>, value: Partially<A>): A => {
  const writer = new Writer()
  codec.encode(writer, value as never)
  const bytes = Buffer.concat(writer.finish())
  const reader = new Reader(bytes, 0, bytes.length)
  return codec.decode(reader)
}

/** Sends the request and reads the response through the wire encoding of the version. */
export const ask = <Req, Res>(
  handler: Handler<Req, Res>,
  version: number,
  request: NoInfer<Partially<Req>>,
  principal?: Principal
): Effect.Effect<Res> => {
  const api: Api<Req, Res> = handler.api
  const context = callerOf(version, "test", principal)
  return handler
    .handle(through(codecOf(api.request, version), request), context)
    .pipe(Effect.map((response) => through(codecOf(api.response, version), response)))
}

export const versionsOf = (api: Api): ReadonlyArray<number> =>
  Array.from({ length: api.maxVersion - api.minVersion + 1 }, (_, i) => api.minVersion + i)
