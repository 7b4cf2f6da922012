/**
 * DescribeUserScramCredentials: returns the SCRAM mechanisms of users, but never their secrets (KIP-554). A null or
 * empty list means all users.
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const DescribeUserScramCredentialsRequest = message(
  "DescribeUserScramCredentialsRequest",
  { versions: "0", flexible: "0+" },
  {
    users: array(
      "0+",
      {
        name: string("0+")
      },
      { nullable: true }
    ),
    /** Only in chronik-effect: asks the node for `otherLogins`. */
    includeOtherLogins: bool("0+", { tag: 30_000, ignorable: true })
  }
)
export type DescribeUserScramCredentialsRequest = TypeOf<typeof DescribeUserScramCredentialsRequest>

export const DescribeUserScramCredentialsResponse = message(
  "DescribeUserScramCredentialsResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true }),
    results: array("0+", {
      user: string("0+"),
      errorCode: int16("0+"),
      errorMessage: string("0+", { nullable: true }),
      credentialInfos: array("0+", {
        mechanism: int8("0+"),
        iterations: int32("0+")
      })
    }),
    /** The node that `otherLogins` is about, or -1 if the broker does not report them. */
    otherLoginsNode: int32("0+", { default: -1, tag: 30_000, ignorable: true }),
    /** See `OtherLogin`. For a request without users, it lists only the static passwords. */
    otherLogins: array(
      "0+",
      { user: string("0+"), kind: string("0+"), listener: string("0+"), detail: string("0+") },
      { tag: 30_001, ignorable: true }
    )
  }
)
export type DescribeUserScramCredentialsResponse = TypeOf<typeof DescribeUserScramCredentialsResponse>

export const DescribeUserScramCredentialsApi = readingApi(
  50,
  "DescribeUserScramCredentials",
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse,
  { goesTo: toController }
)
