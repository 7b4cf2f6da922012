/**
 * Translates one broker service into the settings of a test node, with the rules of `--kafka-env`. It reads only the
 * mounted files that settings name, and never a data directory.
 */
import { dirname, posix, relative, sep } from "node:path"
import { resolvePlaceholders } from "@chronik-effect/core/config/ConfigProviders.ts"
import { JAAS_FILE, verdictOf } from "@chronik-effect/core/config/SettingRule.ts"
import type { FileSource } from "@chronik-effect/plans/apply/StateFile.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { TopicOptions } from "@chronik-effect/testkit/api/Options.ts"
import * as Result from "effect/Result"
import { readFile, type SourceInput } from "../../settings/Environment.ts"
import { mountedProperties, withKafkaEnv } from "../../settings/KafkaEnv.ts"
import { byName } from "../../settings/KafkaListeners.ts"
import { newResolution, throwProblems } from "../../settings/Resolution.ts"
import { type KafkaProperty, propertiesOfFile } from "../../settings/ServerProperties.ts"
import { hostPath, type Service } from "./ComposeFile.ts"
import { type HostListener, hostListeners } from "./ComposeListeners.ts"
import { isRedpanda, redpandaProperties } from "./Redpanda.ts"

export interface ComposeBroker {
  readonly listeners: ReadonlyArray<HostListener>
  readonly properties: ReadonlyArray<KafkaProperty>
  readonly clusterId: string | undefined
  readonly topics: ReadonlyArray<TopicOptions>
  readonly mounted: FileSource | undefined
}

/** The configs for a container's addresses, disks and connections to other containers. */
const REPLACED =
  /^(listeners|advertised\..*|(host\.name|port)|listener\.security\.protocol\.map|(metadata\.)?log\.dirs?|zookeeper\..*|process\.roles|controller\.quorum\..*|inter\.broker\.listener\.name|security\.inter\.broker\.protocol|schema\.registry\.url|config\.providers.*|create\.topics.*)$/
const ZOOKEEPER_AUTHORIZER = /^kafka\.security\.(auth\.Simple|authorizer\.)AclAuthorizer$/
const REPLICA_COUNT =
  /^(default|offsets\.topic|transaction\.state\.log)\.replication\.factor$|^min\.insync|log\.min\.isr$/

/** Returns the variables and files that the container would see. */
function containerOf(service: Service, host: SourceInput): SourceInput {
  return {
    flags: new Map(),
    env: Object.fromEntries(Object.entries(service.env).filter(([name]) => !name.endsWith("_COMMAND"))),
    readFile: (path) => {
      const mounted = hostPath(service, path)
      if (mounted === undefined) throw Object.assign(new Error(`${path} is not mounted`), { code: "ENOENT" })
      return host.readFile(mounted)
    }
  }
}

/** Reads the `--override NAME=VALUE` arguments of `kafka-server-start`. */
const overridesOf = ({ command, env }: Service): ReadonlyArray<KafkaProperty> =>
  Array.from(command.matchAll(/--override\s+["']?([\w.-]+)=["']?([^\s"';]*)/g), ([, name = "", text = ""]) => ({
    name,
    value: text.replace(/\$\{?(\w+)\}?/g, (_, variable: string) => env[variable] ?? ""),
    where: `--override ${name}`,
    origin: "--override"
  }))

