/** Reads a group's commits for one partition from `__consumer_offsets`, in order and with their timestamps. */

import { EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { decodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import { Effect } from "effect"
import type { Contact } from "../../support/cluster/Contact.ts"
import { listOffset } from "../../support/Offsets.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { ask } from "./Cluster.ts"

const OFFSETS = "__consumer_offsets"
const LAST = 20

export const commitsOf = (contact: Contact, groupId: string, partition: number): Promise<string> =>
  ask(contact, (client) =>
    Effect.gen(function* () {
      const found: Array<string> = []
      const { partitions } = yield* client.topic(OFFSETS)
      for (const { partitionIndex } of partitions) {
        const start = yield* listOffset(client, OFFSETS, partitionIndex, EARLIEST)
        const end = yield* listOffset(client, OFFSETS, partitionIndex, LATEST)
        for (const { offset, key, value } of yield* readPartition(client, OFFSETS, partitionIndex, start, end)) {
          const record = key === null ? undefined : decodeGroupRecord(key, value)
          if (record?._tag !== "Offset" || record.groupId !== groupId || record.partition !== partition) continue
          found.push(`${partitionIndex}/${offset}: ${JSON.stringify(record.value)}`)
        }
      }
      return found.slice(-LAST).join("\n")
    })
  )
