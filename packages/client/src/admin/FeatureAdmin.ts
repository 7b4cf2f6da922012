/** Client calls that list and change Kafka's feature flags (KIP-584). */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { UpdateFeaturesApi } from "@chronik-effect/core/protocol/messages/57_UpdateFeatures.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import { SOFTWARE } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

const UPGRADE = 1
const SAFE_DOWNGRADE = 2

export const listFeatures = (client: KafkaClient) =>
  client.atController((connection) =>
    Effect.gen(function* () {
      const { errorCode, supportedFeatures, finalizedFeatures } = yield* connection.request(ApiVersionsApi, SOFTWARE)
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "Listing features")
      return supportedFeatures.map(({ name, minVersion, maxVersion }) => ({
        feature: name,
        // A feature at level 0 is not listed as finalized.
        level: finalizedFeatures.find((one) => one.name === name)?.maxVersionLevel ?? 0,
        minLevel: minVersion,
        maxLevel: maxVersion
      }))
    })
  )

export const updateFeature = Effect.fn("FeatureAdmin.updateFeature")(
  (
    client: KafkaClient,
    feature: string,
    level: number,
    downgrade: boolean,
    validateOnly = false
  ): Effect.Effect<void, ClientError> =>
    client.atController((connection) =>
      Effect.gen(function* () {
        const featureUpdates = [{ feature, maxVersionLevel: level, upgradeType: downgrade ? SAFE_DOWNGRADE : UPGRADE }]
        const request = { featureUpdates, validateOnly, timeoutMs: client.timeoutMs }
        const { errorCode, errorMessage } = yield* connection.request(UpdateFeaturesApi, request, client.timeoutMs)
        if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, `Updating ${feature}`, errorMessage)
      })
    )
)

/** Tells chronik-effect from Apache Kafka, which always has this feature. */
export const isChronik = (client: KafkaClient): Effect.Effect<boolean, ClientError> =>
  Effect.map(listFeatures(client), (all) => all.every(({ feature }) => feature !== "kraft.version"))
