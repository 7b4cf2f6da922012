/** The admin contract on a real node: errors, unions, unknown fields and bytes, over plain JSON and over `/rpc`. */

import { AclView } from "@chronik-effect/core/admin/AccessRpcs.ts"
import type { Events } from "@chronik-effect/core/admin/EventRpcs.ts"
import { GroupSummary } from "@chronik-effect/core/admin/GroupRpcs.ts"
import { Produce } from "@chronik-effect/core/admin/ProduceRpcs.ts"
import { CreateTopic } from "@chronik-effect/core/admin/TopicRpcs.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { API_NAMES } from "@chronik-effect/core/protocol/ApiNames.ts"
import { Effect, Schema, Stream } from "effect"
import { afterAll, beforeAll, describe, expect, expectTypeOf, it } from "vitest"
import { type AdminRpcClient, ask, call, overRpc } from "../../../../test/support/AdminPort.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"
import type { RunningNode } from "../../src/config/StartReport.ts"

let node: RunningNode
beforeAll(async () => {
  node = await startNode({ admin: ANY_PORT })
})
afterAll(() => node.close())

const encoded = <S extends Schema.Codec<unknown, unknown>>(schema: S, value: S["Type"]): unknown =>
  Schema.encodeSync(Schema.toCodecJson(schema))(value)

describe("errors", () => {
  it("differ from call to call", () => {
    type TagsOf<Tag extends "Status" | "Cluster" | "CreateTopic" | "DeleteTopic"> = Exclude<
      Effect.Error<ReturnType<AdminRpcClient[Tag]>>["_tag"],
      "RpcClientError"
    >
    expectTypeOf<TagsOf<"Status">>().toBeNever()
    expectTypeOf<TagsOf<"Cluster">>().toEqualTypeOf<"Unavailable" | "Defect">()
    expectTypeOf<TagsOf<"CreateTopic">>().toEqualTypeOf<"InvalidInput" | "Unavailable">()
    expectTypeOf<TagsOf<"DeleteTopic">>().toEqualTypeOf<"InvalidInput" | "NotFound" | "Unavailable">()
  })

  it("keep their tag and status, and name Kafka's error", async () => {
    await call(node, "CreateTopic", { topic: "twice" })
    const error = { _tag: "InvalidInput", message: expect.stringContaining("twice"), code: "TOPIC_ALREADY_EXISTS" }
    expect(await call(node, "CreateTopic", { topic: "twice" })).toMatchObject({ status: 400, json: error })
    expect(await overRpc(node, (admin) => Effect.flip(admin.CreateTopic({ topic: "twice" })))).toMatchObject(error)
    const missing = await call(node, "Topic", { topic: "nowhere" })
    expect([missing.status, missing.json]).toEqual([
      404,
      { _tag: "NotFound", message: 'Topic "nowhere" does not exist.' }
    ])
  })

  it("explain how to enable ACLs and delegation tokens", async () => {
    expect((await call(node, "Acls", {})).json).toMatchObject({
      code: "SECURITY_DISABLED",
      message: expect.stringContaining("authorizer.class.name=standard")
    })
    expect((await call(node, "CreateDelegationToken", { owner: "User:alice" })).json).toMatchObject({
      code: "DELEGATION_TOKEN_AUTH_DISABLED",
      message: expect.stringContaining("delegation.token.secret.key")
    })
  })
})

describe("unions", () => {
  it("name every API of the broker", () => {
    expect(API_NAMES).toEqual(Array.from(apis.values(), ({ name }) => name))
  })

  it("reject a misspelled input at compile time", () => {
    type Kinds = NonNullable<(typeof Events.payloadSchema.Type)["kinds"]>
    expectTypeOf<["rebalanced"]>().toExtend<Kinds>()
    expectTypeOf<["rebalnced"]>().not.toExtend<Kinds>()
  })

  it("decode the values and fields of a newer node", () => {
    const group = { group: "g", type: "share", state: "NotReady" }
    expect(Schema.decodeUnknownSync(GroupSummary)({ ...group, added: 1 })).toEqual(group)
    const names = { operation: "new", resourceType: "new", permission: "new", patternType: "new" }
    const acl = { ...names, principal: "User:a", resourceName: "r", host: "*" }
    expect(Schema.decodeUnknownSync(AclView)(acl)).toEqual(acl)
  })
})

