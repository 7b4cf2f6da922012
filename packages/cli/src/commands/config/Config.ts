/**
 * `config describe | alter` for topics, brokers and groups of any Kafka-compatible cluster.
 */

import * as ConfigAdmin from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { isStaticConfig } from "@chronik-effect/client/admin/KafkaTexts.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { configPairOf } from "@chronik-effect/core/text/Pair.ts"
import { alterConfigs } from "@chronik-effect/plans/kinds/ConfigKind.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import { isSecret } from "@chronik-effect/server/config/BrokerSettings.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { runChange } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { renderTable } from "../../render/table.ts"

/** Kafka's `ConfigSource` values. */
const SOURCES: ReadonlyMap<number, string> = new Map([
  [1, "topic"],
  [2, "this broker"],
  [3, "all brokers"],
  [4, "start"],
  [5, "default"],
  [8, "group"]
])
const DEFAULT_SOURCE = 5
/** The source of a config that is set on the resource itself. */
const OWN_SOURCES: Readonly<Record<ConfigAdmin.ResourceKind, number>> = { topic: 1, broker: 2, group: 8 }
const ALL_BROKERS = 3

/** Parses `topic orders`, `broker 1`, `broker` (all brokers) or `group billing`. */
function resourceOf(parsed: Parsed): ConfigAdmin.ConfigResource {
  const [kind = "", name = ""] = parsed.arguments
  const kinds = Object.keys(ConfigAdmin.RESOURCE_TYPES)
  if (!isKind(kind)) {
    throw usage(`The resource type must be one of ${kinds.join(", ")}, but is "${kind}".${didYouMean(kind, kinds)}`)
  }
  if (kind === "broker" ? name !== "" && !/^\d+$/.test(name) : name === "") {
    const wanted = kind === "broker" ? "a broker ID, or by nothing for all brokers" : `a ${kind} name`
    throw usage(`"${kind}" must be followed by ${wanted}.`)
  }
  return { kind, name }
}

const isKind = (text: string): text is ConfigAdmin.ResourceKind => Object.hasOwn(ConfigAdmin.RESOURCE_TYPES, text)

const ownSource = ({ kind, name }: ConfigAdmin.ConfigResource): number =>
  kind === "broker" && name === "" ? ALL_BROKERS : OWN_SOURCES[kind]

/**
 * Whether the config itself is set on the resource. Its source is not enough to tell: an overridden synonym
 * (`log.retention.hours`) reports the source of the config that overrides it.
 */
const isSetHere = ({ name, configSource, synonyms }: ConfigAdmin.DescribedConfig, own: number): boolean =>
  configSource === own && (synonyms[0] === undefined || synonyms[0].name === name)

const topicsIn = ({ kind, name }: ConfigAdmin.ConfigResource): ReadonlyArray<string> => (kind === "topic" ? [name] : [])

const nameOf = ({ kind, name }: ConfigAdmin.ConfigResource): string => (name === "" ? "all brokers" : `${kind} ${name}`)

/**
 * The "all brokers" resource holds only the cluster-wide overrides, so the effective values are read from one broker.
 */
const effectiveResource = (client: KafkaClient, resource: ConfigAdmin.ConfigResource) =>
  resource.kind === "broker" && resource.name === ""
    ? Effect.map(
        client.retry(() => client.metadata([])),
        ({ brokers }) => ({ ...resource, name: String(brokers[0]?.nodeId ?? "") })
      )
    : Effect.succeed(resource)

