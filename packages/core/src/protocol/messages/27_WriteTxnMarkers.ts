/**
 * WriteTxnMarkers: sent by a transaction coordinator to end a transaction in its partitions. Admin tools also use it to
 * abort hanging transactions.
 *
 * - v1: flexible. v2: the marker's transaction protocol version (KIP-1228).
 */
import { changingApi } from "../codec/Api.ts"
import { array, bool, int8, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toLeaders } from "../codec/Destination.ts"

export const WriteTxnMarkersRequest = message(
  "WriteTxnMarkersRequest",
  { versions: "1-2", flexible: "1+" },
  {
    markers: array("0+", {
      producerId: int64("0+"),
      producerEpoch: int16("0+"),
      transactionResult: bool("0+"),
      topics: array("0+", {
        name: string("0+"),
        partitionIndexes: array("0+", "int32")
      }),
      coordinatorEpoch: int32("0+"),
      transactionVersion: int8("2+", { ignorable: true })
    })
  }
)
export type WriteTxnMarkersRequest = TypeOf<typeof WriteTxnMarkersRequest>

export const WriteTxnMarkersResponse = message(
  "WriteTxnMarkersResponse",
  { versions: "1-2", flexible: "1+" },
  {
    markers: array("0+", {
      producerId: int64("0+"),
      topics: array("0+", {
        name: string("0+"),
        partitions: array("0+", {
          partitionIndex: int32("0+"),
          errorCode: int16("0+")
        })
      })
    })
  }
)
export type WriteTxnMarkersResponse = TypeOf<typeof WriteTxnMarkersResponse>

export const WriteTxnMarkersApi = changingApi(27, "WriteTxnMarkers", WriteTxnMarkersRequest, WriteTxnMarkersResponse, {
  goesTo: toLeaders
})
