/** Schema validation of produced records. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { baseOffset, Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeAll, expect, it } from "vitest"
import { Peer } from "../support/raw/Peer.ts"
import { batchesIn, createTopic, fetchOne, NOW, produce, produceRequest } from "../support/raw/Requests.ts"
import { restAt } from "./Rest.ts"

const [KEYS, VALUES] = ["confluent.key.schema.validation", "confluent.value.schema.validation"]
const { NONE, INVALID_RECORD } = ErrorCode

let broker: EmbeddedBroker
let peer: Peer
const rest = () => restAt(broker.schemaRegistryUrl)

beforeAll(async () => {
  broker = await startEmbedded({ schemaRegistry: true })
  peer = await Peer.connect(broker.port)
  await rest().register("other-value", '"long"')
})
afterAll(async () => {
  peer[Symbol.dispose]()
  await broker.close()
})

const framed = (id: number, bytes = 0) => Buffer.concat([Uint8Array.of(0, 0, 0, 0, id), new Uint8Array(bytes)])
const batch = (records: ReadonlyArray<RecordInput>, codec: Codec = Codec.NONE) =>
  buildBatch(
    records.map((record) => ({ timestamp: NOW, ...record })),
    { codec, compress }
  )
const validated = async (name: string, config = VALUES) => ({
  topic: await createTopic(peer, name, { [config]: "true" }),
  id: await rest().register(`${name}-${config.split(".")[1]}`, '"int"')
})

it("rejects the whole batch, and names each bad record", async () => {
  const { topic, id } = await validated("orders")
  const values = [framed(id), Buffer.from("text"), null, framed(1), framed(99)]
  const response = await produce(peer, topic, batch(values.map((value) => ({ value }))))
  expect(response.errorCode).toBe(INVALID_RECORD)
  expect(response.recordErrors.map((error) => `${error.batchIndex} ${error.batchIndexErrorMessage}`)).toEqual([
    "1 The record's value has no schema id. Serialize it with a schema of the subject orders-value.",
    "3 The record's value has the schema id 1, which is not registered for the subject orders-value.",
    "4 The record's value has the schema id 99, which is not registered for the subject orders-value."
  ])
  expect(
    await produce(peer, topic, batch([{ key: Buffer.from("any"), value: framed(id) }, { value: null }]))
  ).toMatchObject({ errorCode: NONE, baseOffset: 0 })
})

it("checks keys, accepts a GUID in a header, and rejects a deleted version", async () => {
  const { topic, id } = await validated("keyed", KEYS)
  const { guid } = await rest().call(`GET /schemas/ids/${id}`)
  const headers = [{ key: "__key_schema_id", value: Buffer.from(`01${guid.replaceAll("-", "")}`, "hex") }]
  const send = async (record: RecordInput) => (await produce(peer, topic, batch([record]))).errorCode
  const key = Uint8Array.of(2)
  expect([await send({ key: framed(id), value: key }), await send({ key, headers }), await send({ key })]).toEqual([
    NONE,
    NONE,
    INVALID_RECORD
  ])
  await rest().call("DELETE /subjects/keyed-key")
  expect(await send({ key: framed(id) })).toBe(INVALID_RECORD)
})

it("accepts the schemas of an alias's target", async () => {
  await rest().call("PUT /config/renamed-value", { alias: "original-value" })
  const { topic, id } = await validated("renamed")
  expect((await produce(peer, topic, batch([{ value: framed(id) }]))).errorCode).toBe(NONE)
})

it("keeps the order of a connection's batches while it checks large and unknown ones", async () => {
  const { topic, id } = await validated("ordered")
  const large = (last: number) => batch([{ value: framed(id, 8 * 2 ** 20) }, { value: framed(last) }], Codec.GZIP)
  const many = batch(Array(30_000).fill({ value: framed(id) }))
  const small = batch([{ value: framed(id) }], Codec.LZ4)
  const batches = [large(id), small, large(99), batch([{ value: framed(99) }]), many, small]
  for (const records of batches) peer.sendRequest(ProduceApi, 12, produceRequest(topic, records))
  for (const _ of batches) await peer.frame()
  expect(batchesIn(await fetchOne(peer, topic)).map((stored) => baseOffset(stored, 0))).toEqual([0, 2, 3, 30_003])
})

it("lists the configs only if they are set, and needs a registry to set them", async () => {
  const names = async (name: string) =>
    (await broker.adminClient.configs({ kind: "topic", name })).map((one) => one.name)
  await validated("listed")
  expect((await names("listed")).filter((name) => name.startsWith("confluent"))).toEqual([VALUES])
  const topics = [{ name: "orders", config: { [VALUES]: true } }]
  await expect(startBroker({ topics })).rejects.toThrow("needs the built-in schema registry on every node")
})

it("rejects all records if the node restarts without its registry", async () => {
  await using source = await startBroker({
    schemaRegistry: true,
    topics: [{ name: "orders", config: { [VALUES]: true } }]
  })
  await using without = await source.fork({ schemaRegistry: false })
  await expect(without.produce("orders", { value: framed(1) })).rejects.toThrow("this node runs no schema registry")
  await without.adminClient.alterConfigs({ kind: "topic", name: "orders", set: { [VALUES]: "false" } })
  await without.produce("orders", { value: "text" })
  const create = (value: string) => without.adminClient.createTopic({ topic: value, configs: { [VALUES]: value } })
  await expect(create("true")).rejects.toThrow("needs the built-in schema registry")
  await create("false")
})
