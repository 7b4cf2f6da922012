/**
 * UnregisterBroker: unregisters a broker that has been permanently removed (KIP-500).
 */
import { changingApi } from "../codec/Api.ts"
import { int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toController } from "../codec/Destination.ts"

export const UnregisterBrokerRequest = message(
  "UnregisterBrokerRequest",
  { versions: "0", flexible: "0+" },
  { brokerId: int32("0+") }
)
export type UnregisterBrokerRequest = TypeOf<typeof UnregisterBrokerRequest>

export const UnregisterBrokerResponse = message(
  "UnregisterBrokerResponse",
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true })
  }
)
export type UnregisterBrokerResponse = TypeOf<typeof UnregisterBrokerResponse>

export const UnregisterBrokerApi = changingApi(
  64,
  "UnregisterBroker",
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
  { goesTo: toController }
)
