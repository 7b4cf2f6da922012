/**
 * The settings of a node. One definition provides the flag `--x-y`, the variable `CHRONIK_X_Y` and the TOML key `x-y`.
 *
 * A setting parses and validates its own text. Precedence is in `Sources.ts`, and Kafka's broker configs are in
 * `BrokerSettings.ts`.
 */

import { localPath } from "@chronik-effect/platform/input/LocalPath.ts"
import { invalidValue, readChoice, readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { Advertised, LogFormat, LogLevel } from "@chronik-effect/server/config/NodeConfig.ts"
import { DEFAULT_ADMIN, defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import { LOG_FORMATS, LOG_LEVELS, type PeerSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import { ARCHIVE_SETTINGS } from "./ArchiveSettings.ts"
import type { Draft, Setting } from "./Draft.ts"
import { listenerText, readListeners } from "./ListenerText.ts"
import { readSwitch } from "./Switch.ts"

export const readText = (text: string, where: string, what: string): string => {
  if (text.trim() === "") throw usage(`${where} is empty. Set it to ${what}, or omit it.`)
  if (text.includes("\0")) throw usage(`${where} contains a NUL character. Set it to ${what}.`)
  return text.trim()
}

/** Parses `host`, `host:port`, `[v6]` or `[v6]:port`. */
export function readAddress(text: string, where: string): Advertised {
  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^\s:/[\]]+))(?::(\d{1,5}))?$/.exec(text.trim())
  const host = match?.[1] ?? match?.[2]
  if (host === undefined) {
    throw invalidValue(
      where,
      text,
      "a host name or an IP address with an optional port, such as broker.example.com:9092"
    )
  }
  return match?.[3] === undefined
    ? { host }
    : { host, port: readInt(match[3], `The port of ${where}`, 1, 65_535, "a port") }
}

/** Parses a comma-separated list of peers such as `1@host:9093`. */
export function readPeers(text: string, where: string): ReadonlyArray<PeerSetting> {
  const peers = text.split(",").map((one): PeerSetting => {
    const match = /^\s*(\d{1,10})@(.+)$/.exec(one)
    const address = match === null ? undefined : readAddress(match[2]!, where)
    if (match === null || address?.port === undefined) {
      throw invalidValue(where, one, "a node id and that node's peer address, such as 1@host.example.com:9093")
    }
    return {
      node: readInt(match[1]!, `The node id of ${where}`, 0, 2_147_483_647, "a node id"),
      host: address.host,
      port: address.port
    }
  })
  const twice = peers.find(({ node }, i) => peers.findIndex((other) => other.node === node) !== i)
  if (twice !== undefined) throw usage(`${where} lists node ${twice.node} twice. List each node once.`)
  return peers
}

/** Parses the base URL of a server, to which paths are appended. */
function readUrl(text: string, where: string): string {
  const url = URL.parse(text.trim())
  if (url === null || !/^https?:$/.test(url.protocol) || url.search !== "" || url.hash !== "") {
    throw invalidValue(
      where,
      text.replace(/^(\w+:\/\/)?.*@/s, "$1(hidden)@").replace(/\?.*/s, "?(hidden)"),
      "an http:// or https:// URL without a query, such as http://127.0.0.1:4318"
    )
  }
  return url.href.replace(/\/+$/, "")
}

/**
 * Clears the default listener and Kafka's listener configs from lower-precedence sources, because `--listener` replaces
 * them.
 */
function clearOtherListeners(draft: Draft): void {
  delete draft.kafkaPort
  delete draft.advertised
  draft.broker.delete("listeners")
  draft.broker.delete("advertised.listeners")
}

const durabilitySwitch =
  (mode: "ephemeral" | "unsafe-no-fsync") =>
  (text: string, where: string, draft: Draft): void => {
    if (readSwitch(text, where)) draft.durability = mode
    else if (draft.durability === mode) draft.durability = "durable"
  }

