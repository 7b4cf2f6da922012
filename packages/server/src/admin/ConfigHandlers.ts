/** Admin handlers for configs, including the source of each value. */
import { Effect } from "effect"
import * as ConfigAdmin from "../client/kafka/ConfigAdmin.ts"
import type { InternalClient } from "./InternalClient.ts"

type Source = "topic" | "broker" | "all brokers" | "node settings" | "group" | "default"

/** The sources, by Kafka's `ConfigSource` id. */
const SOURCES: Readonly<Record<number, Source>> = {
  1: "topic",
  2: "broker",
  3: "all brokers",
  4: "node settings",
  8: "group"
}
const TYPES = ["unknown", "boolean", "string", "int", "short", "long", "double", "list", "class", "password"]

export const configHandlers = (kafka: InternalClient) => ({
  Configs: (resource: ConfigAdmin.ConfigResource) =>
    Effect.map(
      kafka((client) => ConfigAdmin.describeConfigs(client, resource)),
      (configs) =>
        configs.map(({ name, value, configSource, configType, isSensitive, readOnly, documentation }) => ({
          name,
          value: isSensitive ? null : value,
          source: SOURCES[configSource] ?? ("default" as const),
          type: TYPES[configType] ?? "unknown",
          readOnly,
          doc: documentation
        }))
    ),
  AlterConfigs: ({
    kind,
    name,
    set = {},
    reset = []
  }: ConfigAdmin.ConfigResource & {
    readonly set?: Readonly<Record<string, string>> | undefined
    readonly reset?: ReadonlyArray<string> | undefined
  }) =>
    kafka((client) =>
      ConfigAdmin.alterConfigs(client, { kind, name }, [
        ...Object.entries(set).map(([key, value]) => ({ _tag: "Set" as const, name: key, value })),
        ...reset.map((key) => ({ _tag: "Unset" as const, name: key }))
      ])
    )
})
