/** Renders the settings reference: node settings, environment variables, and Kafka's broker, topic and group configs. */
import { BROKER_CONFIGS, CLUSTER_DEFAULTS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { CLUSTER_ONLY, type ConfigDefinition } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { GROUP_CONFIGS } from "@chronik-effect/core/config/GroupConfig.ts"
import { THROTTLED_RATES } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { isAboutSecurity, isStoreKey } from "@chronik-effect/core/config/SettingRule.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { commandsOf } from "../../packages/cli/src/args/Command.ts"
import { ROOT } from "../../packages/cli/src/Commands.ts"
import { SETTINGS, variableOf } from "../../packages/cli/src/settings/Setting.ts"
import { flagDefault, flagDescription, flagNames } from "./commands.ts"
import { block, code, codes, message, page, prose, table } from "./markdown.ts"

/** Variables that have no flag. A test checks that the page names every variable that the source reads. */
const OTHER_VARIABLES: ReadonlyArray<readonly [names: string, description: string]> = [
  ["CHRONIK_BROKER_*", "A [broker config](#broker-configs), in upper case and with underscores instead of dots."],
  ["CHRONIK_ADMIN_KEY", "The admin key itself, for the admin client and for commands that connect to the admin port."],
  [
    "AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN",
    "The credentials for an `s3://` location. They are read once, at startup."
  ],
  [
    "AWS_PROFILE AWS_DEFAULT_PROFILE AWS_CONFIG_FILE AWS_SHARED_CREDENTIALS_FILE AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE AWS_CONTAINER_* AWS_EC2_METADATA_DISABLED",
    "Without keys, these select a [profile or a role](../buckets.md#credentials)."
  ],
  [
    "AWS_CA_BUNDLE AWS_USE_FIPS_ENDPOINT AWS_USE_DUALSTACK_ENDPOINT AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
    "The CAs and the kind of endpoint for a [bucket](../buckets.md) and for STS."
  ],
  ["HTTPS_PROXY HTTP_PROXY NO_PROXY", "The [proxy](../buckets.md#proxies) for a bucket and for STS."],
  [
    "AWS_REGION AWS_DEFAULT_REGION",
    "The bucket's region, unless its URL has `?region=`. The default is the profile's region, or `us-east-1`."
  ],
  [
    "AWS_ENDPOINT_URL_S3 AWS_ENDPOINT_URL",
    "The URL of a store other than Amazon S3, unless the bucket's URL has `?endpoint=`."
  ],
  ["CHRONIK_SAVE_ON_FAILURE", "A directory in which the test kit's fixtures save the broker of each failed test."],
  [
    "KAFKA_* KAFKA_CFG_*",
    "Broker configs in the form that Kafka's container images use. Applied only with `--kafka-env`. Without it, a variable that protects data stops the start, unless `CHRONIK_KAFKA_ENV` is `false`."
  ],
  ["COMPOSE_PROFILES", "The profiles whose services `run --compose` prefers."],
  [
    "KAFKA_CREATE_TOPICS CREATE_TOPICS",
    "In a broker service of `run --compose`: topics to create, as `NAME:PARTITIONS:REPLICAS[:POLICY]`."
  ],
  [
    "SCHEMA_REGISTRY_LISTENERS SCHEMA_REGISTRY_PORT KARAPACE_PORT",
    "In a registry service of `run --compose`: its port inside the container."
  ],
  ["OTEL_EXPORTER_OTLP_ENDPOINT", "The URL of an OpenTelemetry collector. `--otlp-url` overrides it."],
  ["OTEL_EXPORTER_OTLP_HEADERS", "HTTP headers for the collector, as `key=value,key=value`."],
  ["OTEL_EXPORTER_OTLP_PROTOCOL", "`http/protobuf` (the default) or `http/json`. gRPC is not supported."],
  ["OTEL_EXPORTER_OTLP_COMPRESSION", "`gzip` or `none` (the default)."],
  ["OTEL_EXPORTER_OTLP_TIMEOUT", "The timeout of an export in milliseconds. Default: 10,000."],
  [
    "OTEL_EXPORTER_OTLP_TRACES_* OTEL_EXPORTER_OTLP_METRICS_*",
    "The five options above, for only traces or only metrics."
  ],
  [
    "OTEL_TRACES_EXPORTER OTEL_METRICS_EXPORTER",
    "A comma-separated list of exporters. A list without `otlp` turns off the export of traces (first variable) " +
      "or metrics (second variable)."
  ],
  [
    "OTEL_BSP_SCHEDULE_DELAY OTEL_METRIC_EXPORT_INTERVAL",
    "Milliseconds between exports of traces and of metrics, respectively. Default: 5,000."
  ],
  [
    "OTEL_SERVICE_NAME OTEL_RESOURCE_ATTRIBUTES",
    "The service name and further resource attributes of the exported data."
  ],
  ["OTEL_SDK_DISABLED", "If `true`, the endpoint variables are ignored. `--otlp-url` still applies."],
  ["CI", "If it is set, no command asks for confirmation, even on a terminal."],
  [
    "NO_COLOR FORCE_COLOR TERM",
    "Colors are used on a terminal unless `TERM` is `dumb`. `FORCE_COLOR` turns them on, and `NO_COLOR` turns them off."
  ],
  [
    "HOME USERPROFILE",
    "The home directory. It replaces `~` in paths. A node that [generates an admin " +
      "key](../admin.md#the-generated-key) also writes a second, temporary key to `~/.chronik-effect`. Local " +
      "commands use that key to authenticate without flags."
  ],
  [
    "UV_THREADPOOL_SIZE",
    "The size of Node's thread pool, which runs fsync calls. `serve` sets it to 16 if it is unset."
  ],
  [
    "NODE_OPTIONS",
    "Node.js takes the size of its heap from it, which sets the [limit on stored state](limits.md#stored-state)."
  ],
  ["NODE_EXTRA_CA_CERTS", "A PEM file with additional CAs for Node to trust, such as the CA of a collector."],
  [
    "NODE_COMPILE_CACHE NODE_DISABLE_COMPILE_CACHE",
    "Moves or disables Node's compile cache. By default, it is in a private folder in the temporary directory."
  ]
]

function flagVariables(): ReadonlyArray<ReadonlyArray<string>> {
  const flags = [...commandsOf(ROOT)].flatMap(([, command]) => command.flags)
  const names = new Map(
    flags.flatMap(({ variable, name }) => (variable === undefined ? [] : [[variable, name] as const]))
  )
  return Array.from(names, ([variable, name]) => [code(variable), `Same as \`--${name}\`.`])
}

const valueText = (value: string | null): string => (value === null ? "unset" : value === "" ? "empty" : code(value))

function defaultText({ name, default: value }: ConfigDefinition): string {
  const inCluster = CLUSTER_DEFAULTS.get(name)
  return valueText(value) + (inCluster === undefined ? "" : ` (${code(inCluster)} in a cluster)`)
}

function description({ documentation, values, min, max }: ConfigDefinition): string {
  const text = documentation.startsWith(CLUSTER_ONLY)
    ? `${documentation.slice(CLUSTER_ONLY.length)} ${CLUSTER_ONLY.trim()}`
    : documentation
  const choices = values === undefined ? "" : ` Values: ${values.map(valueText).join(", ")}.`
  return `${message(text)}${choices}${min === undefined ? "" : ` Minimum: ${min}.`}${max === undefined ? "" : ` Maximum: ${max}.`}`
}

const NO_EFFECT = /^Accepted for compatibility with Kafka's tools[^.]*\. ?/

/** Returns a possibly empty note if the config has no effect, or if it is only the default for such a topic config. */
function noEffectNote({ name, documentation }: ConfigDefinition): string | undefined {
  const topicConfig = [...TOPIC_CONFIGS.values()].find(({ synonyms }) => synonyms.some((one) => one.name === name))
  return [documentation, topicConfig?.documentation ?? ""].find((text) => NO_EFFECT.test(text))?.replace(NO_EFFECT, "")
}

/** Returns the table of the configs that have an effect, and the list of those that have none. */
function configs(
  definitions: ReadonlyMap<string, ConfigDefinition>,
  column: string,
  cell: (definition: ConfigDefinition) => string
): ReadonlyArray<string> {
  const rows: Array<ReadonlyArray<string>> = []
  const namesByNote = new Map<string, ReadonlyArray<string>>()
  for (const one of definitions.values()) {
    const note = noEffectNote(one)
    if (note === undefined) rows.push([code(one.name), one.type, defaultText(one), cell(one), description(one)])
    else namesByNote.set(note, [...(namesByNote.get(note) ?? []), one.name])
  }
  const items = Array.from(namesByNote, ([note, names]) => `- ${codes(names)}. ${prose(note)}`.trim())
  return [
    table(["Config", "Type", "Default", column, "Description"], rows),
    items.length === 0 ? "" : "These configs are accepted for compatibility with Kafka's tools, but have no effect:",
    items.join("\n")
  ]
}

const DYNAMIC = { "read-only": "no", "per-broker": "per broker", "cluster-wide": "yes" } as const

/** Security configs report Kafka's mutability, but `runTimeProblem` only allows changes to key stores and trust stores. */
function dynamic({ name, mutability }: ConfigDefinition): string {
  if (mutability === "read-only" || !isAboutSecurity(name)) return DYNAMIC[mutability]
  return isStoreKey(name) ? "per listener" : "no"
}

const brokerDefaults = ({ synonyms }: ConfigDefinition): string => codes(synonyms.map(({ name }) => name))

export const settingsPage = (): string =>
  page(
    "Settings reference",
    "This page lists the [node settings](#node-settings), the [other environment variables](#other-environment-variables), and Kafka's [broker](#broker-configs), [topic](#topic-configs) and [group](#group-configs) configs.",
    "## Node settings",
    "`serve` reads each setting from a flag, an environment variable, or the TOML file given with `--config`, in that order of precedence. An empty variable counts as unset. But if an empty or misspelled variable would leave `config`, `data-dir`, `archive`, `peer`, `listener` or `tls-client-ca` unset, the node does not start. A file named `*.toml` is TOML, with broker configs in its `[broker]` table. A file of Kafka's properties cannot have these settings. `config print` shows the effective values and their sources.",
    table(
      ["Flag", "Environment variable", "TOML key", "Default", "Description"],
      SETTINGS.map((one) => [
        flagNames(one),
        code(variableOf(one.name)),
        code(one.name),
        flagDefault(one),
        flagDescription(one)
      ])
    ),
    "In an environment variable, separate the values of a repeatable setting with commas.",
    "## Other environment variables",
    table(
      ["Variable", "Description"],
      [...flagVariables(), ...OTHER_VARIABLES.map(([names, text]) => [codes(names.split(" ")), text])]
    ),
    "## Broker configs",
    "Broker configs use Kafka's names. Set one at startup with `--set`, with a `CHRONIK_BROKER_*` variable, or in the `[broker]` table of the TOML file. At startup, durations and sizes may have a unit, such as `7d` or `1GB`. A node does not start with a [doubtful unit](checks.md), such as `log.retention.ms=30` or `6M`: write `30ms` or `6min` if you mean that. In Kafka's properties and variables, a plain number has Kafka's unit. A node also does not start if it would ignore a config that [protects data](../operations.md#settings-that-protect-data), because its name is misspelled or its variable lacks `BROKER_`. Test brokers skip both checks.",
    block(
      "sh",
      "npx chronik-effect serve --set log.retention.ms=7d\nCHRONIK_BROKER_LOG_RETENTION_MS=7d npx chronik-effect serve"
    ),
    "For `node.id` and `broker.id`, use `--node-id` instead of `--set`. For `log.dir` and `log.dirs`, use `--data-dir`. Passwords cannot be passed with `--set`.",
    "The Dynamic column says whether [`config alter`](commands.md#config-alter) can change a config without a " +
      'restart. "Yes" means that you can change it for one broker or for all brokers. "Per listener" means that you ' +
      "must give a broker ID and prefix the name with `listener.name.<listener>.`. For a listener named `clients`, " +
      "an example is `listener.name.clients.ssl.keystore.location`.",
    ...configs(BROKER_CONFIGS, "Dynamic", dynamic),
    "### Reassignment throttles",
    "These broker configs can be set only with `config alter`, not at startup.",
    ...configs(THROTTLED_RATES, "Dynamic", dynamic),
    "### Secrets in files and variables",
    "A broker also accepts Kafka's `config.providers` keys. With them, a config value can be a placeholder that " +
      "is filled from an environment variable, a file or a directory. To use a JAAS file, set " +
      "`java.security.auth.login.config` to its path. See [Listeners](../listeners.md).",
    "## Topic configs",
    "All topic configs are dynamic. Set them when you create a topic, or later with `config alter`. If a topic " +
      "does not set a config, the value comes from the broker config in the same row. Where a row lists several " +
      "broker configs, earlier ones take precedence.",
    ...configs(TOPIC_CONFIGS, "Broker config", brokerDefaults),
    "## Group configs",
    "The `consumer.*` configs apply to groups that use the consumer protocol (KIP-848), and the others to share groups. All of them are dynamic: set them with `config alter`. If a group does not set a config, the broker config in its row supplies the value.",
    ...configs(GROUP_CONFIGS, "Broker config", brokerDefaults)
  )
