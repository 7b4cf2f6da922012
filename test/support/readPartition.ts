/**
 * Reads all values of a partition in order with the built-in client, which checks each batch's CRC. A value's index is
 * its offset, and an offset without a record stays empty.
 */

import { EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { type Contact, clientOptions } from "./cluster/Contact.ts"
import { listOffset } from "./Offsets.ts"
import { readPartition as readRecords } from "./ReadRecords.ts"

export const readPartition = (
  contact: Contact,
  topic: string,
  partition: number,
  { from = 0, end = Infinity } = {}
): Promise<ReadonlyArray<string>> =>
  Effect.runPromise(
    Effect.scoped(
      Effect.gen(function* () {
        const client = yield* makeKafkaClient({ ...clientOptions(contact), clientId: "read-back" })
        const first = Math.max(from, yield* listOffset(client, topic, partition, EARLIEST))
        const until = Math.min(end, yield* listOffset(client, topic, partition, LATEST))
        const values: Array<string> = []
        for (const record of yield* readRecords(client, topic, partition, first, until)) {
          values[record.offset] = record.value === null ? "" : Buffer.from(record.value).toString()
        }
        return values
      })
    )
  )
