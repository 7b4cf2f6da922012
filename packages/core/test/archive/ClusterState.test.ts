import { expect, it } from "vitest"
import { Catalog } from "../../src/archive/Catalog.ts"
import { clusterStateOf } from "../../src/archive/ClusterState.ts"
import {
  defaultsCommand,
  discardCommands,
  finalCommands,
  restoredConfigs,
  restoredFactor
} from "../../src/archive/StateCommands.ts"
import { defaultBrokerConfig } from "../../src/config/BrokerConfig.ts"
import { type Command, ConfigOp, ConfigResource } from "../../src/metadata/Command.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"

const broker = defaultBrokerConfig("cluster").withDynamic(new Map([["cluster.replicas", "3"]]), new Map())

const imageOf = (commands: ReadonlyArray<Command>, start = emptyImage("c")): MetadataImage =>
  commands.reduce((image, command) => replay(image, command, image.offset).image, start)

const set = (resource: string, name: string): Command => ({
  _tag: "AlterConfigs",
  resourceType: ConfigResource.BROKER,
  resource,
  changes: [{ name, op: ConfigOp.SET, value: "3" }]
})

const user = (name: string, byte: number): Command => {
  const key = Uint8Array.of(byte)
  const credential = { salt: key, storedKey: key, serverKey: key, iterations: 4096 }
  return { _tag: "AlterScramCredentials", user: name, changes: [{ mechanism: 1, credential }] }
}

const COMMANDS: ReadonlyArray<Command> = [
  ...["max.connections", "log.roll.ms", "cluster.replicas", "ssl.key.password", "my.secret"].map((name) =>
    set("", name)
  ),
  set("1", "log.retention.ms"),
  user("ann", 1),
  user("__proto__", 1),
  {
    _tag: "CreateTopic",
    name: "t",
    topicId: "id",
    internal: false,
    partitions: [{ replicas: [1], isr: [1], leader: 1 }],
    configs: Object.entries({
      "retention.ms": "1000",
      "cluster.replicas": "3",
      "leader.replication.throttled.replicas": "0:1"
    })
  }
]
const state = clusterStateOf(imageOf(COMMANDS), broker)
const topic = state.topics[0]!

it("leaves out secrets and the configs of the old nodes, and keeps the wanted replication factor", () => {
  expect(Object.keys(state.brokerConfigs)).toEqual(["log.roll.ms", "max.connections"])
  expect([topic.replicationFactor, topic.configs]).toEqual([3, { "retention.ms": "1000" }])
})

it("has the same JSON for any order of changes", () => {
  expect(JSON.stringify(clusterStateOf(imageOf(COMMANDS.toReversed()), broker))).toBe(JSON.stringify(state))
})

it("keeps a password that was set before the restore", () => {
  const before = imageOf([user("ann", 2)])
  const after = imageOf(finalCommands(state, before), before)
  expect(["ann", "__proto__"].map((name) => after.scramCredentials(name, 1)?.storedKey[0])).toEqual([2, 1])
})

it("gives a new cluster the whole archived state", () => {
  const acl = {
    resourceType: 2,
    patternType: 3,
    resourceName: "t",
    principal: "User:ann",
    host: "*",
    operation: 3,
    permission: 3
  }
  const archived = {
    ...state,
    groupConfigs: [{ name: "g", configs: { "share.auto.offset.reset": "earliest" } }],
    clientMetrics: [{ name: "m", configs: { "interval.ms": "1000" } }],
    acls: [acl],
    quotas: [{ entity: [["user", "ann"] as const], values: { producer_byte_rate: 5 } }],
    features: { "share.version": 1 }
  }
  expect(clusterStateOf(imageOf(finalCommands(archived, emptyImage("c"))), broker)).toEqual({ ...archived, topics: [] })
})

