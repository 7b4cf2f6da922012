/**
 * ImportBatches (private): appends batches to partitions at the offsets in their headers
 * (docs/internals/restore.md). A batch that does not start at the log's end gets OFFSET_OUT_OF_RANGE, so a retry cannot
 * add a duplicate.
 */

import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ImportBatchesApi, type ImportBatchesRequest } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { importProblem } from "@chronik-effect/core/record/Import.ts"
import { baseOffset, sizeInBytes } from "@chronik-effect/core/record/RecordBatch.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { Effect } from "effect"
import type { CodecResult } from "../../io/threads/CodecJobs.ts"
import { CodecThreadFailed } from "../../io/threads/CodecThread.ts"
import { Append, type AppendWaiter } from "../../replication/Append.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { HotHandler } from "../request/Handler.ts"
import { type ImportOperation, importHandler, type Outcome, rejected } from "./ImportCall.ts"
import { BATCH_DECOMPRESSED_BYTES_MAX } from "./IncomingBatch.ts"
import type { ProduceServices } from "./ProduceServices.ts"

/** As in a Produce request, uncompressed batches are validated without the codec thread, which needs another copy. */
const NO_CODECS = { decompress: () => new CompressionFault("corrupt", "It is compressed."), decompressedBytesMax: 0 }

const OTHER_SOURCE = `The topic's ${IMPORT_SOURCE} does not name this mirror or restore.`

export const make = (services: ProduceServices): HotHandler => importHandler(services, ImportBatchesApi, importBatches)

const importBatches: ImportOperation<ImportBatchesRequest["more"][number]> = (
  { partitions },
  { topicId, partition: index, source, timeoutMs, records },
  _request,
  codecs
) => {
  const partition = partitions.servingById(topicId, index)
  if (typeof partition === "number") return rejected(partition)
  if (!source || source !== partition.settings.importSource || partition.internal)
    return rejected(ErrorCode.INVALID_TOPIC_EXCEPTION, OTHER_SOURCE)
  if (records.length === 0) {
    const isSettled = partition.isEpochCommitted && partition.isFullyCommitted
    return isSettled ? committedEnd(partition) : rejected(ErrorCode.OFFSET_NOT_AVAILABLE)
  }
  if (partition.lacksReplicas) return rejected(ErrorCode.NOT_ENOUGH_REPLICAS)
  // The copy stays valid for appends that outlive the request's timeout.
  const bytes = new Uint8Array(records)
  countGarbage(bytes.length)
  const inTime = Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => rejected(ErrorCode.REQUEST_TIMED_OUT) })
  if (importProblem(bytes, NO_CODECS) === undefined) return inTime(appendAll(partition, source, bytes))
  const submit = codecs.reserve()
  return Effect.callback<CodecResult | CodecThreadFailed>((resume) =>
    submit({ kind: "import", bytes, bytesMax: BATCH_DECOMPRESSED_BYTES_MAX }, (result) =>
      resume(Effect.succeed(result))
    )
  ).pipe(
    Effect.flatMap((result) => {
      if (result instanceof CodecThreadFailed) return rejected(ErrorCode.KAFKA_STORAGE_ERROR, result.message)
      if (result.fault !== undefined) return rejected(ErrorCode.INVALID_RECORD, result.fault.message)
      return appendAll(partition, source, bytes)
    }),
    inTime
  )
}

const committedEnd = (partition: Partition): Outcome => Effect.succeed({ endOffset: partition.highWatermark })

/** Ends with the first error, or with the commit of the last batch. */
const appendAll = (partition: Partition, source: string, bytes: Uint8Array): Outcome =>
  Effect.callback((resume) => {
    const waiter: AppendWaiter = {
      copied: () => {},
      appended: (append, errorCode) => {
        if (errorCode !== ErrorCode.NONE)
          resume(rejected(errorCode, errorCode === ErrorCode.INVALID_TOPIC_EXCEPTION ? OTHER_SOURCE : null))
        else if (append.end === bytes.length) resume(committedEnd(partition))
      }
    }
    for (let pos = 0; pos < bytes.length; pos += sizeInBytes(bytes, pos)) {
      const append = new Append(waiter, undefined, bytes, pos, pos + sizeInBytes(bytes, pos), -1)
      append.expectedOffset = baseOffset(bytes, pos)
      append.importSource = source
      partition.append(append)
    }
  })