export const SETTINGS: ReadonlyArray<Setting> = [
  {
    name: "data-dir",
    value: "DIR",
    doc: "Directory for all persistent data",
    fallback: defaultNodeConfig.dataDir,
    show: (values) => values.dataDir,
    read: (text, where, draft) => {
      draft.dataDir = localPath(readText(text, where, "a directory"), where)
    }
  },
  {
    name: "host",
    value: "ADDRESS",
    doc: "Address to listen on; 0.0.0.0 means all interfaces",
    fallback: defaultNodeConfig.host,
    show: (values) => values.host,
    read: (text, where, draft) => {
      draft.host = readText(text, where, "an address to listen on")
    }
  },
  {
    name: "listener",
    value: "NAME=HOST:PORT",
    doc:
      "Named listener to use instead of --kafka-port. To set its security protocol or advertised address, add " +
      "comma-separated options, as in clients=0.0.0.0:9092,protocol=SASL_SSL or " +
      "clients=0.0.0.0:9092,advertised=kafka:9092",
    repeated: true,
    show: ({ listeners }) => (listeners ?? []).map(listenerText).join(","),
    read: (text, where, draft) => {
      Object.assign(draft, readListeners(text, where))
      clearOtherListeners(draft)
    }
  },
  {
    name: "kafka-port",
    value: "PORT",
    doc: "Port for Kafka clients; 0 picks a free port",
    fallback: String(defaultNodeConfig.kafkaPort),
    show: (values) => String(values.kafkaPort),
    read: (text, where, draft) => {
      draft.kafkaPort = readInt(text, where, 0, 65_535, "a port")
    }
  },
  {
    name: "advertised-addr",
    value: "HOST[:PORT]",
    doc: "Address that the broker advertises to clients",
    fallback: "the listening address",
    show: ({ advertised }) =>
      advertised === undefined ? "" : `${advertised.host}${advertised.port === undefined ? "" : `:${advertised.port}`}`,
    read: (text, where, draft) => {
      draft.advertised = readAddress(text, where)
    }
  },
  {
    name: "tls-cert",
    value: "FILE",
    doc: "PEM file with the certificate chain and private key for TLS listeners; reloaded when it changes",
    show: (values) => values.broker.get("ssl.keystore.location") ?? "",
    read: (text, where, draft) => {
      draft.broker.set("ssl.keystore.location", readText(text, where, "a file"))
    }
  },
  {
    name: "tls-key",
    value: "FILE",
    doc: "PEM file with the private key, if the key is not in --tls-cert",
    show: ({ tlsKeyFile }) => tlsKeyFile ?? "",
    read: (text, where, draft) => {
      draft.tlsKeyFile = readText(text, where, "a file")
    }
  },
  {
    name: "tls-client-ca",
    value: "FILE",
    doc: "Require client certificates (mTLS) signed by a CA in this PEM file",
    show: (values) => values.broker.get("ssl.truststore.location") ?? "",
    read: (text, where, draft) => {
      draft.broker.set("ssl.truststore.location", readText(text, where, "a file"))
      draft.broker.set("ssl.client.auth", "required")
    }
  },
  {
    name: "node-id",
    value: "N",
    doc: "ID of this node, unique in the cluster",
    fallback: String(defaultNodeConfig.nodeId),
    show: (values) => String(values.nodeId),
    read: (text, where, draft) => {
      draft.nodeId = readInt(text, where, 0, 2_147_483_647, "a node id")
    }
  },
  {
    name: "cluster-id",
    value: "ID",
    doc: "Cluster ID, the same on all nodes. A new cluster generates one if this is not set",
    show: ({ clusterId }) => clusterId ?? "",
    read: (text, where, draft) => {
      // Accept any printable text, not only a UUID, as Kafka does.
      if (!/^\P{C}{1,255}$/u.test(text.trim())) throw usage(`${where} must have 1 to 255 printable characters.`)
      draft.clusterId = text.trim()
    }
  },
  {
    name: "apply",
    value: "FILE",
    doc: "Create and update the topics, users, ACLs and quotas in this YAML file or directory before the broker is ready. Deletes nothing",
    show: ({ apply }) => apply ?? "",
    read: (text, where, draft) => {
      draft.apply = readText(text, where, "a YAML file")
    }
  },
  {
    name: "hold-upgrade",
    doc: 'Keep the data readable by the previous release until you run "cluster finish-upgrade"',
    show: ({ holdsUpgrade }) => String(holdsUpgrade ?? ""),
    read: (text, where, draft) => {
      // No value keeps a stored hold, whereas "false" removes it.
      if (text.trim() !== "") draft.holdsUpgrade = readSwitch(text, where)
    }
  },
  {
    name: "join-only",
    doc: "Never create a cluster: with an empty data directory, wait for a member of the existing one",
    show: ({ joinsOnly }) => String(joinsOnly ?? false),
    read: (text, where, draft) => {
      draft.joinsOnly = readSwitch(text, where)
    }
  },
  {
    name: "accept-data-loss",
    value: "TOPIC[:PARTITION],...",
    doc:
      "Lets a cluster node start on another data directory although the previous one may hold the last copy of " +
      "these partitions. Use it for one start, and only if that directory is lost",
    show: ({ acceptedLoss }) => acceptedLoss?.join() ?? "",
    read: (text, where, draft) => {
      const names = text.split(",").map((name) => name.trim())
      if (!names.every((name) => /^[\w.-]+(:(0|[1-9]\d*))?$/.test(name)))
        throw usage(`${where} must name topics or partitions, such as orders,payments:3. The node's error lists them.`)
      draft.acceptedLoss = names
    }
  },
  {
    name: "peer",
    value: "N@HOST:PORT",
    doc:
      "ID and peer address of a cluster node. For a new cluster, list every node, including this one. To join an " +
      "existing cluster, list this node and any existing node",
    repeated: true,
    show: ({ peers }) => (peers ?? []).map(({ node, host, port }) => `${node}@${host}:${port}`).join(", "),
    read: (text, where, draft) => {
      draft.peers = readPeers(text, where)
    }
  },
  {
    name: "peer-port",
    value: "PORT",
    doc: "Port on which this node listens for other nodes",
    fallback: "this node's port in --peer",
    show: ({ peerPort }) => (peerPort === undefined ? "" : String(peerPort)),
    read: (text, where, draft) => {
      draft.peerPort = readInt(text, where, 0, 65_535, "a port")
    }
  },
  {
    name: "cluster-secret-file",
    value: "FILE",
    doc: "File with the shared secret that nodes use to authenticate each other. Required if the cluster uses non-loopback addresses, client authentication or ACLs",
    show: ({ clusterSecret }) => (clusterSecret === undefined ? "" : "(hidden)"),
    read: (text, where, draft) => {
      draft.clusterSecretFile = readText(text, where, "a file")
    }
  },
  {
    name: "previous-cluster-secret-file",
    value: "FILE",
    doc:
      "File with the old secret, which is also accepted while you rotate secrets. When you add the first secret " +
      'to a running cluster, pass "none" to keep accepting nodes that have no secret yet',
    show: ({ previousClusterSecret: secret }) => (secret instanceof Uint8Array ? "(hidden)" : (secret ?? "")),
    read: (text, where, draft) => {
      draft.previousClusterSecretFile = readText(text, where, "a file, or none")
    }
  },
  {
    name: "admin-port",
    value: "PORT",
    doc: 'HTTP port for the web console, traces, metrics and health checks; 0 picks a free port, and "off" disables it',
    fallback: String(DEFAULT_ADMIN.port),
    show: ({ admin = DEFAULT_ADMIN }) => (admin === "off" ? admin : String(admin.port)),
    read: (text, where, draft) => {
      const isOff = text.trim().toLowerCase() === "off"
      draft.adminPort = isOff ? "off" : readInt(text, where, 0, 65_535, "off or a port")
    }
  },
  {
    name: "admin-host",
    value: "ADDRESS",
    doc: "Address that the admin port listens on. Beyond loopback, the node generates a key unless --admin-key-file is given",
    fallback: DEFAULT_ADMIN.host,
    show: ({ admin = DEFAULT_ADMIN }) => (admin === "off" ? "" : admin.host),
    read: (text, where, draft) => {
      draft.adminHost = readText(text, where, "an address to listen on")
    }
  },
  {
    name: "admin-key-file",
    value: "FILE",
    doc: "File with the admin key, the bearer token that the admin port requires (text without spaces). A change needs a restart",
    show: ({ admin }) => (typeof admin === "object" && admin.key !== undefined ? "(hidden)" : ""),
    read: (text, where, draft) => {
      draft.adminKeyFile = readText(text, where, "a file")
    }
  },
  {
    name: "metrics-key-file",
    value: "FILE",
    doc: "File with a bearer token that opens only /metrics, for Prometheus. The admin key also works there. A change needs a restart",
    show: ({ admin }) => (typeof admin === "object" && admin.metricsKey !== undefined ? "(hidden)" : ""),
    read: (text, where, draft) => {
      draft.metricsKeyFile = readText(text, where, "a file")
    }
  },
  {
    name: "schema-registry",
    doc: "Run the built-in schema registry, which has the host, TLS settings and users of the first listener with a login, or else of the first one",
    show: ({ broker }) => broker.get("schema.registry.enable") ?? "false",
    read: (text, where, draft) => {
      draft.broker.set("schema.registry.enable", String(readSwitch(text, where)))
    }
  },
  {
    name: "schema-registry-port",
    value: "PORT",
    doc: "Port of the schema registry; 0 picks a free port",
    fallback: "8081",
    show: ({ broker }) => broker.get("schema.registry.port") ?? "",
    read: (text, where, draft) => {
      draft.broker.set("schema.registry.port", String(readInt(text, where, 0, 65_535, "a port")))
    }
  },
  ...ARCHIVE_SETTINGS,
  {
    name: "otlp-url",
    value: "URL",
    doc: "Export metrics and traces to this OpenTelemetry collector, such as http://127.0.0.1:4318",
    show: ({ otlpUrl }) => otlpUrl ?? "",
    read: (text, where, draft) => {
      draft.otlpUrl = readUrl(text, where)
    }
  },
  {
    name: "otlp-sample",
    value: "SHARE",
    doc:
      "Fraction of requests to export as traces, such as 0.01. Slow and failed requests are exported regardless " +
      "of this setting",
    fallback: "0",
    show: ({ otlpSample }) => String(otlpSample ?? 0),
    read: (text, where, draft) => {
      const share = Number(text)
      if (!(share >= 0 && share <= 1))
        throw usage(`${where} must be a fraction from 0 to 1, such as 0.01, but is "${text}".`)
      draft.otlpSample = share
    }
  },
  {
    name: "default-partitions",
    value: "N",
    doc: "Default number of partitions for new topics",
    fallback: "1",
    show: (values) => values.broker.get("num.partitions") ?? "1",
    read: (text, where, draft) => {
      draft.broker.set("num.partitions", String(readInt(text, where, 1, 100_000, "a number of partitions")))
    }
  },
  {
    name: "ephemeral",
    doc: "Keep all data in memory; it is lost when the process exits",
    show: (values) => String(values.durability === "ephemeral"),
    read: durabilitySwitch("ephemeral")
  },
  {
    name: "unsafe-no-fsync",
    doc: "Acknowledge writes without waiting for fsync; a power failure can lose acknowledged records",
    show: (values) => String(values.durability === "unsafe-no-fsync"),
    read: durabilitySwitch("unsafe-no-fsync")
  },
  {
    name: "log-format",
    value: "FORMAT",
    doc: `Log format: ${LOG_FORMATS.join(", ")}`,
    fallback: defaultNodeConfig.logFormat,
    show: (values) => values.logFormat,
    read: (text, where, draft) => {
      draft.logFormat = readChoice<LogFormat>(text, where, LOG_FORMATS)
    }
  },
  {
    name: "log-level",
    value: "LEVEL",
    doc: `Log level: ${LOG_LEVELS.join(", ")}`,
    fallback: defaultNodeConfig.logLevel,
    show: (values) => values.logLevel,
    read: (text, where, draft) => {
      draft.logLevel = readChoice<LogLevel>(text, where, LOG_LEVELS)
    }
  }
]

export const settingByName: ReadonlyMap<string, Setting> = new Map(SETTINGS.map((setting) => [setting.name, setting]))

/** Returns the variable for a setting, such as `CHRONIK_DATA_DIR` for `data-dir`. */
export const variableOf = (name: string): string => `CHRONIK_${name.toUpperCase().replaceAll("-", "_")}`
