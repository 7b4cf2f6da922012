import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { expect, it } from "vitest"
import { skipRecords } from "../../src/consume/SkipRecords.ts"
import { ledBy, on, play, requestsOf, withTopics } from "../MemoryCluster.ts"

/** Compaction has left these offsets. A transaction is open at `STABLE`, and a response has two records. */
const OFFSETS = [2, 3, 50_000, 50_001, 50_002, 50_003]
const STABLE = 50_003

const HANDLERS = [
  withTopics({ t: ledBy(1) }),
  on(ListOffsetsApi, ({ isolationLevel }) => ({
    topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: isolationLevel ? STABLE : STABLE + 1 }] }]
  })),
  on(FetchApi, ({ topics }) => {
    const next = OFFSETS.filter((offset) => offset >= topics[0]!.partitions[0]!.fetchOffset).slice(0, 2)
    const records = concatBytes(next.map((baseOffset) => buildBatch([{ value: null }], { baseOffset })))
    return { responses: [{ topic: "t", partitions: [{ partitionIndex: 0, records }] }] }
  })
]

it.each([
  ["one record after a gap", 0, 1, { to: 3, skipped: 1 }, 1],
  ["a long gap takes one request", 4, 1, { to: 50_001, skipped: 1 }, 1],
  ["more records than a response has", 0, 3, { to: 50_001, skipped: 3 }, 2],
  ["only the records before an open transaction", 0, 9, { to: STABLE, skipped: 5 }, 3],
  ["no record at an open transaction", STABLE, 1, { to: STABLE, skipped: 0 }, 0]
])("%s", (_, from, count, result, fetches) => {
  const played = play(HANDLERS, (client) => skipRecords(client, [{ topic: "t", partition: 0, from }], count))
  expect([played.result, requestsOf(played, FetchApi).length]).toEqual([[result], fetches])
})
