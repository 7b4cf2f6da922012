/**
 * Differences in configs.
 */
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import type { Difference, Value } from "../Compare.ts"
import { anyStruct, codeList, type Rule } from "../Rule.ts"

const TOPIC_OR_BROKER_CONFIG = /(^|\.)configs(\[\]|\.)/

const nameOf = ({ kafka, ours, kafkaAround }: Difference): string => {
  const element = [kafka, ours].find((each) => typeof each === "object" && each !== null && "configSource" in each)
  return String((element as Value | undefined)?.name ?? kafkaAround.find((each) => "configSource" in each)?.name)
}

const isOf = (resourceType: number, { kafkaAround }: Difference): boolean =>
  kafkaAround.some((each) => each.resourceType === resourceType)

const [BROKER, LOGGER, GROUP] = [4, 8, 32]
const TYPES: ReadonlySet<unknown> = new Set([2, BROKER, LOGGER, 16, GROUP])

/** Name prefixes of the broker configs that chronik-effect does not have. */
export const UNSUPPORTED_PREFIXES = [
  "sasl.kerberos.",
  "sasl.login.",
  "sasl.mechanism.",
  "sasl.client.callback.",
  "sasl.server.callback.",
  "sasl.oauthbearer.assertion.",
  "sasl.oauthbearer.client.",
  "sasl.oauthbearer.jwks.endpoint.retry.",
  "sasl.oauthbearer.jwt.",
  "sasl.oauthbearer.scope",
  "sasl.oauthbearer.token.",
  "ssl.engine.factory.class",
  "ssl.keymanager.algorithm",
  "ssl.trustmanager.algorithm",
  "ssl.protocol",
  "ssl.provider",
  "ssl.secure.random.implementation",
  "security.providers",
  "principal.builder.class",
  "early.start.listeners",
  "share.",
  "group.streams.",
  "controller.",
  "metadata.",
  "initial.broker.registration.timeout.ms",
  "remote.",
  "log.remote.copy.lag.",
  "follower.fetch.last.tiered.offset.enable",
  "telemetry.",
  "metric",
  "kafka.metrics.",
  "config.providers",
  "alter.config.policy.class.name",
  "create.topic.policy.class.name",
  "client.quota.callback.class",
  "cordoned.log.dirs",
  "socket.connection.setup."
] as const

/** Configs that depend on a node's addresses, directories and startup settings. */
const NODE_SPECIFIC: ReadonlySet<string> = new Set([
  "advertised.listeners",
  "controller.listener.names",
  "inter.broker.listener.name",
  "listener.security.protocol.map",
  "listeners",
  "log.dir",
  "log.dirs",
  "process.roles",
  "transaction.state.log.min.isr",
  "transaction.state.log.replication.factor"
])

const ADDED: ReadonlyArray<string> = [...BROKER_CONFIGS.values()].flatMap(({ name, isInKafka }) =>
  isInKafka ? [] : name
)

/** Defaults that differ on purpose, each with its reason. */
export const OTHER_DEFAULTS: ReadonlyMap<string, string> = new Map([
  ["broker.heartbeat.interval.ms", "A frozen node is detected sooner."],
  ["broker.session.timeout.ms", "A frozen node is detected sooner. The timeout lengthens on slow hosts."],
  ["fetch.max.bytes", "Smaller responses need less memory. A consumer gets the rest with its next fetch."],
  ["group.coordinator.rebalance.protocols", "Streams groups are not supported."],
  ["group.initial.rebalance.delay.ms", "A new consumer gets its first records without a delay."],
  [
    "leader.imbalance.check.interval.seconds",
    "Leadership transfers are cheap, so preferred leaders can be restored sooner."
  ],
  ["offsets.topic.replication.factor", "A single node works without configuration."],
  ["sasl.enabled.mechanisms", "Kerberos is not supported."],
  ["socket.listen.backlog.size", "Many clients can connect at the same time."],
  ["ssl.endpoint.identification.algorithm", "The CA and the cluster secret identify a node."],
  ["ssl.keystore.type", "The file format is detected automatically."],
  ["ssl.truststore.type", "The file format is detected automatically."]
])

/** The names that the script uses for resources that do not exist. */
const MISSING: ReadonlySet<unknown> = new Set(["", "..", "a/b", "unknown"])

