/** Admin handlers for configs, including the source of each value. */

import * as ConfigAdmin from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { CONFIG_TYPES, type ConfigsAsked, type ConfigValue } from "@chronik-effect/core/admin/ConfigRpcs.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { alterConfigs } from "@chronik-effect/plans/kinds/ConfigKind.ts"
import { Effect } from "effect"
import type { InternalClient } from "../caller/InternalClient.ts"

type Source = (typeof ConfigValue.Type)["source"]

/** The sources, by Kafka's `ConfigSource` id. */
const SOURCES: Readonly<Record<number, Source>> = {
  1: "topic",
  2: "broker",
  3: "all brokers",
  4: "node settings",
  8: "group"
}

export const textsOf = (configs: typeof ConfigsAsked.Type): ReadonlyArray<readonly [string, string]> =>
  Object.entries(configs).map(([name, value]) => [name, toConfigUnit(name, String(value))])

export const configHandlers = (kafka: InternalClient) => ({
  Configs: (resource: ConfigAdmin.ConfigResource) =>
    Effect.map(
      kafka((client) => ConfigAdmin.describeConfigs(client, resource)),
      (configs) =>
        configs.map(({ name, value, configSource, configType, isSensitive, readOnly, documentation }) => ({
          name,
          value: isSensitive ? null : value,
          source: SOURCES[configSource] ?? ("default" as const),
          type: CONFIG_TYPES[configType] ?? "unknown",
          readOnly,
          doc: documentation
        }))
    ),
  AlterConfigs: (request: Input<"AlterConfigs">) =>
    kafka((client) => alterConfigs.perform(client, { ...request, call: "alterConfigs" }))
})
