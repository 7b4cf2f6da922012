/** What a consumer gets from a log with gaps, wherever the log is stored. */
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ImportBatchesApi } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { expect, test } from "vitest"
import { batchesIn, batchOf, fetchOne } from "../support/raw/Requests.ts"
import { startTieredNode } from "./TieredNode.ts"

const SOURCE = "mirror:c:t"
/** One batch per offset: `r` has a record, and `.` is empty. */
const LAYOUT = "...r..rr.r..."

const batchAt = (kind: string, offset: number): Uint8Array =>
  kind === "r" ? batchOf(["value"], { baseOffset: offset }) : fillerBatch(offset, offset + 1, 0)

test("a consumer gets an empty batch only to pass the gap at the end, from the disk and from a tier", async () => {
  await using node = await startTieredNode({ "import.source": SOURCE })
  const { peer, topic, log } = node
  const records = concatBytes([...LAYOUT].map(batchAt))
  const request = { topicId: topic.topicId, partition: 0, source: SOURCE, records, timeoutMs: 10_000 }
  expect((await peer.call(ImportBatchesApi, 0, request)).errorCode).toBe(ErrorCode.NONE)

  /** Returns the offsets of the batches in each response. */
  const readFrom = async (offset: number, partitionMaxBytes: number): Promise<Array<Array<number>>> => {
    if (offset === LAYOUT.length) return []
    const reply = await fetchOne(peer, topic, { offset, partitionMaxBytes, isolationLevel: 1, maxWaitMs: 60_000 })
    const offsets = batchesIn(reply).map((batch) => RecordBatch.baseOffset(batch, 0))
    expect(offsets.at(-1)).toBeGreaterThanOrEqual(offset)
    return [offsets, ...(await readFrom(offsets.at(-1)! + 1, partitionMaxBytes))]
  }
  const check = async (): Promise<void> => {
    expect(await readFrom(0, 1_000_000)).toEqual([[3, 6, 7, 9], [12]])
    expect(await readFrom(0, 1)).toEqual([[3], [6], [7], [9], [12]])
    expect(await readFrom(5, 1_000_000)).toEqual([[6, 7, 9], [12]])
  }
  await check()
  await expect.poll(() => node.sync().then(() => log.localStartOffset)).toBe(LAYOUT.length)
  await check()
})