it("sets no connection limit before the topics, and a discarded restore leaves only what it cannot have set", () => {
  const configsOf = (image: MetadataImage) => [...(image.brokerConfigs.get("")?.keys() ?? [])].sort()
  expect(configsOf(imageOf([defaultsCommand(state)]))).toEqual(["log.roll.ms"])
  const begun = imageOf(COMMANDS)
  const discarded = imageOf(discardCommands(begun), begun)
  expect([[...discarded.topics()], configsOf(discarded)]).toEqual([
    [],
    ["cluster.replicas", "my.secret", "ssl.key.password"]
  ])
  expect(configsOf(imageOf(discardCommands(emptyImage("c"))))).toEqual([])
})

it("restores one replica on a standalone node", () => {
  expect(restoredFactor({ ...state, nodes: 5 }, topic, defaultBrokerConfig("standalone"))).toBe(1)
})

it.each([
  [1, 1, 3],
  [1, 3, 1],
  [5, 5, 5]
])("restores %i replicas on %i nodes as %i", (replicationFactor, nodes, expected) => {
  expect(restoredFactor({ ...state, nodes }, { ...topic, replicationFactor }, broker)).toBe(expected)
})

/** Returns a catalog whose only record has this timestamp. */
const catalogAt = (maxTimestamp: number): Catalog => {
  const catalog = new Catalog()
  const extent = {
    baseOffset: 0,
    endOffset: 1,
    epoch: 0,
    maxTimestamp,
    pack: "",
    packBytes: 1,
    position: 0,
    bytes: 1,
    crc32c: 0
  }
  catalog.apply({
    name: "",
    state,
    packsFrom: 0,
    logs: [{ topicId: "id", partition: 0, startOffset: 0, extents: [extent] }]
  })
  return catalog
}

it.each([
  [{ "retention.ms": "1000" }, 1_000, /^$/],
  [{ "retention.ms": "1000" }, -1, /^$/],
  [{ "retention.ms": "-1" }, 0, /^$/],
  [{ "retention.ms": "1000", "cleanup.policy": "compact" }, 0, /^$/],
  [{ "retention.ms": "0" }, 0, /now has retention.ms=0/],
  [{ "retention.ms": "1000", "retention.unfinished": " keep" }, 0, /delete those that are finished/]
])("warns a topic with %o and a record of time %i only if that record is due", (configs, timeMs, message) => {
  const age = { nowMs: 2_000, ageMs: 0, isChosen: false }
  expect(restoredConfigs(catalogAt(timeMs), { ...topic, configs }, broker, age).warning ?? "").toMatch(message)
})

it.each([
  [{ nowMs: 900, ageMs: 500, isChosen: true }, "1000", /^$/],
  [{ nowMs: 1010, ageMs: 20, isChosen: false }, "1000", /Retention will delete them/],
  [{ nowMs: 1010, ageMs: 20, isChosen: true }, "2020", /topic alter t --config retention.ms=1000/],
  [{ nowMs: 9000, ageMs: 8500, isChosen: false }, "10500", /now has retention.ms=10500/]
])("gives a topic at %o retention.ms=%s", (age, retention, message) => {
  const { configs, warning = "" } = restoredConfigs(catalogAt(0), topic, broker, age)
  expect(configs).toEqual({ "retention.ms": retention })
  expect(warning).toMatch(message)
})

it.each([
  [{ "remote.storage.enable": "false" }, undefined],
  [{}, "500"],
  [{ "local.retention.ms": "700" }, "700"],
  [{ "retention.ms": "400" }, "-2"],
  [{ "local.retention.ms": "604800001" }, "-2"],
  [{ "remote.log.copy.disable": "true" }, "-2"]
])("gives a topic with %o the local retention %s, if the archived default was 500", (own, expected) => {
  const catalog = new Catalog()
  const { topicDefaults } = clusterStateOf(
    emptyImage(""),
    broker.withDynamic(new Map([["log.local.retention.ms", "500"]]), new Map())
  )
  catalog.apply({ name: "", state: { ...state, topicDefaults }, packsFrom: 0, logs: [] })
  const tiered = { ...topic, configs: { "remote.storage.enable": "true", ...own } }
  const { configs } = restoredConfigs(catalog, tiered, broker, { nowMs: 0, ageMs: 0, isChosen: false })
  expect(configs["local.retention.ms"]).toBe(expected)
})
