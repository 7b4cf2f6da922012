/** Reads the committed batches of one partition, in any message format. */

import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Read, type ReadOptions, readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import type { ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { toRecordBatches } from "./OldFormats.ts"

/**
 * The number of partitions copied concurrently. Together with the fetch size and the batch size, it bounds memory use.
 */
export const CONCURRENCY = 4

export const BATCH_READ: ReadOptions = { maxBytes: 4 * 1024 * 1024, maxWaitMs: 500, convert: toRecordBatches }

/** Like `readNext`, but it fails if the records at `from` were deleted. */
export const fetchBatches = (
  client: KafkaClient,
  source: ProduceTarget,
  from: number,
  end: number
): Effect.Effect<Read, ClientError> =>
  Effect.filterOrFail(
    readNext(client, { ...source, from, end }, BATCH_READ),
    ({ state }) => state !== "deleted",
    () => brokerError(ErrorCode.OFFSET_OUT_OF_RANGE, `Fetching ${source.topic}-${source.partition} at ${from}`)
  )
