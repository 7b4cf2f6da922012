/** The entry of the engine's bundle (`api/Engine.ts`). Only `index.ts` imports it. */
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { clientOptionsOf } from "@chronik-effect/queue/api/ClientOptions.ts"
import type { ConnectOptions } from "@chronik-effect/queue/api/Types.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import type { Consumer, Engine } from "./api/Engine.ts"
import { GroupConsumer } from "./engine/GroupConsumer.ts"
import { CLOSED, problemOf, run } from "./engine/Problems.ts"
import { startScan } from "./engine/RangeScan.ts"
import { Sends } from "./engine/Sends.ts"

function engineOf(client: KafkaClient, scope: Scope.Closeable): Engine {
  const sends = new Sends(new BatchingProducer(client, scope))
  const consumers = new Set<Consumer>()
  let isClosing = false
  return {
    send: sends.send,
    join: (options) => {
      if (isClosing) throw CLOSED
      const consumer = new GroupConsumer(client, options)
      consumers.add(consumer)
      void Promise.allSettled([consumer.ended]).then(() => consumers.delete(consumer))
      return consumer
    },
    scan: (options) => {
      if (scope.state._tag === "Closed") throw CLOSED
      return startScan(client, scope, options)
    },
    close: async () => {
      isClosing = true
      // Running handlers may still send. Each consumer's own effect reports its failure.
      for (const consumer of consumers) consumer.stop()
      await Promise.allSettled(Array.from(consumers, ({ ended }) => ended))
      await run(Effect.andThen(sends.close, Scope.close(scope, Exit.void)))
    }
  }
}

/** Rejects if no broker accepts the connection. */
export async function connectEngine(options: ConnectOptions): Promise<Engine> {
  const scope = Scope.makeUnsafe()
  const clientOptions = clientOptionsOf("Topics.layer()", {
    ...options,
    clientId: options.clientId ?? "chronik-effect-topics"
  })
  const connect = makeKafkaClient(clientOptions).pipe(
    Effect.tap((client) => client.retry(() => client.metadata([]))),
    Effect.map((client) => engineOf(client, scope)),
    Effect.mapError(problemOf),
    Scope.provide(scope),
    Effect.onError(() => Scope.close(scope, Exit.void))
  )
  return await Effect.runPromise(connect, { signal: options.signal })
}
