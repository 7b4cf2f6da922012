/** Validates a node's broker configs and listeners together. Both the command line and the library use it. */
import { type ConfigEnvironment, resolvePlaceholders } from "@chronik-effect/core/config/ConfigProviders.ts"
import { type Review, reviewSettings } from "@chronik-effect/core/config/SettingReview.ts"
import * as Result from "effect/Result"
import { type ListenerSetting, listenersOf } from "./Listeners.ts"
import type { NodeConfigValues } from "./NodeSettings.ts"

export const reviewBroker = (
  values: NodeConfigValues,
  environment: ConfigEnvironment
): Review & { readonly listeners: Result.Result<ReadonlyArray<ListenerSetting>, string> } => {
  const { broker } = values
  const resolved = (name: string, text: string) =>
    Result.getOrElse(resolvePlaceholders(name, text, broker, environment), () => text)
  const listeners = listenersOf(values, new Map([...broker].map(([name, text]) => [name, resolved(name, text)])))
  const node = { listeners: Result.getOrUndefined(listeners), hasPeers: values.peers !== undefined, environment }
  return { ...reviewSettings(broker, node), listeners }
}
