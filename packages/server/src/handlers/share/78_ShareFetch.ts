/**
 * ShareFetch (key 78): acknowledges records, and acquires more for a member of a share group.
 *
 * Versions: v2 the record-limit acquire mode (KIP-1206) and lock renewal (KIP-1222).
 *
 * **Quotas:** a response is charged and sent, and the connection is then muted. Dropping the response, as Fetch does,
 * would use up a delivery attempt of its records.
 * @see KIP-932
 */

import { RecordSlices } from "@chronik-effect/core/protocol/codec/RecordSlices.ts"
import { ShareFetchApi, type ShareFetchRequest } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { makeShareHandler } from "./ShareHandler.ts"

/** A response is a copy that waits for a commit, so its limit is lower than that of a Fetch response. */
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024
const BATCH_OPTIMIZED = 0
const RECORD_LIMIT = 1

const problemOf = (body: ShareFetchRequest): string | undefined => {
  if (body.shareAcquireMode !== BATCH_OPTIMIZED && body.shareAcquireMode !== RECORD_LIMIT)
    return `Unknown acquire mode ${body.shareAcquireMode}.`
  if (body.isRenewAck && [body.maxBytes, body.minBytes, body.maxRecords, body.maxWaitMs].some((value) => value !== 0))
    return "With IsRenewAck, a request must set MaxBytes, MinBytes, MaxRecords and MaxWaitMs to 0."
  return undefined
}

export const make = Effect.gen(function* () {
  const quotas = yield* ClientQuotas
  const bytesMax = Math.min((yield* NodeConfig).broker.integer("fetch.max.bytes"), RESPONSE_BYTES_MAX)
  return yield* makeShareHandler({
    api: ShareFetchApi,
    fetchOf: (body, request) =>
      problemOf(body) ?? {
        maxWaitMs: Math.max(0, body.maxWaitMs),
        minBytes: body.minBytes,
        maxBytes: Math.min(
          body.maxBytes,
          bytesMax,
          request.responseBytesMax,
          quotas.active.fetch ? quotas.fetchBytesMax(request) || 1 : bytesMax
        ),
        maxRecords: body.maxRecords,
        batchSize: body.batchSize,
        isRecordLimit: body.shareAcquireMode === RECORD_LIMIT,
        forgotten: body.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
          partitions.map((partition) => ({ topicId, partition }))
        )
      },
    partitionOf: ({ partition, fetchError, acknowledgeError, records, acquired }, currentLeader) => ({
      partitionIndex: partition,
      errorCode: fetchError?.errorCode,
      errorMessage: fetchError?.message,
      acknowledgeErrorCode: acknowledgeError?.errorCode,
      acknowledgeErrorMessage: acknowledgeError?.message,
      currentLeader,
      records: new RecordSlices(records),
      acquiredRecords: acquired
    })
  })
})
