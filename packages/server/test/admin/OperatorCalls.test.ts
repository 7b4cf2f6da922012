/** Quotas, delegation tokens and the other operator calls, on a real node with SASL, an authorizer and an audit log. */

import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { ClientLogin } from "@chronik-effect/client/connection/ClientLogin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it, vi } from "vitest"
import { type AdminRpcClient, ask, call, overRpc } from "../../../../test/support/AdminPort.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"
import type { RunningNode } from "../../src/config/StartReport.ts"
import { inputsOf } from "./ExtremeInputs.ts"

const ROOT = { user: "root", password: "root-password" }
const log: Array<string> = []
let node: RunningNode

const admin = <A, E>(use: (client: AdminRpcClient) => Effect.Effect<A, E>) => overRpc(node, use)
const failure = <A, E>(use: (client: AdminRpcClient) => Effect.Effect<A, E>) =>
  admin((client) => Effect.flip(use(client)))
const as = <A, E>(login: ClientLogin, use: (client: KafkaClient) => Effect.Effect<A, E>) =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: node.bootstrap, login }), use)))
const audited = (text: string) => vi.waitFor(() => expect(log.join("\n")).toContain(text))

beforeAll(async () => {
  vi.spyOn(console, "error").mockImplementation((line) => void log.push(String(line)))
  node = await startNode({
    admin: ANY_PORT,
    logLevel: "debug",
    logFormat: "json",
    listeners: [{ name: "CLIENT", host: "127.0.0.1", port: 0, protocol: "SASL_PLAINTEXT" }],
    config: {
      "authorizer.class.name": "standard",
      "schema.registry.enable": "true",
      "schema.registry.port": "0",
      "super.users": "User:root",
      "delegation.token.secret.key": "the-key-of-all-tokens"
    }
  })
  await admin((client) => client.SetPassword({ ...ROOT, iterations: 4_096 }))
  await admin((client) => client.CreateTopic({ topic: "orders", partitions: 2 }))
})
afterAll(async () => {
  await node.close()
  vi.restoreAllMocks()
})

it("sets, lists and removes quotas", async () => {
  const entity = { user: "alice", clientId: null }
  await admin((client) => client.AlterQuotas({ entity, set: { producer_byte_rate: 1_024, request_percentage: 12.5 } }))
  await admin((client) => client.AlterQuotas({ entity, reset: ["request_percentage"] }))
  expect(await admin((client) => client.Quotas())).toEqual([{ entity, values: { producer_byte_rate: 1_024 } }])
  expect(await failure((client) => client.AlterQuotas({ entity, set: { connection_creation_rate: 1 } }))).toMatchObject(
    {
      _tag: "InvalidInput",
      message: expect.stringContaining("not a valid quota for this entity")
    }
  )
  await audited("AlterClientQuotas user alice client-id (default): done")
})

it("creates a token that authenticates until it is expired, and never logs or lists its secret", async () => {
  const { hmac, ...token } = await admin((client) =>
    client.CreateDelegationToken({ owner: "User:alice", renewers: ["User:bob"], maxLifetimeMs: 7_200_000 })
  )
  const { tokenId } = token
  expect(token).toMatchObject({
    owner: "User:alice",
    requester: "Node:1",
    renewableUntilMs: token.issuedAtMs + 7_200_000
  })
  expect((await ask(node, "/api/DelegationTokens?owner=User:alice")).json).toEqual([token])
  expect(await admin((client) => client.DelegationTokens({ owner: "User:bob" }))).toEqual([])
  const logIn = () => as({ user: tokenId, password: hmac, token: true }, (client) => client.metadata([]))
  await logIn()

  const { expiresAtMs } = await admin((client) => client.RenewDelegationToken({ tokenId, periodMs: 3_600_000 }))
  expect(expiresAtMs).toBeLessThan(token.expiresAtMs)
  expect(await admin((client) => client.DelegationTokens({}))).toEqual([{ ...token, expiresAtMs }])
  await admin((client) => client.ExpireDelegationToken({ tokenId }))
  await expect(logIn()).rejects.toMatchObject({ kind: "login" })
  expect(await failure((client) => client.RenewDelegationToken({ tokenId }))).toMatchObject({ _tag: "NotFound" })

  await audited("CreateDelegationToken alice: done")
  await audited("ExpireDelegationToken")
  for (const secret of [hmac, ROOT.password, "the-key-of-all-tokens"]) expect(log.join()).not.toContain(secret)
})

it.each(["Node:1", "alice", "User:"])("creates no token for %s", async (owner) => {
  expect(await failure((client) => client.CreateDelegationToken({ owner }))).toMatchObject({ _tag: "InvalidInput" })
})

