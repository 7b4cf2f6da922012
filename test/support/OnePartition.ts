/** Requests about one partition, for tests that write their own. The client has only the forms for lists. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type BrokerAddress, keyOf } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { leadersOf, requireAll } from "@chronik-effect/client/connection/Leaders.ts"
import { asLeader, inRole } from "@chronik-effect/client/connection/Silence.ts"
import * as Effect from "effect/Effect"

export const leaderAddress = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partition: number,
  fresh = false
): Effect.fn.Return<BrokerAddress, ClientError> {
  yield* client.placement(topic, fresh)
  return (yield* Effect.flatMap(leadersOf(client, [{ topic, partition }]), requireAll))[0]!
})

/** Runs a call at the partition's leader. After a retriable error, it retries with fresh metadata. */
export const atLeader = <A>(
  client: KafkaClient,
  topic: string,
  partition: number,
  call: (connection: Connection) => Effect.Effect<A, ClientError>
): Effect.Effect<A, ClientError> =>
  client.retry((tries) =>
    Effect.flatMap(leaderAddress(client, topic, partition, tries > 0), (leader) =>
      inRole(asLeader(keyOf(leader), [{ topic, partition }]), Effect.flatMap(client.advertised(leader), call))
    )
  )
