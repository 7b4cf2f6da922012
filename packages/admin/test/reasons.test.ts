/** Every error of the admin clients has a reason, whichever release the node runs. */
import { readFileSync } from "node:fs"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Effect, Schema, Stream } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import type { AdminOptions } from "../src/api/AdminApi.ts"
import { AdminClient } from "../src/index.ts"
import { connectAdmin, isAdminError } from "../src/promises.ts"
import { serve, serveExit } from "./Servers.ts"

let broker: EmbeddedBroker
beforeAll(async () => {
  const config = { "authorizer.class.name": "standard" }
  broker = await startEmbedded({ adminPort: 0, users: { alice: "alice-secret" }, config })
})
afterAll(() => broker.close())

const reasonOf = (call: Promise<unknown>) =>
  call.then(
    () => "The call succeeded.",
    (error: unknown) => (isAdminError(error) ? error.reason : error)
  )

/** Returns the reason with which `fibers` fails, after checking that both clients agree. */
async function reasonAt(options: AdminOptions): Promise<unknown> {
  const reason = await reasonOf(connectAdmin(options).fibers())
  expect((await Effect.runPromise(Effect.flip(AdminClient.make(options).fibers()))).reason).toEqual(reason)
  return reason
}

const failing = (error: object) => serveExit({ _tag: "Failure", cause: [{ _tag: "Fail", error }] })

it("passes on the broker's error, with its detail", async () => {
  await broker.adminClient.createTopic({ topic: "twice" })
  expect(await reasonOf(broker.adminClient.createTopic({ topic: "twice" }))).toEqual({
    _tag: "broker-error",
    error: "TOPIC_ALREADY_EXISTS",
    code: 36,
    detail: "Topic 'twice' already exists."
  })
})

it("gives a reason to the error of a stream, and to a request that is not sent", async () => {
  const records = Stream.runCollect(AdminClient.forBroker(broker).records({ topic: "missing" }))
  expect((await Effect.runPromise(Effect.flip(records))).reason).toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION" })
  // `never` stands for a caller without types.
  expect(await reasonOf(broker.adminClient.createTopic({} as never))).toEqual({ _tag: "invalid-input" })
})

it("tells a wrong password from a missing permission", async () => {
  const alice = { address: broker.admin, user: "alice" }
  expect(await reasonAt({ ...alice, password: "wrong" })).toEqual({ _tag: "password-rejected" })
  expect(await reasonAt({ ...alice, password: "alice-secret" })).toEqual({
    _tag: "permission-denied",
    principal: "User:alice",
    operation: "describe",
    resourceType: "cluster",
    resource: "kafka-cluster"
  })
})

it("tells apart the ways in which a node does not respond", async () => {
  const silent = `http://${await serve(() => {})}`
  expect(await reasonAt({ address: silent, timeoutMs: 1 })).toEqual({
    _tag: "node-timeout",
    node: silent,
    timeoutMs: 1
  })
  const other = `http://${await serve((_, response) => response.writeHead(404).end())}`
  expect(await reasonAt({ address: other })).toEqual({ _tag: "not-an-admin-port", node: other, status: 404 })
  const closing = `http://${await serve((request) => request.socket.destroy())}`
  expect(await reasonAt({ address: closing })).toMatchObject({ _tag: "node-unreachable", node: closing })
})

it.each([
  [{ _tag: "NotFound", message: "No topic." }, { _tag: "not-found" }],
  [{ _tag: "InvalidInput", message: "Changed.", code: "STALE_PLAN" }, { _tag: "stale-plan" }],
  [
    { _tag: "InvalidInput", message: "Exists.", code: "TOPIC_ALREADY_EXISTS" },
    { _tag: "broker-error", error: "TOPIC_ALREADY_EXISTS", code: 36 }
  ]
])("derives a reason for the error %j, which has none", async (error, reason) => {
  expect(await reasonOf(connectAdmin({ address: await failing(error) }).topic({ topic: "a" }))).toEqual(reason)
})

it("keeps a newer node's reason, whatever the message says", async () => {
  const reason = { _tag: "from-the-future", count: 3 }
  const address = await failing({ _tag: "Unauthorized", message: "This is not the admin key of this node.", reason })
  expect(await reasonAt({ address })).toEqual(reason)
})

it("sends errors that a client without reasons decodes", async () => {
  class Released extends Schema.TaggedError<Released>()("NotFound", {
    message: Schema.String,
    code: Schema.optionalKey(Schema.String)
  }) {}
  await using open = await startEmbedded({ adminPort: 0 })
  const body: unknown = await (await fetch(`http://${open.admin}/api/Records?topic=missing`)).json()
  expect(body).toMatchObject({ reason: { _tag: "broker-error" } })
  expect(Schema.decodeUnknownSync(Released)(body).code).toBe("UNKNOWN_TOPIC_OR_PARTITION")
})

it.each(["client/src/connection/ClientReason.ts", "core/src/model/AdminReason.ts"])(
  "the reference lists each reason of %s",
  (path) => {
    const read = (relative: string) => readFileSync(new URL(relative, import.meta.url), "utf8")
    const unions = read(`../../${path}`).match(/(?<=_tag:\s+)"[\w-]+"(\s+\| "[\w-]+")*/g) ?? []
    const tags = unions.flatMap((union) => union.match(/[\w-]+/g) ?? [])
    expect(tags.length).toBeGreaterThan(10)
    const page = read("../../../docs/reference/errors.md")
    expect(tags.filter((tag) => !page.includes(`\`${tag}\``))).toEqual([])
  }
)
