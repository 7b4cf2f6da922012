/** Decides what `run` starts, from its flags and Compose files. */

import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { type Env, readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { type ListenerSetting, listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { ComposeOptions } from "@chronik-effect/testkit/api/KitOptions.ts"
import type { BrokerOptions } from "@chronik-effect/testkit/api/Options.ts"
import * as Result from "effect/Result"
import type { Parsed } from "../../args/Command.ts"
import type { SourceInput } from "../../settings/Environment.ts"
import { listenerText } from "../../settings/ListenerText.ts"
import { variableOf } from "../../settings/Setting.ts"
import { type ResolvedSettings, resolveSettings } from "../../settings/Sources.ts"
import { checkSettings, testingOptions } from "../../settings/TestingSettings.ts"
import type { ComposeBroker } from "./ComposeBroker.ts"
import type { FixedPorts } from "./Relays.ts"

export interface Plan {
  readonly nodes: ReadonlyArray<NodeConfigValues>
  readonly options: BrokerOptions & ComposeOptions
  readonly fixedPorts: FixedPorts
  readonly warnings: ReadonlyArray<string>
}

const REGISTRY_PORT = "schema.registry.port"

/** The other variables are meant for the command, or for a broker whose data matters. */
const isForBroker = ([name]: readonly [string, unknown]): boolean =>
  !/^(CHRONIK|KAFKA|OTEL)_/.test(name) || /^CHRONIK_(BROKER|LOG)_/.test(name)

/** Gives a free port to everything for which no source has chosen one. */
function withDefaults({ values, origins }: ResolvedSettings): NodeConfigValues {
  const broker = new Map(values.broker)
  if (booleanOf(broker.get("schema.registry.enable") ?? "") && !broker.has(REGISTRY_PORT))
    broker.set(REGISTRY_PORT, "0")
  const admin = typeof values.admin === "object" ? values.admin : { host: "127.0.0.1", port: 0, exactly: false }
  return {
    ...values,
    broker,
    durability: "ephemeral",
    admin: admin.exactly ? admin : { ...admin, port: 0 },
    kafkaPort: origins.has("kafka-port") ? values.kafkaPort : 0,
    logLevel: origins.has("log-level") ? values.logLevel : "warn"
  }
}

function fixedPortsOf(values: NodeConfigValues): ReadonlyArray<number> {
  const listeners = Result.getOrThrow(listenersOf(values, values.broker))
  const registry = { host: listeners[0]!.host, port: Number(values.broker.get(REGISTRY_PORT) ?? 0) }
  return [...listeners, registry].flatMap(({ host, port }) => (host === "127.0.0.1" && port !== 0 ? port : []))
}

/** Resolves the settings of one broker service. The flags for ports apply only to the first. */
function resolveService(input: SourceInput, broker: ComposeBroker, isFirst: boolean): ResolvedSettings {
  const flags = new Map(input.flags)
  const [port] = flags.get("kafka-port") ?? []
  const listeners: Array<ListenerSetting> = [...broker.listeners]
  if (isFirst && port !== undefined)
    listeners[0] = { ...listeners[0]!, port: readInt(port, "--kafka-port", 0, 65_535, "a port") }
  flags.delete("kafka-port")
  if (!isFirst) flags.delete("schema-registry-port")
  flags.set("listener", listeners.map(listenerText))
  if (broker.clusterId !== undefined) flags.set("cluster-id", [broker.clusterId])
  return resolveSettings({ ...input, flags }, broker.properties)
}

export async function planOf(
  parsed: Parsed,
  env: Env,
  readFile: SourceInput["readFile"] = readWholeFile
): Promise<Plan> {
  const flags = new Map(parsed.flags)
  if (flags.has("schema-registry-port") && !flags.has("schema-registry")) flags.set("schema-registry", ["true"])
  if (flags.has("service") && !flags.has("compose")) throw usage("--service needs a file. Add --compose FILE.")
  if (flags.has("listener") && flags.has("compose"))
    throw usage("--listener cannot be combined with --compose, which sets the listeners. Remove one.")
  const compose = flags.has("compose")
    ? (await import("./Compose.ts")).readCompose({ flags, env, readFile })
    : undefined
  const input = { flags, env: Object.fromEntries(Object.entries(env).filter(isForBroker)), readFile, isForTests: true }
  const settings = compose?.brokers.map((one, i) => resolveService(input, one, i === 0)) ?? [resolveSettings(input)]
  for (const one of settings) checkSettings(one, '"run"')
  if (settings.length > 1 && flags.has("from")) throw usage("--from needs a single broker. Choose one with --service.")
  const nodes = settings.map(withDefaults)
  const fixedPorts = new Map(nodes.flatMap(fixedPortsOf).map((port) => [port, port]))
  for (const [first = 0, ...others] of compose?.published ?? []) {
    if (fixedPorts.has(first)) for (const port of others) fixedPorts.set(port, first)
  }
  const mounted = flags.has("apply") ? undefined : compose?.brokers.find((one) => one.mounted)?.mounted
  const options = { ...testingOptions(parsed), ...(mounted && { mounted }) }
  const topics = [...(compose?.brokers.flatMap((one) => one.topics) ?? []), ...options.topics]
  const ignored = parsed.command.flags
    .map(({ name }) => [variableOf(name), name] as const)
    .filter(([variable, flag]) => env[variable] && !(variable in input.env) && !flags.has(flag))
    .map(([variable, flag]) => `${variable} has no effect on "run". Use --${flag}.`)
  return {
    nodes,
    options: { ...options, topics: [...new Map(topics.map((topic) => [topic.name, topic])).values()] },
    fixedPorts,
    warnings: [...new Set([...ignored, ...(compose?.warnings ?? []), ...settings.flatMap((one) => one.warnings)])]
  }
}
