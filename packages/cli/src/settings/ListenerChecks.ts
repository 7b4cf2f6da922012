/** Validates the listeners and broker configs that can only be checked together, after all sources have been read. */

import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { resolvePlaceholders } from "@chronik-effect/core/config/ConfigProviders.ts"
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { harmlessHint } from "@chronik-effect/core/config/SettingRule.ts"
import { reviewBroker } from "@chronik-effect/server/config/BrokerReview.ts"
import { isSecret } from "@chronik-effect/server/config/BrokerSettings.ts"
import { listenersOf, usesTls } from "@chronik-effect/server/config/Listeners.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import * as Result from "effect/Result"
import type { Resolution } from "./Resolution.ts"

/**
 * Resolves the placeholders in all values that are not secret, so that later checks see which protections are enabled.
 * Secrets are resolved when the node starts. `checkListeners` reports unresolvable placeholders.
 */
export function resolveNonSecretValues({ draft: { broker }, environment }: Resolution): void {
  for (const [name, text] of broker) {
    if (isSecret(name)) continue
    broker.set(
      name,
      Result.getOrElse(resolvePlaceholders(name, text, broker, environment), () => text)
    )
  }
}

/** The limit of DNS. These names are sent in responses, whose strings have a limit too. */
const NAME_LENGTH_MAX = 255

export function checkListeners(values: NodeConfigValues, resolution: Resolution): void {
  const { draft, origins, problems, warnings } = resolution
  const several = values.listeners !== undefined || values.broker.has("listeners")
  if (several && (draft.kafkaPort !== undefined || draft.advertised !== undefined)) {
    const flag = draft.kafkaPort === undefined ? "--advertised-addr" : "--kafka-port"
    problems.push(
      `${flag} applies only to the default listener, but other listeners are configured. Set the address in ` +
        "those listeners instead."
    )
  }
  if (origins.has("tls-client-ca") && draft.broker.get("ssl.client.auth") === "required")
    applyClientCa(values, resolution)
  const review = reviewBroker(values, resolution.environment)
  if (Result.isFailure(review.listeners)) problems.push(review.listeners.failure)
  const names = Result.getOrElse(review.listeners, () => []).flatMap(({ name, advertised }) => [
    name,
    advertised?.host ?? ""
  ])
  if ([...names, ...(values.peers ?? []).map(({ host }) => host)].some((text) => text.length > NAME_LENGTH_MAX)) {
    problems.push(
      `A listener's name, an advertised host or a peer's host has more than ${NAME_LENGTH_MAX} characters. Correct it.`
    )
  }
  for (const { name, message, isUnknown } of review.problems) {
    const hint = isUnknown ? didYouMean(name, BROKER_CONFIGS.keys()) : ""
    problems.push(`${origins.has(name) ? `In ${origins.get(name)}: ` : ""}${message}${hint}`)
  }
  warnings.push(...review.warnings)
  if (review.harmless.length > 0)
    warnings.push(
      `These broker configs have no effect in chronik-effect: ${review.harmless.join(", ")}.${harmlessHint(review.harmless)}`
    )
}

/**
 * Applies `--tls-client-ca`. Unlike Kafka's `ssl.client.auth`, the flag also covers SASL_SSL listeners, and is an error
 * if no port uses TLS.
 */
function applyClientCa(values: NodeConfigValues, { draft, origins, problems }: Resolution): void {
  const listeners = Result.getOrElse(listenersOf(values, values.broker), () => [])
  const peersUseTls = draft.broker.get("security.inter.broker.protocol")?.endsWith("SSL") === true
  if (listeners.length > 0 && !peersUseTls && !listeners.some(({ protocol }) => usesTls(protocol))) {
    problems.push(
      "--tls-client-ca requires client certificates, but no listener uses TLS. Add one, as in --listener clients=0.0.0.0:9093,protocol=SSL."
    )
  }
  for (const { name, protocol } of listeners) {
    const key = listenerKey(name, "ssl.client.auth")
    if (protocol !== "SASL_SSL" || draft.broker.has(key)) continue
    draft.broker.set(key, "required")
    origins.set(key, origins.get("tls-client-ca")!)
  }
}
