/** The registry of one node: its topic, its port and its limits. */

import { mkdtempSync, rmSync } from "node:fs"
import { hostname, tmpdir } from "node:os"
import { join } from "node:path"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished, vi } from "vitest"
import { compiled, proto3, source } from "../../packages/schemas/test/protobuf/Samples.ts"
import { commandLine } from "../support/CommandLine.ts"
import { freePort } from "../support/Ports.ts"
import { Peer } from "../support/raw/Peer.ts"
import { avro, restAt } from "./Rest.ts"

const threadNames: Array<string | null> = []
process.on("worker", ({ threadName }) => threadNames.push(threadName))

it("is off by default", async () => {
  await using broker = await startBroker()
  expect(broker.schemaRegistryUrl).toBeUndefined()
})

const temporaryDirectory = () => {
  const directory = mkdtempSync(join(tmpdir(), "chronik-registry-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

it("is restored from a backup, together with a topic whose records have a deleted schema", async () => {
  const directory = temporaryDirectory()
  const config = { "confluent.value.schema.validation": true }
  await using source = await startBroker({ schemaRegistry: true, topics: [{ name: "orders", config }] })
  await restAt(source.schemaRegistryUrl).register("orders-value", '"int"')
  const record = { value: Uint8Array.of(0, 0, 0, 0, 1, 14) }
  await source.produce("orders", record)
  await restAt(source.schemaRegistryUrl).call("DELETE /subjects/orders-value")
  await using target = await startBroker({ schemaRegistry: true })
  expect(await commandLine("backup", directory, "-b", source.bootstrap)).toMatchObject({ code: 0 })
  expect(await commandLine("restore", directory, "-b", target.bootstrap)).toMatchObject({ code: 0 })
  expect(await target.topic("orders").records()).toMatchObject([{ value: "7" }])
  await expect(target.produce("orders", record)).rejects.toThrow("INVALID_RECORD")
  expect(await restAt(target.schemaRegistryUrl).register("other", '"long"')).toBe(2)
})

it("creates its compacted topic with the first write, and reads it after a restart", async () => {
  const dataDir = temporaryDirectory()
  {
    await using broker = await startEmbedded({ schemaRegistry: true, dataDir })
    const rest = restAt(broker.schemaRegistryUrl)
    expect(await rest.call("GET /subjects")).toEqual([])
    expect((await broker.adminClient.topics()).topics).toEqual([])
    expect(await rest.register("a", avro("x"))).toBe(1)
    const configs = await broker.adminClient.configs({ kind: "topic", name: "_schemas" })
    expect(configs.find(({ name }) => name === "cleanup.policy")?.value).toBe("compact")
  }
  await using broker = await startEmbedded({ schemaRegistry: true, dataDir })
  expect((await restAt(broker.schemaRegistryUrl).call("GET /schemas/ids/1")).schema).toBe(avro("x"))
})

it("keeps its URL across a crash and a reset of a test broker, and a fork gets its own", async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const rest = restAt(broker.schemaRegistryUrl)
  await rest.register("a", avro("x"))
  await broker.restart({ crash: true })
  await using fork = await broker.fork()
  expect(await rest.register("b", avro("y"))).toBe(2)
  expect(await restAt(fork.schemaRegistryUrl).call("GET /subjects")).toEqual(["a"])
  await broker.reset()
  expect([await rest.call("GET /subjects"), await rest.register("c", avro("z"))]).toEqual([[], 3])
})

it("warns once about an unknown parameter or format, and about an id that an import replaces", async () => {
  const log = vi.spyOn(console, "error").mockImplementation(() => {})
  onTestFinished(() => log.mockRestore())
  await using broker = await startBroker({ schemaRegistry: true, logLevel: "warn" })
  const rest = restAt(broker.schemaRegistryUrl)
  await rest.register("a", '"int"')
  await rest.call("DELETE /subjects/a?permanant=true")
  for (const format of ["None", "resolved", "pretty", "pretty"]) await rest.call(`GET /schemas/ids/1?format=${format}`)
  await rest.call("PUT /mode", { mode: "IMPORT" })
  await rest.call("POST /subjects/a/versions", { schema: '"int"', id: 2, version: 1 })
  expect(await rest.call("GET /subjects")).toEqual(["a"])
  expect(log.mock.calls.map(String).filter((line) => /unknown|changes the id/.test(line))).toEqual([
    expect.stringMatching(/permanant.*Did you mean .*permanent/),
    expect.stringMatching(/unknown format .*pretty/),
    expect.stringContaining("from 1 to 2")
  ])
})

it("gives its settings to an automatically created topic, and protects it from deletion", async () => {
  await using broker = await startBroker({ schemaRegistry: true, partitions: 3 })
  using peer = await Peer.connect(broker.port)
  await peer.call(MetadataApi, 9, { topics: [{ name: "_schemas" }], allowAutoTopicCreation: true })
  expect(await restAt(broker.schemaRegistryUrl).register("a", '"int"')).toBe(1)
  const { adminClient } = broker
  await expect(adminClient.deleteTopic({ topic: "_schemas" })).rejects.toThrow("first set its cleanup.policy")
  await adminClient.alterConfigs({ kind: "topic", name: "_schemas", set: { "cleanup.policy": "delete" } })
  await adminClient.deleteTopic({ topic: "_schemas" })
  expect(await restAt(broker.schemaRegistryUrl).register("b", '"long"')).toBe(2)
})

it("responds after the broker has closed its idle connections", async () => {
  await using broker = await startEmbedded({ schemaRegistry: true, config: { "connections.max.idle.ms": 100 } })
  const rest = restAt(broker.schemaRegistryUrl)
  await rest.register("a", '"int"')
  for (let round = 0; round < 2; round++) {
    using idle = await Peer.connect(broker.port)
    await idle.closed
  }
  expect(await rest.call("GET /config/a")).toBe(40408)
})

it("gives concurrent registrations distinct ids", async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const rest = restAt(broker.schemaRegistryUrl)
  const ids = await Promise.all(Array.from({ length: 60 }, (_, i) => rest.register(`s${i % 7}`, avro(`f${i % 30}?`))))
  expect(ids.slice(30)).toEqual(ids.slice(0, 30))
  expect(new Set(ids).size).toBe(30)
})

it("serves what a client mirrors into the topic, and skips malformed records", async () => {
  await using source = await startBroker({ schemaRegistry: true })
  for (const subject of ["a", "b"]) await restAt(source.schemaRegistryUrl).register(subject, avro(subject))
  const records = (await source.topic("_schemas").records()).map(({ key, value }) => ({ key, value }))
  const topics = [{ name: "_schemas", config: { "cleanup.policy": "compact" } }]
  const log = vi.spyOn(console, "error").mockImplementation(() => {})
  onTestFinished(() => log.mockRestore())
  await using broker = await startBroker({ schemaRegistry: true, topics, logLevel: "warn" })
  await broker.produce("_schemas", [...Array(25).fill({ key: "not JSON", value: "" }), ...records])
  const rest = restAt(broker.schemaRegistryUrl)
  expect(await rest.call("GET /subjects")).toEqual(["a", "b"])
  expect(await rest.register("c", avro("c"))).toBe(3)
  const warnings = log.mock.calls.map(String).filter((line) => line.includes("is malformed"))
  expect(warnings).toHaveLength(20)
  expect(warnings.at(-1)).toContain("later records are not logged")

  await broker.restart()
  expect(await rest.call("GET /subjects")).toHaveLength(3)
  log.mockClear()
  await broker.produce("_schemas", { key: "not JSON either", value: "" })
  await rest.call("GET /subjects")
  expect(log.mock.calls.join(), "old problems do not hide a new one").toContain("is malformed")
})

it.each([
  [{ config: { "cleanup.policy": "delete" } }, "--config cleanup.policy=compact"],
  [{ partitions: 2, config: { "cleanup.policy": "compact" } }, "has 2 partitions"]
])("does not write to a topic with %j", async (topic, message) => {
  await using broker = await startBroker({ schemaRegistry: true, topics: [{ name: "_schemas", ...topic }] })
  const response = await restAt(broker.schemaRegistryUrl).send("POST /subjects/a/versions", { schema: '"int"' })
  expect(response).toEqual({ status: 500, body: expect.stringContaining(message) })
})

it("checks a large schema in a thread, and rejects bad requests", async () => {
  await using broker = await startEmbedded({ schemaRegistry: true })
  const url = broker.schemaRegistryUrl
  const fields = Array.from({ length: 3_000 }, (_, i) => `field${i}`)
  expect(await restAt(url).register("small", avro("x"))).toBe(1)
  expect(threadNames).not.toContain("schemas")
  expect([
    await restAt(url).register("large", avro(...fields)),
    await restAt(url).register("large", avro(...fields, "more"))
  ]).toEqual([2, 40901])
  expect(threadNames).toContain("schemas")
  const post = (headers: Record<string, string>, body: unknown = { schema: '"int"' }) =>
    restAt(url, { headers }).call("POST /subjects/a/versions", body)
  expect(await post({ "content-length": String(4 * 2 ** 20) })).toBe(413)
  expect(await post({ "content-type": "text/plain" })).toBe(415)
  expect(await post({ origin: "http://example.com" })).toBe(40301)
  expect(await post({}, Uint8Array.of(0xff))).toBe(400)
})

it("stores a descriptor's map entry only for a client whose message indexes count it", async () => {
  await using broker = await startEmbedded({ schemaRegistry: true })
  const schema = compiled(source(proto3("message M { map<string, int32> tags = 1; message N {} }")))
  const storedBy = async (client: string, query: string) => {
    const rest = restAt(broker.schemaRegistryUrl, { headers: { "confluent-client-version": `${client}/1.0.0` } })
    return (await rest.call(`POST /subjects/${client}/versions${query}`, { schemaType: "PROTOBUF", schema })).schema
  }
  expect(await storedBy("python", "")).toContain("option map_entry = true;")
  expect(await storedBy("javascript", "?normalize=false")).toContain("map<string, int32>")
})

it("is not throttled by the clients' quotas, and shows its idle fibers", async () => {
  await using broker = await startEmbedded({ schemaRegistry: true })
  await broker.adminClient.alterQuotas({ entity: { user: null }, set: { consumer_byte_rate: 1 } })
  const rest = restAt(broker.schemaRegistryUrl)
  for (const id of [1, 2, 3]) expect(await rest.register("a", avro(`f${id}?`))).toBe(id)
  const { fibers } = await broker.adminClient.fibers({ search: "schema " })
  expect(fibers.map(({ name, activity }) => `${name}: ${activity}`).sort()).toEqual([
    "schema reader: idle",
    "schema writer: idle"
  ])
  const connections = await broker.adminClient.fibers({ search: "client connection" })
  expect(new Set(connections.fibers.map(({ activity }) => activity))).toEqual(new Set(["idle"]))
})

it.each([
  [{ config: { "schema.registry.port": 9000 } }, "the schema registry is not enabled"],
  [
    { schemaRegistry: true, config: { "schema.registry.listener.name": "OTHER" } },
    "a listener that this node does not have"
  ],
  [{ config: { "schema.registry.basic.auth.user.info": "a:b" } }, "only for an external registry"],
  [{ config: { "schema.registry.url": "ftp://registry" } }, "http:// or https://"]
])("rejects the options %j", async (options, message) => {
  await expect(startEmbedded(options)).rejects.toThrow(message)
})

it("says which setting to change if its port is in use", async () => {
  await using other = await startEmbedded()
  const start = startBroker({ schemaRegistry: true, config: { "schema.registry.port": other.port } })
  await expect(start).rejects.toThrow('choose another port with the config "schema.registry.port"')
})

it("takes the address of an external registry without a scheme", async () => {
  await using other = await startEmbedded({ schemaRegistry: true })
  await restAt(other.schemaRegistryUrl).register("a", '"int"')
  await using broker = await startEmbedded({
    config: { "schema.registry.url": new URL(other.schemaRegistryUrl!).host }
  })
  expect((await broker.adminClient.subjects({})).subjects).toEqual([{ subject: "a" }])
})

it("checks the host name, the query, the method and the body of a request", async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const url = broker.schemaRegistryUrl
  const bodyFor = async (host: string) => (await restAt(url, { headers: { host } }).send("GET /subjects")).body
  for (const host of [
    "LOCALHOST.:1",
    "[::1]:1",
    "10.0.0.1",
    "schema-registry:8081",
    "host.docker.internal:1",
    "pc.home.arpa",
    `${hostname()}.local`
  ]) {
    expect(await bodyFor(host), host).toBe("[]")
  }
  for (const host of ["page.example:1", "localhost.page.example", "127.0.0.1.page.example."]) {
    expect(await bodyFor(host), host).toContain("The Host header is")
  }
  expect((await restAt(url).send("GET /subjects?subjectPrefix=%E9")).body).toContain("not valid UTF-8")
  expect((await fetch(`${url}/subjects`, { method: "DELETE" })).headers.get("allow")).toBe("GET, HEAD")
  const body = '{"compatibility":"FULL","compatibility":"NONE"}'
  const repeated = await fetch(`${url}/config`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body
  })
  expect(await repeated.text()).toContain("more than once")
})

it("accepts the host names in its own configs", async () => {
  const port = await freePort()
  await using _broker = await startEmbedded({
    schemaRegistry: true,
    config: {
      listeners: "LOCAL://127.0.0.1:0,PROXIED://127.0.0.1:0",
      "listener.security.protocol.map": "LOCAL:PLAINTEXT,PROXIED:PLAINTEXT",
      "advertised.listeners": "PROXIED://Broker.example:9092",
      "schema.registry.url": "http://registry.example",
      "schema.registry.port": port
    }
  })
  const bodyFor = async (host: string) =>
    (await restAt(`http://127.0.0.1:${port}`, { headers: { host } }).send("GET /subjects")).body
  for (const host of ["broker.example:1", "registry.example"]) expect(await bodyFor(host), host).toBe("[]")
  expect(await bodyFor("page.broker.example")).toContain("The Host header is")
})
