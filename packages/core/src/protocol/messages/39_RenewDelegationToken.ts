/**
 * RenewDelegationToken: extends a token's expiration time (KIP-48).
 *
 * - v2: flexible.
 */
import { changingApi } from "../codec/Api.ts"
import { bytes, int16, int32, int64, message, type TypeOf } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"

export const RenewDelegationTokenRequest = message(
  "RenewDelegationTokenRequest",
  { versions: "1-2", flexible: "2+" },
  {
    hmac: bytes("0+"),
    renewPeriodMs: int64("0+")
  }
)
export type RenewDelegationTokenRequest = TypeOf<typeof RenewDelegationTokenRequest>

export const RenewDelegationTokenResponse = message(
  "RenewDelegationTokenResponse",
  { versions: "1-2", flexible: "2+" },
  {
    errorCode: int16("0+"),
    expiryTimestampMs: int64("0+"),
    throttleTimeMs: int32("0+")
  }
)
export type RenewDelegationTokenResponse = TypeOf<typeof RenewDelegationTokenResponse>

export const RenewDelegationTokenApi = changingApi(
  39,
  "RenewDelegationToken",
  RenewDelegationTokenRequest,
  RenewDelegationTokenResponse,
  { goesTo: toAny }
)
