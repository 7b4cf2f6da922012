/** Operator actions, through the admin port of a real node. */
import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { ask, call } from "../../../../test/support/AdminPort.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"
import type { RunningNode } from "../../src/config/StartReport.ts"

let node: RunningNode
beforeAll(async () => {
  node = await startNode({ admin: ANY_PORT })
})
afterAll(() => node.close())

const using = <A>(use: (client: KafkaClient) => Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: node.bootstrap }), use)))

const done = async (tag: string, payload: unknown): Promise<unknown> => {
  const response = await call(node, tag, payload)
  expect(response, response.text).toMatchObject({ status: 200 })
  return response.json
}

describe("topics and configs", () => {
  it("are created, changed, found and deleted", async () => {
    const made = await done("CreateTopic", { topic: "orders", partitions: 3, configs: { "retention.ms": "1000" } })
    expect(made).toEqual({
      partitions: 3,
      replicationFactor: 1,
      findings: [expect.objectContaining({ reason: expect.objectContaining({ _tag: "retention-unit" }) })]
    })
    await done("AddPartitions", { topic: "orders", partitions: 4 })
    await done("AlterConfigs", {
      kind: "topic",
      name: "orders",
      set: { "segment.ms": "5000" },
      reset: ["retention.ms"]
    })
    expect(await done("Topic", { topic: "orders" })).toMatchObject({
      topic: "orders",
      configs: { "segment.ms": "5000" },
      partitions: [0, 1, 2, 3].map((partition) => ({ partition, leader: 1, startOffset: 0, endOffset: 0 }))
    })
    expect(await done("Configs", { kind: "topic", name: "orders" })).toContainEqual(
      expect.objectContaining({ name: "segment.ms", value: "5000", source: "topic", type: "long" })
    )
    await done("CreateTopic", { topic: "others" })
    const found = await ask(node, "/api/Topics?search=ORD&limit=5")
    expect(found.json).toMatchObject({ topics: [{ topic: "orders", partitions: 4, offline: 0 }], leftOut: 0 })
    expect((await ask(node, "/api/Topics?limit=1")).json).toMatchObject({ topics: [{ topic: "orders" }], leftOut: 1 })
    await done("DeleteTopic", { topic: "others" })
    expect(await done("Topics", { search: "others" })).toEqual({ topics: [], leftOut: 0 })
  })

  it.each([
    ["Topic", { topic: "nobody" }, 404, "nobody"],
    ["DeleteTopic", { topic: "nobody" }, 404, "UNKNOWN_TOPIC"],
    ["CreateTopic", { topic: "a b" }, 400, "INVALID_TOPIC"],
    ["CreateTopic", {}, 400, "topic"],
    ["AlterConfigs", { kind: "topic", name: "orders", set: { "segment.ms": "x" } }, 400, "INVALID_CONFIG"],
    ["Configs", { kind: "planet", name: "mars" }, 400, "kind"],
    ["Group", { group: "nobody" }, 404, "nobody"]
  ])("%s %j is rejected", async (tag, payload, status, message) => {
    expect(await call(node, tag, payload)).toMatchObject({
      status,
      json: { message: expect.stringContaining(message) }
    })
  })

  it("are never changed by a GET, which any page can send", async () => {
    expect(await ask(node, "/api/DeleteTopic?topic=orders")).toMatchObject({ status: 405 })
    expect(await done("Topics", { search: "orders" })).toMatchObject({ topics: [{ topic: "orders" }] })
  })
})

describe("groups", () => {
  it("report their lag, and can have their offsets reset", async () => {
    await done("CreateTopic", { topic: "read", partitions: 2 })
    await using((client) =>
      Effect.gen(function* () {
        const producer = yield* makeProducer(client, { idempotent: true })
        for (let i = 0; i < 5; i++) yield* producer.send("read", i % 2, [{ value: Buffer.from("x"), timestamp: 1 }])
        yield* GroupAdmin.setGroupOffsets(client, "g", [{ topic: "read", partition: 0, offset: 1 }])
      })
    )
    expect(await done("Groups", { lag: true })).toMatchObject({ groups: [{ group: "g", lag: 2 }], leftOut: 0 })
    const to = { group: "g", to: "latest", topics: [{ topic: "read" }] }
    const plan = [
      { topic: "read", partition: 0, from: 1, to: 3 },
      { topic: "read", partition: 1, from: null, to: 2 }
    ]
    expect(await done("ResetGroup", { ...to, dryRun: true })).toEqual(plan)
    expect(await done("Groups", { lag: true })).toMatchObject({ groups: [{ lag: 2 }] })
    expect(await done("ResetGroup", to)).toEqual(plan)
    expect(await done("Group", { group: "g" })).toMatchObject({ positions: [{ lag: 0 }, { lag: 0 }] })
    expect(await done("ResetGroup", { group: "g", to: { shift: -1 } })).toMatchObject([{ to: 2 }, { to: 1 }])
    await done("DeleteGroup", { group: "g" })
    expect(await done("Groups", {})).toEqual({ groups: [], leftOut: 0 })
  })
})

describe("the cluster", () => {
  it("reports its nodes and problems, and explains why a reassignment is rejected", async () => {
    expect(await done("Cluster", {})).toMatchObject({
      controller: 1,
      nodes: [{ node: 1, alive: true }],
      trouble: [],
      moves: []
    })
    expect(await done("ElectPreferred", {})).toEqual([])
    expect(await done("Reassign", { topic: "orders", partitions: [0], replicas: [7] })).toMatchObject([
      { topic: "orders", partition: 0 }
    ])
  })
})
