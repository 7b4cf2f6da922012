/**
 * DescribeClientQuotas: returns the quotas that match an entity filter (KIP-546). The match types are 0 (exact name), 1
 * (default entity) and 2 (any). A null name in the response means the default entity.
 *
 * - v1: flexible.
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, float64, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const DescribeClientQuotasRequest = message(
  "DescribeClientQuotasRequest",
  { versions: "0-1", flexible: "1+" },
  {
    components: array("0+", {
      entityType: string("0+"),
      matchType: int8("0+"),
      match: string("0+", { nullable: true })
    }),
    strict: bool("0+")
  }
)
export type DescribeClientQuotasRequest = TypeOf<typeof DescribeClientQuotasRequest>

export const DescribeClientQuotasResponse = message(
  "DescribeClientQuotasResponse",
  { versions: "0-1", flexible: "1+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true }),
    entries: array(
      "0+",
      {
        entity: array("0+", {
          entityType: string("0+"),
          entityName: string("0+", { nullable: true })
        }),
        values: array("0+", {
          key: string("0+"),
          value: float64("0+")
        })
      },
      { nullable: true }
    )
  }
)
export type DescribeClientQuotasResponse = TypeOf<typeof DescribeClientQuotasResponse>

export const DescribeClientQuotasApi = readingApi(
  48,
  "DescribeClientQuotas",
  DescribeClientQuotasRequest,
  DescribeClientQuotasResponse,
  { goesTo: toController }
)
