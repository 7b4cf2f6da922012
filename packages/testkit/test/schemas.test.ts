/** Schemas in the test kit and in the admin client, with the built-in registry and with another broker's. */
import { describe } from "vitest"
import { connectBroker, startBroker, startCluster } from "../src/index.ts"
import { expect, test } from "../src/runners/vitest.ts"

test.override({ brokerOptions: { schemaRegistry: true, waitTimeout: "1 minute" } })

const ORDER = { type: "record", name: "Order", fields: [{ name: "count", type: "int" }] }
const SCHEMAS = {
  AVRO: ORDER,
  JSON: { type: "object", properties: { count: { type: "integer" } } },
  PROTOBUF: 'syntax = "proto3"; message Order { int32 count = 1; }'
}
const ENCODED = { valueSchema: "orders-value" }

async function collect<A>(items: AsyncIterable<A>): Promise<Array<A>> {
  const all: Array<A> = []
  for await (const item of items) all.push(item)
  return all
}

describe("the kit", () => {
  test("encodes and decodes each format", async ({ broker }) => {
    await broker.registerSchema("name", '"string"')
    for (const [type, schema] of Object.entries(SCHEMAS)) {
      const { id } = await broker.registerSchema(type, schema)
      const records = [
        { key: "alice", value: { count: 2 } },
        { key: "123", value: null }
      ]
      await broker.produce(type, records, { keySchema: "name", valueSchema: { subject: type, version: 1 } })
      await expect(broker.topic(type)).toHaveRecords(records)
      const [record] = await broker.topic(type).records({ where: ({ key }) => key === "alice" })
      expect([record?.json(), record?.valueBytes?.[4]]).toEqual([{ count: 2 }, id])
      expect(record?.decodedValue).toEqual({ schemaId: id, type, json: '{"count":2}' })
      const invalid = [{ value: { count: 1 } }, { value: { count: "many" } }]
      await expect(broker.produce(type, invalid, { valueSchema: type })).rejects.toThrow(/value of record 2 .*count/)
      await expect(broker.topic(type)).toHaveRecordCount(2)
    }
  })

  test("does not encode with the id of a namesake in another context", async ({ broker }) => {
    await broker.registerSchema(":.other:orders-value", ORDER)
    await expect(broker.produce("orders", { value: { count: 1 } }, ENCODED)).rejects.toThrow("'orders-value' not found")
  })

  test("finds a GUID in a header, and explains what it cannot decode", async ({ broker }) => {
    await broker.registerSchema("orders-value", ORDER)
    const { guid = "" } = await broker.adminClient.schemaVersion({ subject: "orders-value" })
    const headers = { __value_schema_id: Buffer.from(`01${guid.replaceAll("-", "")}`, "hex") }
    await broker.produce("orders", [{ value: Uint8Array.of(6), headers }, { value: Uint8Array.of(0, 0, 0, 0, 99) }])
    await broker.produce("orders", { value: { count: 4 }, headers }, ENCODED)
    const [named, unknown, encoded] = await broker.topic("orders").records()
    expect(named?.decodedValue).toEqual({ schemaGuid: guid, type: "AVRO", json: '{"count":3}' })
    expect(unknown?.json).toThrow("The registry has no schema 99.")
    expect([encoded?.json(), encoded?.headers]).toEqual([{ count: 4 }, {}])
  })

  test("uses another broker's registry, also from another process", async ({ broker }) => {
    const config = { "schema.registry.url": broker.schemaRegistryUrl! }
    await using other = await startBroker({ config, adminPort: 0, remoteControl: true })
    const remote = await connectBroker(other.admin)
    expect(await remote.registerSchema("orders-value", ORDER)).toEqual({ id: 1, version: 1 })
    await remote.adminClient.createTopic({ topic: "orders" })
    await remote.produce("orders", { value: { count: 1 } }, ENCODED)
    for (const kit of [other, remote]) expect((await kit.topic("orders").records())[0]?.json()).toEqual({ count: 1 })
    expect(await remote.adminClient.schemaRegistry()).toEqual({ kind: "external" })
    expect((await broker.adminClient.subjects()).subjects).toEqual([{ subject: "orders-value" }])
  })

  test("works on a cluster that has lost a node", async () => {
    await using cluster = await startCluster({ schemaRegistry: true, waitTimeout: "1 minute" })
    await cluster.registerSchema("orders-value", ORDER)
    await cluster.produce("orders", { value: { count: 1 } }, ENCODED)
    await cluster.kill(1)
    await cluster.produce("orders", { value: { count: 2 } }, ENCODED)
    await expect(cluster.topic("orders")).toHaveRecords([{ value: { count: 1 } }, { value: { count: 2 } }])
  })

  test("leaves records alone without a registry, and rejects schemas", async () => {
    await using broker = await startBroker()
    await broker.produce("orders", { value: Uint8Array.of(0, 0, 0, 0, 1) })
    expect((await broker.topic("orders").records())[0]).toMatchObject({
      value: "\0\0\0\0\x01",
      decodedValue: undefined
    })
    expect((await collect(broker.adminClient.records({ topic: "orders" })))[0]).not.toHaveProperty("decodedValue")
    await expect(broker.produce("orders", { value: 1 }, ENCODED)).rejects.toThrow("schemaRegistry: true")
    await expect(broker.adminClient.subjects()).rejects.toThrow("This node has no schema registry")
  })
})

