/** Tells the user that the broker lowers a size config, because Kafka's responses have no place for a warning. */

import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { sizeWarnings, withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import * as Effect from "effect/Effect"

/** Returns the configs with the values that the cluster will store. */
export function checkSizes<A extends { readonly name: string; readonly value?: string }>(
  client: KafkaClient,
  configs: ReadonlyArray<A>,
  warn: (message: string) => void
): Effect.Effect<ReadonlyArray<A>, ClientError> {
  const warnings = sizeWarnings(configs)
  if (warnings.length === 0) return Effect.succeed(configs)
  return Effect.map(isChronik(client), (lowers) => {
    if (!lowers) return configs
    warnings.forEach(warn)
    return configs.map((one) => (one.value ? { ...one, value: withinSizeLimit(one.name, one.value) } : one))
  })
}