describe("unknown fields", () => {
  const errorOverRpc = async (tag: string, payload: unknown): Promise<unknown> => {
    const body = JSON.stringify({ _tag: "Request", id: "1", tag, payload, headers: [] })
    return JSON.parse((await ask(node, "/rpc", { method: "POST", body })).text).exit.cause[0].error
  }

  it.each([
    ["CreateTopic", { topic: "zz", partitons: 3 }, '"partitons". Did you mean "partitions"?'],
    ["DeleteTopic", { topic: "zz", dryRun: true }, '"dryRun". The known fields are topic.'],
    ["ResetGroup", { group: "g", to: { ofset: 1 } }, '"to.ofset". Did you mean "offset"?'],
    [
      "AlterQuotas",
      { entity: { user: "a" }, set: { producer_bytes_rate: 1 } },
      '"set.producer_bytes_rate". Did you mean "producer_byte_rate"?'
    ],
    [
      "Produce",
      { topic: "zz", records: [{ value: "a" }, { value: "b", headers: [{ name: "h", value: null, vaule: "x" }] }] },
      '"records[1].headers[0].vaule". Did you mean "value"?'
    ],
    ["Records", { topic: "zz", folow: true }, '"folow". Did you mean "follow"?'],
    ["ElectPreferred", { topic: "zz" }, '"topic". It takes no input.']
  ])("are rejected in %s", async (tag, payload, text) => {
    const error = { _tag: "InvalidInput", message: expect.stringContaining(`${tag} has no input field ${text}`) }
    expect(await call(node, tag, payload)).toMatchObject({ status: 400, json: error })
    expect(await errorOverRpc(tag, payload)).toEqual(error)
    expect((await call(node, "Topic", { topic: "zz" })).status).toBe(404)
  })

  it("are rejected in a query", async () => {
    const message = expect.stringContaining('no input field "limt". Did you mean "limit"? The known fields are ')
    expect(await ask(node, "/api/Topics?limt=1")).toMatchObject({ status: 400, json: { message } })
    expect((await ask(node, "/api/Topics?limit=1")).status).toBe(200)
  })

  it("include the fields of a row that another call returned", async () => {
    await call(node, "CreateTopic", { topic: "listed" })
    const { topics } = await overRpc(node, (admin) => admin.Topics({ search: "listed" }))
    expect((await call(node, "DeleteTopic", topics[0])).status).toBe(400)
    expect((await call(node, "DeleteTopic", { topic: "listed" })).status).toBe(200)
  })

  it("get the same error over /rpc as a value of the wrong type", async () => {
    expect(await errorOverRpc("Topic", { topic: 1 })).toMatchObject({ _tag: "InvalidInput" })
  })
})

describe("records and configs", () => {
  const [key, value, header] = [Uint8Array.of(0xff, 0), Uint8Array.of(0xc3, 0x28, 1), Uint8Array.of(0x80)]
  const record = { key, value, headers: { binary: header, text: "é" }, createTimeMs: 1_700_000_000_123 }
  const read = (topic: string) => overRpc(node, (admin) => Stream.runCollect(admin.Records({ topic, bytes: true })))

  it("keep their exact bytes and their timestamp, also when they are copied", async () => {
    for (const topic of ["bytes", "copy"]) await call(node, "CreateTopic", { topic, configs: { "retention.ms": -1 } })
    await overRpc(node, (admin) => admin.Produce({ topic: "bytes", records: [record] }))
    const headers = [
      { name: "binary", value: header },
      { name: "text", value: Uint8Array.of(0xc3, 0xa9) }
    ]
    const [found] = await read("bytes")
    expect(found).toMatchObject({ timestampMs: record.createTimeMs, bytes: { key, value, headers } })
    const line: object = JSON.parse((await call(node, "Records", { topic: "bytes" })).text)
    const copy = { ...line, createTimeMs: record.createTimeMs }
    expect((await call(node, "Produce", { topic: "copy", records: [copy] })).status).toBe(200)
    expect(await read("copy")).toEqual([{ ...found, topic: "copy" }])
  })

  it("take headers as an object, numbers and booleans in plain JSON", async () => {
    await call(node, "CreateTopic", { topic: "plain", configs: { "retention.ms": 86_400_000 } })
    await call(node, "AlterConfigs", { kind: "topic", name: "plain", set: { preallocate: true } })
    expect((await call(node, "Topic", { topic: "plain" })).json).toMatchObject({
      configs: { "retention.ms": "86400000", preallocate: "true" }
    })
    await call(node, "Produce", { topic: "plain", records: [{ value: "AAAA", headers: { a: "b" } }] })
    expect(await read("plain")).toMatchObject([{ value: "AAAA", headers: [{ name: "a", value: "b" }] }])
  })

  it("are sent as plain JSON", () => {
    expect(encoded(Produce.payloadSchema, { topic: "t", records: [record] })).toMatchObject({
      records: [
        {
          key: "/wA=",
          value: "wygB",
          base64: ["key", "value"],
          headers: [
            { name: "binary", value: null, valueBase64: "gA==" },
            { name: "text", value: "é" }
          ]
        }
      ]
    })
    const configs = { a: 1, b: false }
    expect(encoded(CreateTopic.payloadSchema, { topic: "t", configs })).toEqual({
      topic: "t",
      configs: { a: "1", b: "false" }
    })
  })
})

