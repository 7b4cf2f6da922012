/**
 * Decides whether a node restricts its clients. If it does, each of its ports asks for a login, a key or the cluster
 * secret, so that no client can bypass the restriction.
 */
import { superUsersOf } from "@chronik-effect/core/config/BrokerSecurityConfigs.ts"
import { resolvePlaceholders } from "@chronik-effect/core/config/ConfigProviders.ts"
import { LOOPBACK } from "@chronik-effect/core/config/ListenerConfig.ts"
import * as Result from "effect/Result"
import { processEnvironment } from "../io/process/Environment.ts"
import { isSecret } from "./BrokerSettings.ts"
import { listenersOf, usesSasl, usesTls } from "./Listeners.ts"
import type { NodeConfigValues } from "./NodeSettings.ts"

type Given = Pick<NodeConfigValues, "host" | "kafkaPort" | "listeners" | "broker">

const resolved = (given: Given["broker"]): Given["broker"] =>
  new Map(
    [...given]
      .filter(([name]) => !isSecret(name))
      .map(([name, text]) => [
        name,
        Result.getOrElse(resolvePlaceholders(name, text, given, processEnvironment), () => text).trim()
      ])
  )

/**
 * Returns whether a listener authenticates clients, or an authorizer is enabled and does not allow everything to every
 * client.
 */
export const restrictsClients = (values: Given): boolean => {
  const broker = resolved(values.broker)
  // A node with invalid listeners does not start.
  const listeners = Result.getOrElse(listenersOf(values, broker), () => [])
  const wantsCertificates = [...broker].some(
    ([name, value]) => name.endsWith("ssl.client.auth") && /^(required|requested)$/i.test(value)
  )
  const isAnonymousSuperUser = superUsersOf(broker.get("super.users") ?? "").includes("User:ANONYMOUS")
  return (
    (Boolean(broker.get("authorizer.class.name")) && !isAnonymousSuperUser) ||
    listeners.some(({ protocol }) => usesSasl(protocol) || (usesTls(protocol) && wantsCertificates))
  )
}

/** Returns whether the node's admin port needs a key that the operator has not given. */
export const lacksAdminKey = (values: NodeConfigValues): boolean => {
  const { admin } = values
  return (
    typeof admin === "object" && admin.key === undefined && (!LOOPBACK.test(admin.host) || restrictsClients(values))
  )
}
