/** ImportBatches: appends batches to partitions, at the offsets in their headers (docs/internals/restore.md). */
import { changingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, records, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"
import { ProduceApi } from "../messages/00_Produce.ts"

/** The most partitions in one request. */
export const IMPORT_PARTITIONS_MAX = 100

const PART = {
  topicId: uuid("0+"),
  partition: int32("0+"),
  /** Must equal the topic's `import.source`. */
  source: string("0+"),
  timeoutMs: int32("0+"),
  /** A request without batches only asks for the end offset. */
  records: records("0+")
}

/** Each entry of `more` succeeds or fails like a request of its own. */
export const ImportBatchesRequest = message(
  "ImportBatchesRequest",
  { versions: "0-1", flexible: "0+" },
  { ...PART, more: array("1+", PART) }
)
export type ImportBatchesRequest = TypeOf<typeof ImportBatchesRequest>

const RESULT = {
  errorCode: int16("0+"),
  errorMessage: string("0+", { nullable: true, default: null }),
  /** The committed end of the log, or -1 after an error. */
  endOffset: int64("0+", { default: -1 })
}

export const ImportBatchesResponse = message(
  "ImportBatchesResponse",
  { versions: "0-1", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    ...RESULT,
    /** In the order of the request's `more`. It is empty if the request has too many partitions. */
    more: array("1+", RESULT)
  }
)
export type ImportBatchesResponse = TypeOf<typeof ImportBatchesResponse>

export const ImportBatchesApi = {
  ...changingApi(30_000, "ImportBatches", ImportBatchesRequest, ImportBatchesResponse, { goesTo: toLeaders }),
  reportedAs: ProduceApi
}
