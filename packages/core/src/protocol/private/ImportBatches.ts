/** ImportBatches: appends batches to one partition, at the offsets in their headers (docs/internals/restore.md). */
import { changingApi } from "../codec/Api.ts"
import { int16, int32, int64, message, records, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"
import { ProduceApi } from "../messages/00_Produce.ts"

export const ImportBatchesRequest = message(
  "ImportBatchesRequest",
  { versions: "0", flexible: "0+" },
  {
    topicId: uuid("0+"),
    partition: int32("0+"),
    /** Must equal the topic's `import.source`. */
    source: string("0+"),
    timeoutMs: int32("0+"),
    /** A request without batches only asks for the end offset. */
    records: records("0+")
  }
)
export type ImportBatchesRequest = TypeOf<typeof ImportBatchesRequest>

export const ImportBatchesResponse = message(
  "ImportBatchesResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    /** The committed end of the log, or -1 after an error. */
    endOffset: int64("0+", { default: -1 })
  }
)
export type ImportBatchesResponse = TypeOf<typeof ImportBatchesResponse>

export const ImportBatchesApi = {
  ...changingApi(30_000, "ImportBatches", ImportBatchesRequest, ImportBatchesResponse, { goesTo: toLeaders }),
  reportedAs: ProduceApi
}