/** Configs outlive their group, so `group list` cannot show which groups have some. */
async function describeGroups(parsed: Parsed): Promise<number> {
  const configsOf = (client: KafkaClient, group: string) =>
    Effect.map(ConfigAdmin.describeConfigs(client, { kind: "group", name: group }), (all) =>
      all.filter((one) => isSetHere(one, OWN_SOURCES.group)).map(({ name, value }) => ({ group, name, value }))
    )
  const found = await withClient(parsed, (client) =>
    Effect.flatMap(ConfigAdmin.configuredGroups(client), (groups) =>
      Effect.forEach(groups, (group) => configsOf(client, group), { concurrency: 16 })
    )
  )
  const rows = found.flat().map(({ group, name, value }) => [group, name, value ?? ""])
  if (isSet(parsed, "json")) print(JSON.stringify(found.flat()))
  else if (rows.length === 0) print("No configs are set for any group.")
  else print(renderTable([{ title: "GROUP" }, { title: "CONFIG" }, { title: "VALUE" }], rows))
  return 0
}

export async function describe(parsed: Parsed): Promise<number> {
  if (parsed.arguments.join() === "group" && !isSet(parsed, "all")) return describeGroups(parsed)
  const requested = resourceOf(parsed)
  const [resource, all] = await withClient(
    parsed,
    (client) =>
      Effect.gen(function* () {
        const counts = isSet(parsed, "all") ? yield* effectiveResource(client, requested) : requested
        return [counts, yield* ConfigAdmin.describeConfigs(client, counts)] as const
      }),
    topicsIn(requested)
  )
  const own = ownSource(resource)
  const configs = isSet(parsed, "all") ? all : all.filter((config) => isSetHere(config, own))
  if (isSet(parsed, "json")) {
    const shown = configs.map(({ name, value, configSource, readOnly, documentation }) => ({
      name,
      value,
      source: SOURCES.get(configSource) ?? String(configSource),
      readOnly,
      documentation
    }))
    print(JSON.stringify(shown))
    return 0
  }
  if (configs.length === 0) {
    print(`No configs are set for ${nameOf(resource)}. Use --all to show the effective values.`)
    return 0
  }
  const rows = configs.map(({ name, value, isSensitive, configSource }) => [
    name,
    isSensitive ? "(hidden)" : (value ?? ""),
    configSource === DEFAULT_SOURCE ? "" : (SOURCES.get(configSource) ?? "")
  ])
  print(renderTable([{ title: "CONFIG" }, { title: "VALUE" }, { title: "SET BY" }], rows))
  return 0
}

function valuesOf(parsed: Parsed): ReadonlyMap<string, string> {
  const values = new Map<string, string>()
  for (const text of parsed.flags.get("set") ?? []) {
    const pair = configPairOf(text)
    if (pair === undefined) throw usage(`--set must be NAME=VALUE, such as retention.ms=1000, but is "${text}".`)
    const [name, value] = pair
    if (values.has(name)) throw new CliFailure(`--set names ${name} more than once. Remove the duplicate.`)
    values.set(name, value)
  }
  return values
}

/** Adds the remedy to Kafka's message about a static config. */
const explainStatic = <E>(error: E): E | ClientError => {
  if (!(error instanceof ClientError && isStaticConfig(error))) return error
  const remedy = "Change them in each node's config file or --set flags, and restart the nodes one at a time."
  return error.with({ message: `${error.message}. ${remedy}` })
}

export async function alter(parsed: Parsed): Promise<number> {
  const resource = resourceOf(parsed)
  const values = valuesOf(parsed)
  const reset = (parsed.flags.get("unset") ?? []).map((name) => name.trim())
  if (values.size + reset.length === 0) throw usage("Specify a change with --set NAME=VALUE or --unset NAME.")
  const change = { call: "alterConfigs", ...resource, set: Object.fromEntries(values), reset } as const
  const done = await withClient(
    parsed,
    (client) => Effect.mapError(runChange(parsed, alterConfigs, client, change), explainStatic),
    topicsIn(resource)
  )
  if (done === undefined) return 0
  for (const [name, value] of Object.entries(done.plan.change.set ?? {}))
    print(`${name} = ${isSecret(name) ? "(hidden)" : value} is set for ${nameOf(resource)}.`)
  for (const name of reset) print(`${name} is no longer set for ${nameOf(resource)}.`)
  return 0
}
