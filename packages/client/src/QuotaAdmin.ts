/** Client calls that list and change client quotas. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeClientQuotasApi } from "@chronik-effect/core/protocol/messages/48_DescribeClientQuotas.ts"
import {
  AlterClientQuotasApi,
  type AlterClientQuotasRequest
} from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "./ClientError.ts"
import type { KafkaClient } from "./KafkaClient.ts"

export const listQuotas = (client: KafkaClient) =>
  client.atController((connection) =>
    Effect.gen(function* () {
      const response = yield* connection.request(DescribeClientQuotasApi, { components: [], strict: false })
      if (response.errorCode === ErrorCode.NONE) return response.entries ?? []
      return yield* brokerError(response.errorCode, "Listing quotas", response.errorMessage)
    })
  )

export const alterQuotas = (
  client: KafkaClient,
  entry: AlterClientQuotasRequest["entries"][number]
): Effect.Effect<void, ClientError> =>
  client.atController((connection) =>
    Effect.gen(function* () {
      const [result] = (yield* connection.request(AlterClientQuotasApi, { entries: [entry] })).entries
      const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      if (code !== ErrorCode.NONE) return yield* brokerError(code, "Changing quotas", result?.errorMessage)
    })
  )