describe("a request", () => {
  const post = (path: string, body: string | Uint8Array) =>
    ask(node, path, { method: "POST", headers: { "content-type": "application/json" }, body })
  const line = (fields: object) =>
    `${JSON.stringify({ _tag: "Request", id: 1, tag: "Status", payload: {}, headers: [], ...fields })}\n`

  it("may repeat a key with the same value, or in another object", async () => {
    await call(node, "CreateTopic", { topic: "repeats" })
    const body = '{"topic":"repeats","records":[{"value":"a"},{"value":"b"}],"topic": "repeats" }'
    expect((await post("/api/Produce", body)).status).toBe(200)
  })

  it("keeps all of its query and its body", async () => {
    await post("/api/CreateTopic?partitions=2&topic=007", '\ufeff{"configs":{"retention.ms":9007199254740993}}')
    expect((await ask(node, "/api/Topic?topic=007&topic=007")).json).toMatchObject({
      partitions: [{}, {}],
      configs: { "retention.ms": "9007199254740993" }
    })
    await post(
      "/api/Produce?topic=007",
      '{"records":[{"partition":1,"value":"a"},{"partition":1,"value":"a?b=c +%","headers":{"__proto__":"x"}}]}'
    )
    const { text } = await ask(node, "/api/Records?topic=007&partitions=1&search=a?b=c+%2B%")
    expect(JSON.parse(text)).toMatchObject({ offset: 1, headers: [{ name: "__proto__", value: "x" }] })
    expect((await post("/rpc", `\ufeff{"_tag":"Eof"}\n${line({})}`)).text).toContain('"Success"')
  })

  it.each([
    ["/api/Topics?search=%FF", "", "not valid UTF-8"],
    ["/api/Topics?search=a&search=b", "", "more than once"],
    ["/api/Topics?limit=1", '{"limit":2}', "more than once"],
    ["/api/Topics", '{"search":"a\\"}","x":[{}],"s\\u0065arch" :"b"}', '"search" is given more than once'],
    ["/api/Produce", '{"topic":"t","records":[{"value":"","headers":{"a":"1","a":"2"}}]}', '"a" is given more'],
    ["/api/Topics?limit=", "", "limit"],
    ["/api/Topics", Buffer.from('{"search":"é"}', "latin1"), "not valid UTF-8"],
    ["/api/Events?kinds=problem,missed&follow=false", "", "no event kind"],
    ["/api/ResetGroup", '{"group":"g","to":"latest","topics":[]}', "is empty"],
    ["/api/Produce", '{"topic":"t","records":[{"value":"*","base64":["value"]}]}', "Record 1 has invalid base64"],
    [
      "/api/ProduceWithSchema",
      '{"topic":"t","records":[{"value":"\\u0000"}],"valueSchema":{"subject":"s"}}',
      "already encoded"
    ],
    ["/rpc", line({ headers: [1] }), "headers"],
    ["/rpc", line({}).repeat(2), "the same id"]
  ])("to %s is rejected with its cause (%#)", async (path, body, reason) => {
    expect(await post(path, body)).toMatchObject({ status: 400, json: { message: expect.stringContaining(reason) } })
  })

  it.each([
    ["GET", "/api/CreateTopic", 405, "POST"],
    ["GET", "/rpc", 405, "POST"],
    ["PUT", "/api/Status", 405, "GET, HEAD, POST"],
    ["HEAD", "/api/Status", 200, undefined],
    ["HEAD", "/api/Events", 200, undefined]
  ])("%s %s gets status %d, and Allow: %s", async (method, path, status, allow) => {
    const response = await ask(node, path, { method })
    expect([response.status, response.headers.allow]).toEqual([status, allow])
  })
})
