/**
 * Compares the config keys of chronik-effect with those of Apache Kafka 4.4.0, as recorded by `recordConfigs.ts`. A
 * shared key must have the same type and default, and be dynamic in both or in neither. Every difference is listed here
 * with its reason, and every entry must be a real difference. A key that Kafka lacks says so in its definition.
 */

import { BROKER_CONFIGS, CLUSTER_DEFAULTS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { CLIENT_METRICS_CONFIGS } from "@chronik-effect/core/config/ClientMetricsConfig.ts"
import { CONFIG_TYPE_ID, type ConfigDefinition } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { GROUP_CONFIGS } from "@chronik-effect/core/config/GroupConfig.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { describe, expect, it } from "vitest"
import { type Kind, kafkaConfigs, type Row } from "./SetConfigs.ts"

const KAFKA = kafkaConfigs()
const OURS: Readonly<Record<Kind, ReadonlyMap<string, ConfigDefinition>>> = {
  topic: TOPIC_CONFIGS,
  broker: BROKER_CONFIGS,
  clientMetrics: CLIENT_METRICS_CONFIGS,
  group: GROUP_CONFIGS
}

/** Shared keys that differ in their default or in whether they are dynamic. */
const DIFFERENT: Readonly<Record<string, string>> = {
  "broker.heartbeat.interval.ms": "failover should take less than a second, so nodes send heartbeats more often",
  "broker.session.timeout.ms": "failover should take less than a second, so an unresponsive node is fenced sooner",
  "fetch.max.bytes": "a response holds at most 16 MiB",
  "group.coordinator.rebalance.protocols": "lists only the supported protocols",
  "leader.imbalance.check.interval.seconds": "leadership transfers are cheap, so preferred leaders are restored sooner",
  "listener.security.protocol.map": "lists the protocols of this node's own listeners, and is read-only",
  listeners: "defaults to localhost, and is read-only",
  "log.dir": "chronik-effect has its own default directory",
  "ssl.endpoint.identification.algorithm": "the CA and the cluster secret identify a node",
  "ssl.keystore.type": "the format is detected",
  "ssl.truststore.type": "the format is detected",
  "socket.listen.backlog.size": "clients that all reconnect at once are not rejected",
  "process.roles": "every node is a broker; the voters are the controllers",
  "sasl.enabled.mechanisms": "no Kerberos"
}

/** Name prefixes of the keys that only Kafka has. */
const ABSENT: Readonly<Record<string, string>> = {
  "ssl.": "Java classes and stores; Node.js handles the rest of TLS",
  "sasl.": "Kerberos, Java classes, and settings that only an OAUTHBEARER client needs",
  "controller.": "the KRaft quorum; chronik-effect configures its quorum differently",
  "metadata.": "the KRaft metadata log",
  "log.remote.copy.lag.": "the archive never delays an upload",
  "remote.": "tiered storage uses the archive",
  "follower.fetch.last.tiered.offset.enable": "a new replica copies the local log",
  "share.coordinator.": "the group coordinator stores the delivery state",
  "share.fetch.purgatory.": "a completed fetch is removed at once",
  "streams.": "no streams groups",
  "group.streams.": "no streams groups",
  "kafka.metrics.": "Java metrics reporters",
  "metric.reporters": "Java metrics reporters",
  "metrics.": "Java metrics reporters",
  "telemetry.max.bytes": "no client telemetry",
  "alter.config.policy.class.name": "a Java class",
  "create.topic.policy.class.name": "a Java class",
  "client.quota.callback.class": "a Java class",
  "config.providers": "Java classes",
  "principal.builder.class": "a Java class",
  "security.providers": "Java classes",
  "cordoned.log.dirs": "one directory per node",
  "early.start.listeners": "one listener",
  "initial.broker.registration.timeout.ms":
    "a node registers as soon as its metadata log is available, or fails to start",
  "socket.connection.setup.timeout": "connections between Kafka's own nodes"
}

const absentFor = (name: string): string | undefined => Object.keys(ABSENT).find((prefix) => name.startsWith(prefix))

const rowOf = (definition: ConfigDefinition, kind: Kind): Row => [
  CONFIG_TYPE_ID[definition.type],
  // A single development node has different defaults from a cluster node, which uses Kafka's.
  (kind === "broker" ? CLUSTER_DEFAULTS.get(definition.name) : undefined) ?? definition.default,
  definition.mutability === "read-only"
]

const differs = (kind: Kind, name: string): boolean => {
  const definition = OURS[kind].get(name)
  const kafka = KAFKA[kind][name]
  return (
    definition !== undefined && kafka !== undefined && JSON.stringify(rowOf(definition, kind)) !== JSON.stringify(kafka)
  )
}

describe.each(Object.keys(KAFKA) as ReadonlyArray<Kind>)("the config keys of a %s", (kind) => {
  it("match Kafka's if both have them", () => {
    for (const [name, kafka] of Object.entries(KAFKA[kind])) {
      const definition = OURS[kind].get(name)
      if (definition === undefined || DIFFERENT[name] !== undefined) continue
      expect(rowOf(definition, kind), name).toEqual(kafka)
    }
  })

  it("include all of Kafka's, except those omitted for a listed reason", () => {
    const missing = Object.keys(KAFKA[kind]).filter((name) => !OURS[kind].has(name))
    expect(missing.filter((name) => absentFor(name) === undefined)).toEqual([])
  })

  it("say whether Kafka has them", () => {
    for (const { name, isInKafka } of OURS[kind].values()) expect(isInKafka, name).toBe(name in KAFKA[kind])
  })

  it("have Kafka's type even if they differ otherwise", () => {
    for (const [name, [type]] of Object.entries(KAFKA[kind])) {
      const definition = OURS[kind].get(name)
      if (definition !== undefined) expect(CONFIG_TYPE_ID[definition.type], name).toBe(type)
    }
  })
})

describe("the list of differences", () => {
  const kinds = Object.keys(KAFKA) as ReadonlyArray<Kind>
  const missing = kinds.flatMap((kind) => Object.keys(KAFKA[kind]).filter((name) => !OURS[kind].has(name)))

  it("lists only keys that differ or are absent", () => {
    for (const name of Object.keys(DIFFERENT))
      expect(
        kinds.some((kind) => differs(kind, name)),
        name
      ).toBe(true)
    for (const prefix of Object.keys(ABSENT)) {
      expect(
        missing.some((name) => absentFor(name) === prefix),
        prefix
      ).toBe(true)
    }
  })

  it("is based on a full recording of Kafka's configs", () => {
    expect(Object.keys(KAFKA.topic).length).toBeGreaterThan(30)
    expect(Object.keys(KAFKA.broker).length).toBeGreaterThan(300)
  })
})
