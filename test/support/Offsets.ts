/** Reads one offset of one partition. The client itself takes only lists, so that no command can loop over partitions. */
import { LATEST, offsetsOn, type Query, readOffsets } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError, type Place } from "@chronik-effect/client/connection/Leaders.ts"
import * as Effect from "effect/Effect"

export const listOffset = (
  client: KafkaClient,
  topic: string,
  partition: number,
  timestamp: number,
  isolationLevel = 0
): Effect.Effect<number, ClientError> =>
  Effect.map(
    readOffsets(client, [{ topic, partition }], { offset: { timestamp, isolationLevel } }),
    ([found]) => found!.offset
  )

export const lastStableOffset = (
  client: KafkaClient,
  topic: string,
  partition: number
): Effect.Effect<number, ClientError> => listOffset(client, topic, partition, LATEST, 1)

/** Asks one broker once. */
export const offsetOn = (connection: Connection, place: Place, offset: Query): Effect.Effect<number, ClientError> =>
  Effect.flatMap(offsetsOn(connection, [place], { offset }), ([found]) =>
    isError(found) ? Effect.fail(found) : Effect.succeed(found!.offset)
  )
