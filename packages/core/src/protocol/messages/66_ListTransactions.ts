/**
 * ListTransactions: lists the transactions that this broker coordinates (KIP-664).
 *
 * - v1: filter by minimum duration, or -1 for all (KIP-994). v2: filter by transactional id pattern (KIP-1152).
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toChosenBroker } from "../codec/Destination.ts"

export const ListTransactionsRequest = message(
  "ListTransactionsRequest",
  { versions: "0-2", flexible: "0+" },
  {
    stateFilters: array("0+", "string"),
    producerIdFilters: array("0+", "int64"),
    durationFilter: int64("1+", { default: -1 }),
    transactionalIdPattern: string("2+", { nullable: true, default: null }),
    /** chronik-effect only: asks for `coverage`. */
    includeCoverage: bool("0+", { tag: 30_001, ignorable: true })
  }
)
export type ListTransactionsRequest = TypeOf<typeof ListTransactionsRequest>

export const ListTransactionsResponse = message(
  "ListTransactionsResponse",
  { versions: "0-2", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    unknownStateFilters: array("0+", "string"),
    transactionStates: array("0+", {
      transactionalId: string("0+"),
      producerId: int64("0+"),
      transactionState: string("0+")
    }),
    /** chronik-effect only: which coordinator partitions the list covers (`coordinator/Coverage.ts`). */
    coverage: array("0+", "int8", { tag: 30_001, ignorable: true })
  }
)
export type ListTransactionsResponse = TypeOf<typeof ListTransactionsResponse>

export const ListTransactionsApi = readingApi(
  66,
  "ListTransactions",
  ListTransactionsRequest,
  ListTransactionsResponse,
  { goesTo: toChosenBroker }
)
