import { expect, it } from "vitest"
import { resolveSettings } from "../../src/settings/Sources.ts"
import { settledWith } from "./Resolve.ts"

const read = (text: string, files = {}, env = {}) =>
  settledWith(env, { "a.properties": text, ...files }, { config: "a.properties", "kafka-env": "true" })
const readBytes = (name: string, bytes: Uint8Array) =>
  resolveSettings({ flags: new Map([["config", [name]]]), env: {}, readFile: () => bytes }).values

it("prefers log.dirs to log.dir in any order and from any source", () => {
  for (const { values, warnings } of [
    read("log.dirs=/a\nlog.dir=/b"),
    read("log.dir=/b\nlog.dirs=/a", { "/b/node.json": "" }),
    read("log.dirs=/a", {}, { KAFKA_LOG_DIR: "/b" })
  ]) {
    expect(values.dataDir).toBe("/a")
    expect(warnings).toEqual([expect.stringContaining("because log.dirs is set")])
  }
})

it("keeps the log.dir in which an earlier release stored the data, until that has been moved", () => {
  const text = "log.dirs=/a\nlog.dir=/b"
  expect(read(text, { "/b/node.json": "" })).toMatchObject({
    values: { dataDir: "/b" },
    warnings: [expect.stringContaining("already in log.dir")]
  })
  expect(read(text, { "/a/node.json": "", "/b/node.json": "" }).values.dataDir).toBe("/b")
  expect(read(text, { "/a/node.json": "" }).values.dataDir).toBe("/a")
})

it("warns about two different node ids", () => {
  expect(read("node.id=1\nbroker.id=2")).toMatchObject({
    values: { nodeId: 2 },
    warnings: [expect.stringContaining("is 1, but broker.id=2 overrides")]
  })
  for (const id of [2, -1])
    expect(read(`node.id=2\nbroker.id=${id}`)).toMatchObject({ values: { nodeId: 2 }, warnings: [] })
})

it("ignores the case of a choice", () => {
  const name = "group.consumer.migration.policy"
  expect(read(`${name}=DISABLED`).values.broker.get(name)).toBe("disabled")
})

it("rejects Latin-1, also in a comment", () => {
  expect(() => readBytes("a.properties", Buffer.from("node.id=3\n# Müller", "latin1"))).toThrow(
    "The file a.properties is not valid UTF-8 (line 2). Save it as UTF-8."
  )
})

it("keeps a 64-bit number in TOML, and rejects a NUL in a path", () => {
  const { broker } = readBytes("a.toml", Buffer.from("[broker]\nlog.retention.ms = 9223372036854775807"))
  expect(broker.get("log.retention.ms")).toBe("9223372036854775807")
  expect(() => read("log.dirs=/a\\u0000")).toThrow("NUL character")
})

it("rejects an empty or misspelled log.dirs", () => {
  expect(() => read("log.dirs=")).toThrow('"log.dirs" in a.properties (line 1) is empty')
  expect(() => read("", {}, { KAFKA_LOG_DIRS: "" })).toThrow("KAFKA_LOG_DIRS is empty")
  expect(() => read("log.dris=/a")).toThrow("Did you mean log.dirs?")
})

it.each([
  [
    "node.toml",
    'data-dir = "/a"\nlog.retention.hours = 720',
    '"log.retention.hours" in node.toml (line 2) is a broker config'
  ],
  ["NODE.TOML", "log.dirs=/a\nnum.partitions=3", "If it is Kafka's server.properties, name it *.properties."],
  [
    "node.conf",
    'data-dir = "/a"\nlog.retention.hours = 720',
    '"data-dir" in node.conf (line 1) is a setting of the node'
  ],
  ["a.properties", "num.partitions=3\narchive=/b", "Pass --archive instead"],
  ["a.properties", "data.dir=/a", "Pass --data-dir instead"],
  ["node.yml", "num.partitions: 3", "is YAML"],
  ["node", "num.partitions: 3\nnode: # Ours.\n\n  dir: /a", "is YAML"]
])("does not lose a setting of %s with %j", (name, text, message) => {
  expect(() => readBytes(name, Buffer.from(text))).toThrow(message)
})

it("reads properties with colons, indentation and empty values under any name", () => {
  const { dataDir, nodeId } = readBytes("kafka.conf", Buffer.from("  broker.rack:\n  log.dirs: /a\n  node.id 4"))
  expect([dataDir, nodeId]).toEqual(["/a", 4])
})

it("rejects an advertised host that no response could hold", () => {
  expect(() => settledWith({ CHRONIK_ADVERTISED_ADDR: "x".repeat(32_768) })).toThrow("more than 255 characters")
})
