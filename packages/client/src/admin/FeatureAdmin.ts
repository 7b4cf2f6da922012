/** Client calls that list and change Kafka's feature flags (KIP-584). */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toController } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { UpdateFeaturesApi } from "@chronik-effect/core/protocol/messages/57_UpdateFeatures.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, errorIn } from "../connection/ClientError.ts"
import { type Connection, SOFTWARE } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

const UPGRADE = 1
const SAFE_DOWNGRADE = 2

/** Whether a connection's broker is chronik-effect. Unlike the features' levels, that cannot change. */
const isOwnBroker: WeakMap<Connection, boolean> = new WeakMap()

const featuresAt = Effect.fnUntraced(function* (connection: Connection) {
  const { errorCode, supportedFeatures, finalizedFeatures } = yield* connection.request(ApiVersionsApi, SOFTWARE)
  if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "Listing features")
  // Apache Kafka always has this feature.
  isOwnBroker.set(connection, !supportedFeatures.some(({ name }) => name === "kraft.version"))
  return supportedFeatures.map(({ name, minVersion, maxVersion }) => ({
    feature: name,
    // A feature at level 0 is not listed as finalized.
    level: finalizedFeatures.find((one) => one.name === name)?.maxVersionLevel ?? 0,
    minLevel: minVersion,
    maxLevel: maxVersion
  }))
})

export const listFeatures = (client: KafkaClient) => client.at(toController(), featuresAt)

export const updateFeature = Effect.fn("FeatureAdmin.updateFeature")(
  (
    client: KafkaClient,
    feature: string,
    level: number,
    downgrade: boolean,
    validateOnly = false
  ): Effect.Effect<void, ClientError> => {
    const featureUpdates = [{ feature, maxVersionLevel: level, upgradeType: downgrade ? SAFE_DOWNGRADE : UPGRADE }]
    const request = { featureUpdates, validateOnly, timeoutMs: client.timeoutMs }
    return client.send(UpdateFeaturesApi, request, (response) => errorIn(response, `Updating ${feature}`))
  }
)

/** Tells chronik-effect from Apache Kafka. */
export const isChronik = (client: KafkaClient): Effect.Effect<boolean, ClientError> =>
  client.at(toController(), (at) =>
    Effect.map(isOwnBroker.has(at) ? Effect.void : featuresAt(at), () => isOwnBroker.get(at)!)
  )
