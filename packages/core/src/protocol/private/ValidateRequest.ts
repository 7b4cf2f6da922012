/** ValidateRequest: asks a node whether it would reject one of Kafka's changing requests, without performing it. */
import { readingApi } from "../codec/Api.ts"
import { bytes, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toChosenBroker } from "../codec/Destination.ts"
import { DescribeClusterApi } from "../messages/60_DescribeCluster.ts"

export const ValidateRequestRequest = message(
  "ValidateRequestRequest",
  { versions: "0", flexible: "0+" },
  {
    apiKey: int16("0+"),
    apiVersion: int16("0+"),
    /** The request without its header. */
    body: bytes("0+")
  }
)
export type ValidateRequestRequest = TypeOf<typeof ValidateRequestRequest>

export const ValidateRequestResponse = message(
  "ValidateRequestResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    /** Says why the request could not be validated. */
    errorCode: int16("0+"),
    /** The first error that the request would get, or NONE. */
    rejectionCode: int16("0+"),
    rejectionErrorMessage: string("0+", { nullable: true, default: null })
  }
)
export type ValidateRequestResponse = TypeOf<typeof ValidateRequestResponse>

export const ValidateRequestApi = {
  ...readingApi(30_006, "ValidateRequest", ValidateRequestRequest, ValidateRequestResponse, { goesTo: toChosenBroker }),
  reportedAs: DescribeClusterApi
}