/** Reads the `NAME:PARTITIONS:REPLICAS[:POLICY]` entries of the wurstmeister and Debezium images. */
function topicsOf({ env }: Service, nodes: number): ReadonlyArray<TopicOptions> {
  const entries = (env.KAFKA_CREATE_TOPICS ?? env.CREATE_TOPICS ?? "").match(
    /(compact,delete\b|delete,compact\b|[^\s,;"'])+/g
  )
  return (entries ?? []).map((entry) => {
    const [name = "", partitions, replicas, policy] = entry.split(":")
    const count = (text = "") =>
      readInt(text || "1", `A number of ${entry} in KAFKA_CREATE_TOPICS`, 1, 100_000, "a count")
    const config = policy ? { "cleanup.policy": policy } : {}
    return { name, partitions: count(partitions), replicationFactor: Math.min(count(replicas), nodes), config }
  })
}

/** Finds the file or directory of `CHRONIK_APPLY` and its password files on the host. */
function appliedFile(service: Service, warnings: Array<string>): FileSource | undefined {
  const inside = service.env.CHRONIK_APPLY
  if (!inside) return undefined
  const unmounted = (path: string) => `The service ${service.name} does not mount ${path} from this host.`
  const mounted = hostPath(service, inside)
  if (mounted !== undefined) {
    const locate = (file: string, from: string): string => {
      const directory = relative(mounted, dirname(from)).split(sep)
      const path = hostPath(service, posix.resolve("/", inside, ...directory, file))
      if (path === undefined) throw usage(`${unmounted(file)} Add it to "volumes".`)
      return path
    }
    return { paths: [mounted], env: service.env, locate }
  }
  warnings.push(`${unmounted(inside)} CHRONIK_APPLY therefore has no effect. Pass the file with --apply.`)
  return undefined
}

/** Returns a property as it applies on the host, or nothing if it has no effect there. */
function onHost(
  property: KafkaProperty,
  service: Service,
  listeners: ReadonlyArray<HostListener>,
  warnings: Array<string>
): Array<KafkaProperty> {
  const { name, value, where } = property
  if (name === "authorizer.class.name" && ZOOKEEPER_AUTHORIZER.test(value)) return [{ ...property, value: "standard" }]
  const verdict = verdictOf(name, value)
  // `serve` rejects an unknown security setting. Tests should see what they saw with Kafka, which ignores it.
  if (verdict.kind === "rejected" && verdict.isUnknown) {
    warnings.push(`${where} has no effect, because there is no such broker config.`)
    return []
  }
  const neededBy = name === JAAS_FILE ? "SASL" : name.endsWith("store.location") ? "SSL" : undefined
  if (neededBy === undefined || value === "") return [property]
  if (!listeners.some(({ protocol }) => protocol.includes(neededBy))) return []
  const path = hostPath(service, value)
  if (path !== undefined) return [{ ...property, value: path }]
  const problem = `${where} names ${value}, which the service ${service.name} does not mount from this host.`
  if (neededBy === "SSL") throw usage(`${problem} Add it to "volumes".`)
  warnings.push(`${problem} The users in that file cannot log in.`)
  return []
}

function warningsOf(service: Service): ReadonlyArray<string> {
  const { name, unset, command, env } = service
  const commands = [
    ...(command === "" ? [] : ["command"]),
    ...Object.keys(env).filter((key) => key.endsWith("_COMMAND"))
  ]
  const skipped = isRedpanda(service)
    ? [`Only the addresses of the Redpanda service ${name} are used. Pass other settings with --set.`]
    : commands.map((key) => `The ${key} of the service ${name} is not run.`)
  return [...skipped, ...Array.from(unset, (key) => `The variable ${key} is not set, so it counts as empty.`)]
}

/** `nodes` is the number of brokers that are started. */
export function composeBroker(
  service: Service,
  nodes: number,
  host: SourceInput,
  warnings: Array<string>
): ComposeBroker {
  if (service.problems.length > 0) throw usage(service.problems)
  const container = containerOf(service, host)
  const resolution = newResolution(container.env, (path) => readFile(path, container))
  const named = service.command.match(/\/[\w./-]+\.properties/g)?.findLast((one) => hostPath(service, one))
  const path =
    named ??
    mountedProperties(container) ??
    [...service.mounts.keys()].find((one) => one.endsWith("/server.properties"))
  const file = path === undefined ? [] : propertiesOfFile(path, readFile(path, container))
  const written = isRedpanda(service)
    ? redpandaProperties(service)
    : [...withKafkaEnv(file, container, resolution), ...overridesOf(service)]
  throwProblems(resolution)
  warnings.push(...warningsOf(service), ...resolution.warnings)
  const values = new Map(written.map(({ name, value }) => [name, value]))
  const given = written.map((one) => {
    const value = resolvePlaceholders(one.name, one.value, values, resolution.environment)
    return { ...one, value: Result.getOrThrowWith(value, (reason) => usage(`In ${one.origin}: ${reason}`)) }
  })
  const listeners = hostListeners(service, byName(given), warnings)
  const kept = given
    .filter(({ name }) => !REPLACED.test(name))
    .flatMap((one) => onHost(one, service, listeners, warnings))
  const lowered = kept.filter(({ name, value }) => REPLICA_COUNT.test(name) && Number(value) > nodes)
  if (lowered.length > 0)
    warnings.push(
      `These configs are lowered to ${nodes}, the number of brokers: ${lowered.map(({ name }) => name).join(", ")}.`
    )
  return {
    listeners,
    properties: kept.map((one) => (lowered.includes(one) ? { ...one, value: `${nodes}` } : one)),
    clusterId: resolution.draft.clusterId,
    topics: topicsOf(service, nodes),
    mounted: appliedFile(service, warnings)
  }
}
