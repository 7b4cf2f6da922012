/**
 * Determines whether a node restricts its clients through authentication or authorization. If it does, its admin port
 * and its peer port must be protected too, so that clients cannot bypass the restriction.
 */
import { listenersOf, usesSasl, usesTls } from "@chronik-effect/server/config/Listeners.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import * as Result from "effect/Result"

export const hasAuthorizer = ({ broker }: NodeConfigValues): boolean =>
  (broker.get("authorizer.class.name") ?? "").trim() !== ""

export const isAnonymousSuperUser = ({ broker }: NodeConfigValues): boolean =>
  (broker.get("super.users") ?? "").split(";").some((user) => user.trim() === "User:ANONYMOUS")

/**
 * Returns whether a listener authenticates clients, or an authorizer is enabled and does not allow everything to every
 * client.
 */
export const restrictsClients = (values: NodeConfigValues): boolean => {
  // Invalid listeners are reported by their own check.
  const listeners = Result.getOrElse(listenersOf(values, values.broker), () => [])
  const wantsCertificates = [...values.broker].some(
    ([name, value]) => name.endsWith("ssl.client.auth") && /^\s*(required|requested)\s*$/i.test(value)
  )
  return (
    (hasAuthorizer(values) && !isAnonymousSuperUser(values)) ||
    listeners.some(({ protocol }) => usesSasl(protocol) || (usesTls(protocol) && wantsCertificates))
  )
}
