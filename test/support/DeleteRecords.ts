import { deleteRecordsBelow } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import * as Effect from "effect/Effect"

/** Like `deleteRecordsBelow`, for one partition. */
export const deleteRecords = (
  client: KafkaClient,
  name: string,
  partition: number,
  offset: number
): Effect.Effect<number, ClientError> =>
  Effect.map(deleteRecordsBelow(client, name, [{ partition, offset }]), ([start]) => start!)
