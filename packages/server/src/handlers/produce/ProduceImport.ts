/**
 * Import requests: Produce requests with `IMPORT_ACKS`, which append batches to one partition at the offsets in their
 * headers (docs/internals/restore.md). The transactional id field must have the topic's `import.source`.
 *
 * The response's base offset is the committed end of the log. A request without batches only asks for it. A batch that
 * does not start at the log's end gets OFFSET_OUT_OF_RANGE, so a retry cannot add a duplicate.
 */
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi, type ProduceRequest } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { BACKLOG_SOURCE, importProblem } from "@chronik-effect/core/record/Import.ts"
import { baseOffset, sizeInBytes } from "@chronik-effect/core/record/RecordBatch.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { Cause, Effect } from "effect"
import { logAssertion } from "../../actor/Assertions.ts"
import type { ArchiveService } from "../../archive/service/Archive.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { CodecResult } from "../../io/threads/CodecJobs.ts"
import { type CodecRunner, CodecThreadFailed } from "../../io/threads/CodecThread.ts"
import type { Request } from "../../network/RequestHandler.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { Recorder } from "../../observe/Recorder.ts"
import type { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { Append, type AppendWaiter } from "../../replication/Append.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import { importAccessError, type RecordAccess } from "../access/RecordAccess.ts"
import { BATCH_DECOMPRESSED_BYTES_MAX } from "./IncomingBatch.ts"
import { type PartitionResponse, pendingResponse, respondInvalidAcks } from "./ProduceResponses.ts"

export interface ImportServices {
  readonly partitions: Partitions["Service"]
  readonly runFork: (effect: Effect.Effect<void>) => void
  readonly codecs: CodecRunner
  readonly recorder: Recorder
  readonly measures: MeasureSet
  readonly quotas: ClientQuotas["Service"]
  readonly archive: ArchiveService | undefined
  readonly image: () => MetadataImage
  readonly access: RecordAccess | undefined
}

type Outcome = Effect.Effect<PartitionResponse>

/** As in a Produce request, uncompressed batches are validated without the codec thread, which needs another copy. */
const NO_CODECS = { decompress: () => new CompressionFault("corrupt", "It is compressed."), decompressedBytesMax: 0 }

const OTHER_SOURCE = `The topic's ${IMPORT_SOURCE} does not name this mirror or restore.`

const rejected = (errorCode: ErrorCode, errorMessage: string | null = null): Outcome =>
  Effect.succeed({ errorCode, errorMessage, baseOffset: -1 })

export const handleImport = (services: ImportServices, request: Request, body: ProduceRequest): void => {
  const [topic, ...others] = body.topicData
  if (topic?.partitionData.length !== 1 || others.length > 0) return respondInvalidAcks(request, body)
  const { quotas, recorder, measures } = services
  const throttleTimeMs = quotas.active.produce ? quotas.produced(request, request.end - request.start) : 0
  const respond = (outcome: PartitionResponse): void => {
    const response = { ...pendingResponse(topic.partitionData[0]!.index), ...outcome }
    const responses = [{ name: topic.name, topicId: topic.topicId, partitionResponses: [response] }]
    request.respond(
      encodeResponseFrame(ProduceApi, request.apiVersion, request.correlationId, { responses, throttleTimeMs })
    )
    const nowMicros = monotonicMicros()
    recorder.responded(request, nowMicros, response.errorCode!, 0, 0, 0, 0, 0, 0, -1, -1)
    measures.responded(ProduceApi.key, nowMicros - request.receivedAtMicros)
  }
  services.runFork(
    Effect.catchCause(Effect.map(start(services, request, body), respond), (cause) =>
      Effect.map(logAssertion(cause), () => request.close(`an import request failed: ${Cause.pretty(cause)}`))
    )
  )
}

/** Runs in the socket's callback, and returns the rest of the work. */
const start = (
  { access, partitions, codecs, archive, image }: ImportServices,
  request: Request,
  body: ProduceRequest
): Outcome => {
  const { name, topicId, partitionData } = body.topicData[0]!
  const { index, records } = partitionData[0]!
  const { connection } = request
  const denied = access && importAccessError(access, connection, { topic: name, topicId })
  if (denied) return rejected(denied, "Writing at chosen offsets needs Alter on the cluster and Write on the topic.")
  if (body.transactionalId === BACKLOG_SOURCE && records === null && archive !== undefined)
    return Effect.flatMap(archive.backlog(name || image().topicById(topicId)?.name), (reason) =>
      reason === undefined ? Effect.succeed({}) : rejected(ErrorCode.THROTTLING_QUOTA_EXCEEDED, reason)
    )
  const partition = request.apiVersion >= 13 ? partitions.servingById(topicId, index) : partitions.serving(name, index)
  if (typeof partition === "number") return rejected(partition)
  const source = body.transactionalId
  if (!source || source !== partition.settings.importSource || partition.internal)
    return rejected(ErrorCode.INVALID_TOPIC_EXCEPTION, OTHER_SOURCE)
  if (records === null || records.length === 0) {
    const isSettled = partition.isEpochCommitted && partition.isFullyCommitted
    return isSettled ? committedEnd(partition) : rejected(ErrorCode.OFFSET_NOT_AVAILABLE)
  }
  if (partition.lacksReplicas) return rejected(ErrorCode.NOT_ENOUGH_REPLICAS)
  // The copy stays valid for appends that outlive the request's timeout.
  const bytes = new Uint8Array(records)
  countGarbage(bytes.length)
  const inTime = Effect.timeoutOrElse({ duration: body.timeoutMs, orElse: () => rejected(ErrorCode.REQUEST_TIMED_OUT) })
  if (importProblem(bytes, NO_CODECS) === undefined) return inTime(appendAll(partition, source, bytes))
  // The codec pool takes one job per connection.
  connection.hold()
  return Effect.callback<CodecResult | CodecThreadFailed>((resume) =>
    codecs.submit({ kind: "import", bytes, bytesMax: BATCH_DECOMPRESSED_BYTES_MAX }, (result) => {
      resume(Effect.succeed(result))
      connection.unhold()
    })
  ).pipe(
    Effect.flatMap((result) => {
      if (result instanceof CodecThreadFailed) return rejected(ErrorCode.KAFKA_STORAGE_ERROR, result.message)
      if (result.fault !== undefined) return rejected(ErrorCode.INVALID_RECORD, result.fault.message)
      return appendAll(partition, source, bytes)
    }),
    inTime
  )
}

const committedEnd = (partition: Partition): Outcome => Effect.succeed({ baseOffset: partition.highWatermark })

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
