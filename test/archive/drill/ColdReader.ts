/** Reads the tiered topic from its start. The failing store may delay the reader, but must never make it skip a record. */

import assert from "node:assert/strict"
import { EARLIEST, EARLIEST_LOCAL } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { collectRecords, fetchOnce, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { Effect } from "effect"
import { listOffset } from "../../support/Offsets.ts"
import { atLeader } from "../../support/OnePartition.ts"
import { ACCOUNTS, type History } from "./History.ts"

const LIMITS = { maxBytes: 16_384, minBytes: 1, maxWaitMs: 500 }

/** Returns the number of committed records that were on no disk. */
export const readCold = Effect.fnUntraced(
  function* (client: KafkaClient, history: History, partition: number) {
    const topic = ACCOUNTS
    const localStart = yield* listOffset(client, topic, partition, EARLIEST_LOCAL)
    assert.equal(yield* listOffset(client, topic, partition, EARLIEST), 0, "offloading has moved the log's start")
    const { topicId } = yield* client.placement(topic)
    const records: Array<ReadRecord> = []
    const collect = collectRecords(records, (offset) => offset < localStart)
    for (let offset = 0; offset < localStart;) {
      const from = { topic, topicId, partition, offset, ...LIMITS }
      const fetched = yield* atLeader(client, topic, partition, (connection) => fetchOnce(connection, from))
      const next = visitBatches(fetched, offset, collect)
      assert(typeof next === "number", String(next))
      for (let pos = 0; offset < next; pos += RecordBatch.sizeInBytes(fetched.records, pos)) {
        assert.equal(RecordBatch.baseOffset(fetched.records, pos), offset, `${topic}-${partition} has a gap`)
        offset = RecordBatch.endOffset(fetched.records, pos)
      }
    }
    const found = new Map(records.map(({ offset, value }) => [Buffer.from(value!).toString(), offset]))
    for (const id of found.keys()) history.checkVisible(id)
    for (const { id, records, state, acknowledgedMs } of history.writes.values()) {
      const offset = records.find((one) => one.topic === topic && one.partition === partition)?.offset ?? localStart
      if (state === "sent" && acknowledgedMs < Infinity && offset < localStart)
        assert.equal(found.get(id), offset, `a cold read lacks write ${id}`)
    }
    return found.size
  },
  Effect.tapError(({ kind, retriable, message }) => Effect.sync(() => assert(kind !== "broker" || retriable, message)))
)
