/**
 * SaslAuthenticate: performs one step of a SASL exchange (KIP-152).
 *
 * - v1: the session lifetime. If it is above 0, the client must re-authenticate before it ends (KIP-368).
 * - v2: flexible.
 */
import { readingApi } from "../codec/Api.ts"
import { bytes, int16, int64, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toChosenBroker } from "../codec/Destination.ts"

export const SaslAuthenticateRequest = message(
  "SaslAuthenticateRequest",
  { versions: "0-2", flexible: "2+" },
  {
    authBytes: bytes("0+")
  }
)
export type SaslAuthenticateRequest = TypeOf<typeof SaslAuthenticateRequest>

export const SaslAuthenticateResponse = message(
  "SaslAuthenticateResponse",
  { versions: "0-2", flexible: "2+" },
  {
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true }),
    authBytes: bytes("0+"),
    sessionLifetimeMs: int64("1+", { ignorable: true })
  }
)
export type SaslAuthenticateResponse = TypeOf<typeof SaslAuthenticateResponse>

export const SaslAuthenticateApi = readingApi(
  36,
  "SaslAuthenticate",
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  { goesTo: toChosenBroker }
)