export const configRules: ReadonlyArray<Rule> = [
  {
    api: "*",
    path: /configs(\[\]|\.configSource|\.synonyms\[\]|\.synonyms\.source)$/,
    what:
      "Kafka reports the source of `min.insync.replicas` as a dynamic cluster-wide default. chronik-effect " +
      "reports it as the built-in default. The value is the same.",
    when: (difference) => nameOf(difference) === "min.insync.replicas",
    reason:
      "Kafka writes this config into its metadata when the cluster is formatted with eligible leader replicas. " +
      "chronik-effect does not."
  },
  {
    api: "DescribeConfigs",
    path: "results.configs.synonyms[]",
    what: "The topic configs `remote.copy.lag.*` inherit from no broker config, and `remote.copy.lag.ms` must be 0.",
    when: (difference) => nameOf(difference).startsWith("remote.copy.lag."),
    reason: "The archive is also the backup, so a topic cannot delay its uploads."
  },
  {
    api: "IncrementalAlterConfigs",
    path: /^responses\.(errorCode|errorMessage)$/,
    what:
      "For an unknown config operation, chronik-effect returns `INVALID_REQUEST`. Kafka returns " +
      "`UNKNOWN_SERVER_ERROR`, or the error of another invalid key of the same resource.",
    when: ({ kafkaAround }, request) =>
      kafkaAround.at(-1)?.errorCode !== 0 &&
      anyStruct(request, ({ configOperation }) => Number(configOperation) < 0 || Number(configOperation) > 3),
    reason: "The fault is in the request, not in the server. Kafka checks several keys in hash map order."
  },
  {
    api: "DescribeConfigs",
    path: TOPIC_OR_BROKER_CONFIG,
    what: "chronik-effect lacks [some broker configs](#broker-configs-that-only-kafka-has).",
    when: (difference) =>
      isOf(BROKER, difference) &&
      difference.ours === undefined &&
      UNSUPPORTED_PREFIXES.some((beginning) => nameOf(difference).startsWith(beginning)),
    reason:
      "They configure features that chronik-effect does not have. A config that has no effect would be misleading."
  },
  {
    api: "DescribeConfigs",
    path: "results.configs[]",
    what: `chronik-effect also lists these broker configs: ${codeList(ADDED)}.`,
    when: ({ kafka, ours }) => kafka === undefined && ADDED.includes(String((ours as Value).name)),
    reason:
      "`allow.everyone.if.no.acl.found` and `super.users` belong to Kafka's authorizer, which is a plugin in Kafka. " +
      "The others exist only in chronik-effect."
  },
  {
    api: "DescribeConfigs",
    path: TOPIC_OR_BROKER_CONFIG,
    what: `The values of these configs differ: ${codeList(NODE_SPECIFIC)}.`,
    when: (difference) => isOf(BROKER, difference) && NODE_SPECIFIC.has(nameOf(difference)),
    reason: "The two brokers in the test have different addresses, directories and startup settings."
  },
  {
    api: "DescribeConfigs",
    path: /^results\.configs\.(value|synonyms\.value|synonyms\[\])$/,
    what: "Some broker configs have [different defaults](#broker-configs-with-different-defaults).",
    when: (difference) => isOf(BROKER, difference) && OTHER_DEFAULTS.has(nameOf(difference)),
    reason: "Each default has its own reason, which is listed with it."
  },
  {
    api: "DescribeConfigs",
    path: "results.configs[]",
    what: "chronik-effect does not list the group configs `streams.*`.",
    when: (difference) =>
      isOf(GROUP, difference) && difference.ours === undefined && nameOf(difference).startsWith("streams."),
    reason: "Streams groups are not supported."
  },
  {
    api: "DescribeConfigs",
    path: TOPIC_OR_BROKER_CONFIG,
    what: "Kafka lists a log level for each of its Java loggers. chronik-effect lists one logger, `root`.",
    when: (difference) => isOf(LOGGER, difference),
    reason: "Kafka's logger names are Java package names."
  },
  {
    api: "DescribeConfigs",
    path: /^results/,
    what:
      "If a resource has an unknown type, Kafka rejects all resources in the request. chronik-effect rejects " +
      "only that resource.",
    when: (_, request) =>
      anyStruct(request, ({ resourceType }) => resourceType !== undefined && !TYPES.has(resourceType)),
    reason: "The other resources are valid, and each has its own error code."
  },
  {
    api: "AlterConfigs",
    path: /^responses\.(errorCode|errorMessage)$/,
    what:
      "If the request replaces the cluster-wide broker configs and omits `min.insync.replicas`, Kafka returns " +
      "`INVALID_CONFIG`. chronik-effect accepts the request.",
    when: ({ kafkaAround }, request) =>
      kafkaAround.at(-1)?.errorCode === 40 &&
      anyStruct(request, (each) => each.resourceType === BROKER && each.resourceName === ""),
    reason: "Kafka needs that config for eligible leader replicas, which chronik-effect does not have."
  },
  {
    api: "*",
    path: /^responses\.errorCode$/,
    what:
      "If a request sets an invalid config on a resource that does not exist, Kafka reports the config " +
      "(`INVALID_CONFIG` or `INVALID_REQUEST`). chronik-effect reports the resource.",
    when: ({ kafka, ours, kafkaAround }) => {
      const { resourceName } = kafkaAround.at(-1) ?? {}
      return [40, 42].includes(Number(kafka)) && [3, 17, 42].includes(Number(ours)) && MISSING.has(resourceName)
    },
    reason: "The request has two errors, and the brokers check them in a different order."
  }
]
