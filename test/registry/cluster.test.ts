/** The registry on three nodes: forwarding, reading on any node, and failover. */
import { SchemaLog } from "@chronik-effect/server/registry/SchemaLog.ts"
import { type Cluster, startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest"
import { avro, restAt } from "./Rest.ts"

let cluster: Cluster
const at = (node: number) => restAt(cluster.node(node).schemaRegistryUrl)
const next = (node: number) => (node % 3) + 1

beforeAll(async () => {
  const config = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": true }
  cluster = await startCluster({ schemaRegistry: true, config })
})
afterAll(() => cluster.close())

it("takes writes on every node, and shows them at once on the next", async () => {
  const first = await Promise.all([1, 2, 3].map((node) => at(node).register("first", avro(`f${node}?`))))
  expect(first.sort()).toEqual([1, 2, 3])
  expect((await cluster.adminClient.topic({ topic: "_schemas" })).partitions[0]!.replicas).toHaveLength(3)
  for (let i = 0, node = 1; i < 12; i++, node = next(node)) {
    const id = await at(node).register("a", avro(`g${i}?`))
    expect((await at(next(node)).call("GET /subjects/a/versions/latest")).id).toBe(id)
    expect(await at(node).register("a", avro("required"))).toBe(40901)
  }
})

it("follows an alias once, on the node that checks the client's permissions", async () => {
  const { call, register, send } = at(next(cluster.leaderOf("_schemas", 0)))
  await call("PUT /config/short", { alias: "full/name" })
  await call("PUT /config/full%2Fname", { alias: "third" })
  const id = await register("short", avro("aliased"))
  expect(await call("DELETE /subjects/short/versions/1")).toBe(1)
  expect(await call(`GET /schemas/ids/${id}`)).toMatchObject({
    subject: "full/name",
    deleted: true,
    ts: expect.any(Number)
  })
  const resource = { resourceType: "topic", resourceName: "/subjects/full/name", patternType: "literal" } as const
  await cluster.adminClient.createAcls({
    acls: [{ ...resource, principal: "User:*", operation: "describe", permission: "allow", host: "*" }]
  })
  await expect.poll(() => call("GET /subjects/short/versions/1")).toBe(40301)
  expect((await send("DELETE /subjects/short?permanent=true")).body).toMatch(/lacks the permission.*full\/name/)
})

it("withdraws a forwarded write from the writer if its permission is revoked", async () => {
  const writer = await cluster.moveLeader("_schemas", 0, cluster.controller())
  await at(next(writer)).register("revoked", avro("revoked"))
  const [held, withdrawn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const hold = Effect.callback<never>(() => {
    held.resolve()
    return Effect.sync(withdrawn.resolve)
  })
  // The node that gets the request first reads its own log.
  let reader: SchemaLog | undefined
  const real = SchemaLog.prototype.reached
  const reached = vi.spyOn(SchemaLog.prototype, "reached").mockImplementation(function (this: SchemaLog, offset) {
    reader ??= this
    return this === reader ? real.call(this, offset) : hold
  })
  onTestFinished(() => reached.mockRestore())
  const response = at(next(writer)).send("DELETE /subjects/revoked")
  await held.promise
  reached.mockRestore()
  const acl = {
    principal: "User:*",
    resourceType: "topic",
    resourceName: "/subjects/revoked",
    patternType: "literal"
  } as const
  await cluster.adminClient.createAcls({ acls: [{ ...acl, operation: "read", permission: "allow", host: "*" }] })
  expect(await response).toEqual({ status: 403, body: expect.stringContaining("revoked during this request") })
  await withdrawn.promise
  expect(await at(writer).call("GET /subjects")).toContain("revoked")
})

it.each(["kill", "pause", "partition"] as const)(
  "loses no schema and repeats no id when %s hits the writer",
  async (failure) => {
    const victim = await cluster.moveLeader("_schemas", 0, cluster.controller())
    const acknowledged = new Map<string, number>()
    let count = 0
    const register = async (node: number) => {
      const name = `${failure}${count++}`
      const id = await at(node).register(name, avro(name))
      if (id < 400) acknowledged.set(name, id)
      return id
    }
    await register(victim)
    const during = [1, 2, 3, 1, 2, 3].map(register)
    await Promise.race(during)
    const failing = cluster[failure](victim)
    during.push(...[1, 2, 3].map(register))
    await failing
    expect(await register(next(victim))).toBeLessThan(400)
    await (failure === "partition"
      ? cluster.heal()
      : failure === "kill"
        ? cluster.restart(victim)
        : cluster.resume(victim))
    await Promise.all(during)
    expect(new Set(acknowledged.values()).size).toBe(acknowledged.size)
    for (const [name, id] of acknowledged) {
      for (const node of [1, 2, 3])
        expect(await at(node).call(`GET /subjects/${name}/versions/1`)).toMatchObject({ id, schema: avro(name) })
    }
  }
)

it("serves known schemas on a node that is cut off, but nothing that could be out of date", async () => {
  const lone = next(cluster.leaderOf("_schemas", 0))
  await at(lone).call("GET /subjects")
  await cluster.partition(lone)
  const id = await at(next(lone)).register("later", avro("later"))
  const [known, ...others] = await Promise.all([
    at(lone).call("GET /schemas/ids/1"),
    at(lone).call(`GET /schemas/ids/${id}`),
    at(lone).call("POST /compatibility/subjects/later/versions/latest", { schema: '"int"' }),
    at(lone).register("first", avro("f1?"))
  ])
  expect([known.schema, others]).toEqual([expect.any(String), [50004, 50004, 50004]])
  await cluster.heal()
})

it("validates a record on a node that has not yet seen its schema", async () => {
  await cluster.adminClient.createTopic({ topic: "orders", configs: { "confluent.value.schema.validation": "true" } })
  await cluster.moveLeader("orders", 0, next(cluster.leaderOf("_schemas", 0)))
  const id = await at(cluster.leaderOf("_schemas", 0)).register("orders-value", '"null"')
  await cluster.produce("orders", { value: Uint8Array.of(0, 0, 0, 0, id) })
  await expect(cluster.produce("orders", { value: Uint8Array.of(0, 0, 0, 0, 1) })).rejects.toThrow("INVALID_RECORD")
})

it("gives a burst through the followers consecutive versions, and one id per schema", async () => {
  const follower = next(cluster.leaderOf("_schemas", 0))
  const post = (i: number) =>
    at(i % 3 === 0 ? follower : next(follower)).call("POST /subjects/burst/versions", { schema: avro(`b${i % 100}?`) })
  const responses = await Promise.all(Array.from({ length: 200 }, (_, i) => post(i)))
  const stored: Array<{ id: number; version: number; schema: string }> = await at(follower).call(
    "GET /schemas?subjectPrefix=burst"
  )
  expect(stored.map(({ id, version }) => id - version)).toEqual(Array(100).fill(stored[0]!.id - 1))
  for (const [i, { id, version }] of responses.entries())
    expect(stored[version - 1]).toMatchObject({ id, schema: avro(`b${i % 100}?`) })
})

it("is not ready while it cannot read its topic, unless the node has started without it", async () => {
  await using own = await startCluster({
    schemaRegistry: true,
    adminPort: 0,
    config: { "offsets.topic.replication.factor": 1 }
  })
  const probe = async (node: number, path = "/ready") => {
    const response = await fetch(`http://${own.node(node).admin}${path}`)
    return [response.status, ...(JSON.parse(await response.text()).problems ?? [])]
  }
  await expect.poll(() => probe(1)).toEqual([200])
  await restAt(own.node(1).schemaRegistryUrl).register("a", avro("a"))
  const holder = own.leaderOf("_schemas", 0)
  const other = next(holder)
  await expect.poll(() => probe(other)).toEqual([200])
  await own.kill(holder)
  await expect.poll(() => probe(other)).toEqual([503, "registry-unavailable"])
  expect(await probe(other, "/caught-up")).toEqual([200])
  await own.restart(other)
  await expect.poll(() => probe(other)).toEqual([200, "registry-unavailable"])
  await own.restart(holder)
  await expect.poll(() => probe(other)).toEqual([200])
})
