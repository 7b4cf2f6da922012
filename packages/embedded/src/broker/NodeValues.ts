/** Translates the options of a broker in the caller's process into a node's settings. */
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { jaasText } from "@chronik-effect/core/config/Jaas.ts"
import { localPathArgument } from "@chronik-effect/platform/input/LocalPath.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { applyBrokerSetting, archiveConfigIn, lowerSizes } from "@chronik-effect/server/config/BrokerSettings.ts"
import { listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import type { Durability, NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { restrictsClients } from "@chronik-effect/server/config/Protection.ts"
import { OBSERVER, type Observer } from "@chronik-effect/server/observe/Observer.ts"
import * as Result from "effect/Result"
import type { EmbeddedOptions } from "./Options.ts"

export function valuesOf(options: EmbeddedOptions & { readonly [OBSERVER]?: Observer }): NodeConfigValues {
  const broker = new Map<string, string>()
  for (const [name, value] of Object.entries(options.config ?? {})) {
    applyBrokerSetting(name, String(value), "config", broker)
  }
  const archiveConfig = archiveConfigIn(broker)
  if (archiveConfig !== undefined)
    throw usage(`config has ${archiveConfig}, but an embedded broker has no archive. Use "serve --archive".`)
  for (const warning of lowerSizes(broker)) process.emitWarning(`chronik-effect: ${warning}`)
  if (options.schemaRegistry !== undefined) broker.set("schema.registry.enable", String(options.schemaRegistry))
  if (booleanOf(broker.get("schema.registry.enable") ?? "false") && !broker.has("schema.registry.port")) {
    broker.set("schema.registry.port", "0")
  }
  const users = Object.entries(options.users ?? {})
  if (users.length > 0)
    broker.set("sasl.jaas.config", jaasText(users.map(([name, password]) => [`user_${name}`, password])))
  const host = options.host ?? defaultNodeConfig.host
  const listener = { name: "CLIENTS", host, port: options.port ?? 0, protocol: "SASL_PLAINTEXT" } as const
  const durability: Durability = options.dataDir === undefined ? "ephemeral" : (options.durability ?? "durable")
  const values: NodeConfigValues = {
    ...defaultNodeConfig,
    host,
    kafkaPort: options.port ?? 0,
    listeners: users.length > 0 && !broker.has("listeners") ? [listener] : undefined,
    dataDir: localPathArgument(options.dataDir ?? defaultNodeConfig.dataDir, "dataDir"),
    defaultPartitions: options.partitions,
    admin: options.adminPort === undefined ? undefined : { host: "127.0.0.1", port: options.adminPort, exactly: true },
    durability,
    logLevel: options.logLevel ?? "none",
    observer: options[OBSERVER],
    broker
  }
  if (users.length > 0 && !restrictsClients(values) && Result.isSuccess(listenersOf(values, broker))) {
    throw usage(
      'users is set, but no listener in the config "listeners" asks for a login. Make one SASL_PLAINTEXT or ' +
        "SASL_SSL, or remove users."
    )
  }
  return values
}