it("names the rule that decides an operation", async () => {
  const read = { principal: "User:alice", operation: "read", resourceType: "topic", resourceName: "orders" } as const
  const test = (change: Partial<Parameters<AdminRpcClient["TestAcl"]>[0]>) =>
    admin((client) => client.TestAcl({ ...read, ...change }))
  expect(await test({})).toEqual({ allowed: false, rule: "Unlisted" })
  await admin((client) => client.CreateAcls({ acls: [{ ...read, host: "10.0.0.1" }] }))
  expect(await test({ host: "10.0.0.1" })).toMatchObject({ allowed: true, rule: "Acl", acl: read })
  expect(await test({})).toEqual({ allowed: false, rule: "NoneFits" })
  expect(await test({ principal: "User:root" })).toEqual({ allowed: true, rule: "SuperUser" })
  await expect(test({ operation: "create-tokens" })).rejects.toThrow("Its operations are read, write")
})

it("deletes the offsets of some partitions", async () => {
  const where = { group: "billing", topic: "orders" }
  await admin((client) => client.ResetGroup({ group: "billing", to: "earliest", topics: [{ topic: "orders" }] }))
  await admin((client) => client.DeleteOffsets({ ...where, partitions: [0] }))
  expect(await as(ROOT, (client) => groupOffsets(client, "billing"))).toMatchObject([{ partition: 1 }])
  for (const missing of [{ partitions: [2] }, { group: "nobody" }, { topic: "nowhere" }]) {
    expect(await failure((client) => client.DeleteOffsets({ ...where, ...missing }))).toMatchObject({
      _tag: "NotFound"
    })
  }
})

it("describes the producers and the size of a partition", async () => {
  const record = { timestamp: 1_700_000_000_000, key: null, value: new Uint8Array(100), headers: [] }
  await as(ROOT, (client) =>
    Effect.flatMap(makeProducer(client, { idempotent: true }), (producer) =>
      producer.send("orders", 1, [record, record])
    )
  )
  expect(await admin((client) => client.Producers({ topic: "orders", partition: 1 }))).toMatchObject([
    { producerEpoch: 0, lastSequence: 1, transactionOffset: null }
  ])
  const { replicas } = await admin((client) => client.DiskUsage({ node: 1 }))
  expect(replicas.find(({ topic, partition }) => topic === "orders" && partition === 1)?.bytes).toBeGreaterThan(200)
  expect(await failure((client) => client.DiskUsage({ node: 7 }))).toMatchObject({ _tag: "InvalidInput" })
})

it("lowers a feature's level only as a downgrade", async () => {
  const update = { feature: "group.version", level: 0 }
  expect(await failure((client) => client.UpdateFeature(update))).toMatchObject({ code: "INVALID_UPDATE_VERSION" })
  await admin((client) => client.UpdateFeature({ ...update, downgrade: true }))
  const features = await admin((client) => client.Features())
  expect(features).toContainEqual({ ...update, minLevel: 0, maxLevel: 1 })
  expect(features).toContainEqual({ feature: "transaction.version", level: 2, minLevel: 0, maxLevel: 2 })
})

it("does not reset a partition that has a replica", async () => {
  expect(
    await failure((client) => client.ResetPartition({ topic: "orders", partition: 0, execute: true }))
  ).toMatchObject({
    _tag: "InvalidInput",
    message: expect.stringMatching(/^Cannot reset orders-0\. /)
  })
})

it.each([
  "AlterQuotas",
  "CreateDelegationToken",
  "RenewDelegationToken",
  "ExpireDelegationToken",
  "DeleteOffsets",
  "ResetPartition",
  "UpdateFeature"
])("does not serve %s for GET", async (tag) => {
  expect((await ask(node, `/api/${tag}`)).status).toBe(405)
})

it("meets no internal error with an extreme value in any field of any call", async () => {
  const failures: Array<string> = []
  // A tiny quota for all users would throttle the remaining calls.
  const rpcs = [...AdminRpcs.requests.values()].sort(
    (a, b) => Number(a._tag === "AlterQuotas") - Number(b._tag === "AlterQuotas")
  )
  // Two streams never end.
  for (const { _tag, payloadSchema } of rpcs.filter((rpc) => !rpc._tag.startsWith("Follow"))) {
    await call(node, "CreateTopic", { topic: "swept", partitions: 2 })
    await call(node, "Produce", { topic: "swept", records: [{ partition: 0, value: "a" }] })
    await call(node, "RegisterSchema", { subject: "swept", schema: '"string"' })
    await call(node, "ResetGroup", { group: "swept", to: "earliest", topics: [{ topic: "swept" }] })
    for (const input of inputsOf(payloadSchema.ast)) {
      log.length = 0
      const { status, text } = await call(node, _tag, Object.assign({}, input, { follow: false }))
      const errors = log.filter((line) => /"level":"(error|fatal)"/i.test(line))
      if (status < 500 && errors.length === 0 && !/"Defect"|a bug|UNKNOWN_SERVER_ERROR/.test(text)) continue
      failures.push(`${_tag} ${JSON.stringify(input)}: ${text} ${errors}`.replace(/(.)\1{50,}/g, "$1…").slice(0, 500))
    }
  }
  expect(failures).toEqual([])
})
