/**
 * SaslHandshake: selects a SASL mechanism.
 *
 * - v0: raw SASL tokens follow, without Kafka headers. v1: tokens are sent in SaslAuthenticate (KIP-152).
 *
 * No version is flexible, because the client may not know the broker's versions yet (KAFKA-9577).
 */
import { readingApi } from "../codec/Api.ts"
import { array, int16, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toChosenBroker } from "../codec/Destination.ts"

export const SaslHandshakeRequest = message(
  "SaslHandshakeRequest",
  { versions: "0-1", flexible: "none" },
  {
    mechanism: string("0+")
  }
)
export type SaslHandshakeRequest = TypeOf<typeof SaslHandshakeRequest>

export const SaslHandshakeResponse = message(
  "SaslHandshakeResponse",
  { versions: "0-1", flexible: "none" },
  {
    errorCode: int16("0+"),
    mechanisms: array("0+", "string")
  }
)
export type SaslHandshakeResponse = TypeOf<typeof SaslHandshakeResponse>

export const SaslHandshakeApi = readingApi(17, "SaslHandshake", SaslHandshakeRequest, SaslHandshakeResponse, {
  goesTo: toChosenBroker
})
