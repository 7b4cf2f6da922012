/** Every config that can be set can be read back as on Apache Kafka 4.4.0, which `recordConfigs.ts` has recorded. */
import { readFileSync } from "node:fs"
import { CONFIG_TYPE_ID } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { afterAll, beforeAll, expect, it } from "vitest"
import { type OpenNode, openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { alter, createTopic, describeAll, effectOf, kafkaConfigs, sampleOf, settings, titleOf } from "./SetConfigs.ts"

const textOf = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8")
const RECORDED: Readonly<Record<string, ReadonlyArray<string>>> = JSON.parse(textOf("kafkaSetConfigs.json"))

/** The settings that only Kafka accepts. docs/internals/kafka-differences.md has the reasons. */
const REJECTED = [
  /^brokers? config\.providers=/,
  /^broker sasl\.(enabled\.mechanisms|jaas\.config)=/,
  /^broker ssl\.(cipher\.suites|client\.auth|enabled\.protocols|endpoint\.identification\.algorithm|provider)=/,
  /^brokers listener\.name\.plaintext\.max\.connection/,
  /^group streams\./,
  /^topic internal\.segment\.bytes=/
]

/** The differences that the same page lists, as edits of Kafka's lines. */
const EDITS: ReadonlyArray<readonly [RegExp, string]> = [
  [/^group streams\..*/, ""],
  [/^(topic remote\.copy\.lag\.\w+=\S+@1 .*) <log\.remote\.copy\.lag.*/, "$1"],
  [/^topic remote\.copy\.lag\.\w+=\S+@[23] .*/, ""],
  [/^(topic min\.insync\.replicas=1@1 .*) <=1@3>/, "$1"],
  [/^(broker listener\.name\.plaintext\.max\.connection.*) read-only/, "$1"]
]

let node: OpenNode
let peer: Peer

beforeAll(async () => {
  node = await openNode()
  peer = await Peer.connect(node.port)
  await createTopic(peer)
})
afterAll(async () => {
  peer[Symbol.dispose]()
  await node[Symbol.asyncDispose]()
})

it("describes each setting that Kafka accepts with Kafka's value, source, type, sensitivity and synonyms", async () => {
  const accepted = settings().filter((setting) => titleOf(setting) in RECORDED)
  expect(accepted.map(titleOf)).toEqual(Object.keys(RECORDED))
  const ours: Record<string, ReadonlyArray<string> | undefined> = {}
  for (const setting of accepted) ours[titleOf(setting)] = await effectOf(peer, setting)
  const expected = Object.entries(RECORDED).map(([title, lines]) => {
    const edited = lines.map((line) => EDITS.reduce((text, [from, to]) => text.replace(from, to), line))
    return [title, REJECTED.some((pattern) => pattern.test(title)) ? undefined : edited.filter((line) => line !== "")]
  })
  expect(ours).toEqual(Object.fromEntries(expected))
})

it("warns about a config that only Kafka has, although it describes it", async () => {
  const name = "metrics.num.samples"
  await alter(peer, "logger", "root", "WARN")
  expect(await alter(peer, "brokers", name, "3")).toBe("NONE")
  await expect
    .poll(() => node.errors)
    .toContainEqual(expect.stringContaining(`The broker config ${name} has no effect`))
})

it("shows the value of every broker config that it accepts, unless Kafka treats the value as a secret", async () => {
  const listed = kafkaConfigs().broker
  // This file also has the configs that Kafka calls internal.
  const names = new Set([...Object.keys(listed), ...textOf("../security/kafkaBrokerKeys.txt").trim().split("\n")])
  const values = new Map<string, string>()
  for (const name of [...names].flatMap((key) => [key, `listener.name.plaintext.${key}`])) {
    const row = listed[name.replace("listener.name.plaintext.", "")]
    const value = row === undefined ? "1" : sampleOf(row)
    if ((await alter(peer, "broker", name, value)) === "NONE") values.set(name, value)
  }
  expect(values.size).toBeGreaterThan(300)
  const described = (await describeAll(peer)).filter(([scope, { name }]) => scope === "broker" && values.has(name))
  expect(described).toHaveLength(values.size)
  for (const [, { name, value, configSource, configType, isSensitive, synonyms }] of described) {
    const [type = configType] = listed[name.replace("listener.name.plaintext.", "")] ?? []
    const isSecret = type === CONFIG_TYPE_ID.password
    expect({ configSource, configType, isSensitive }, name).toEqual({
      configSource: 2,
      configType: type,
      isSensitive: isSecret
    })
    if (isSecret) expect(new Set([value, ...synonyms.map((synonym) => synonym.value)]), name).toEqual(new Set([null]))
    else expect(synonyms[0], name).toEqual({ name, value: values.get(name), source: 2 })
  }
})

it("shows a config that only Kafka has behind a mechanism's prefix only if Kafka does", async () => {
  const hidden = "listener.name.plaintext.oauthbearer.sasl.oauthbearer.token.endpoint.url"
  const shown = "listener.name.plaintext.gssapi.sasl.login.class"
  for (const name of [hidden, shown]) expect(await alter(peer, "broker", name, "text")).toBe("NONE")
  const entries = new Map((await describeAll(peer)).map(([, entry]) => [entry.name, entry]))
  expect(entries.get(hidden)).toMatchObject({ value: null, isSensitive: true })
  expect(new Set(entries.get(hidden)?.synonyms.map(({ value }) => value))).toEqual(new Set([null]))
  expect(entries.get(shown)).toMatchObject({ value: "text", isSensitive: false })
})