describe("the admin client", () => {
  test("searches and truncates decoded records", async ({ broker }) => {
    const admin = broker.adminClient
    const { id } = await admin.registerSchema({ subject: "orders-value", schema: JSON.stringify(ORDER) })
    await admin.createTopic({ topic: "orders" })
    const records = [{ value: '{"count":4711}' }, { value: '{"count":1}' }]
    await admin.produceWithSchema({ topic: "orders", records, valueSchema: { subject: "orders-value" } })
    const read = (request: object) => collect(admin.records({ topic: "orders", ...request }))
    const found = await read({ search: "4711", valueBytesMax: 9 })
    expect(found.map(({ valueBytes, decodedValue }) => [valueBytes, decodedValue])).toEqual([
      [7, { schemaId: id, type: "AVRO", json: '{"count":', truncated: true }]
    ])
    expect(await read({ search: "4711", decode: false })).toEqual([])
    await expect(admin.produceWithSchema({ topic: "orders", records })).rejects.toThrow("Set keySchema")
    const crowded = { topic: "orders", records: [{ value: `[${Array(200_000).fill("{}")}]` }] }
    await expect(admin.produceWithSchema({ ...crowded, valueSchema: { subject: "orders-value" } })).rejects.toThrow(
      "The value of record 1 has more than 200000 JSON values"
    )
  })

  test("manages subjects", async ({ broker }) => {
    const admin = broker.adminClient
    const subject = "orders-value"
    for (const name of ["other", subject, "orders-key"]) await broker.registerSchema(name, ORDER)
    expect(await admin.subjects({ search: "ORDERS", limit: 1, latest: true })).toEqual({
      subjects: [{ subject: "orders-key", latest: { version: 1, id: 1, type: "AVRO" } }],
      leftOut: 1
    })
    const breaking = { subject, schema: '"int"' }
    expect(await admin.checkSchema(breaking)).toMatchObject({ compatible: false, messages: [expect.any(String)] })
    await expect(admin.registerSchema(breaking)).rejects.toMatchObject({ _tag: "InvalidInput" })
    await admin.setCompatibility({ subject, compatibility: "NONE" })
    await admin.registerSchema(breaking)
    expect(await admin.schemaById({ id: 2 })).toMatchObject({ schema: '"int"', versions: [{ subject, version: 2 }] })
    await admin.deleteSchemaVersion({ subject, version: 2 })
    const details = await admin.subject({ subject })
    expect(details).toEqual({ subject, versions: [1], compatibility: "NONE", inherited: false })
    expect(await admin.deleteSubject({ subject })).toEqual({ versions: [1] })
    await expect(admin.subject({ subject })).rejects.toMatchObject({ _tag: "NotFound" })
  })
})
