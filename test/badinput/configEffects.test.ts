/**
 * The effect of non-default config values, as a client sees it.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest"
import { type OpenNode, openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchesIn, batchOf, createTopic, fetchOne, produce, sequenced } from "../support/raw/Requests.ts"
import { IN_TIME } from "../support/Time.ts"

const BROKER = 4
let node: OpenNode
let peer: Peer

beforeAll(async () => {
  node = await openNode({ "fetch.max.bytes": "2048" })
  peer = await Peer.connect(node.port)
})
afterAll(async () => {
  peer[Symbol.dispose]()
  expect(node.errors).toEqual([])
  await node[Symbol.asyncDispose]()
})

describe("effective configs", () => {
  test("listeners and advertised.listeners show the node's actual addresses", async () => {
    const names = ["advertised.listeners", "listeners"]
    const response = await peer.call(DescribeConfigsApi, 4, {
      resources: [{ resourceType: BROKER, resourceName: "1", configurationKeys: names }]
    })
    const address = `PLAINTEXT://127.0.0.1:${node.port}`
    expect(response.results[0]!.configs.map(({ name, value }) => [name, value])).toEqual(
      names.map((name) => [name, address])
    )
  })

  test("producer.id.expiration.ms, changed while the node runs", async () => {
    const topic = await createTopic(peer, "expiring")
    await produce(peer, topic, sequenced(7, 0))
    expect((await produce(peer, topic, sequenced(7, 9))).errorCode).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    const configs = [{ name: "producer.id.expiration.ms", configOperation: 0, value: "1" }]
    await peer.call(IncrementalAlterConfigsApi, 1, {
      resources: [{ resourceType: BROKER, resourceName: "", configs }],
      validateOnly: false
    })
    await vi.waitFor(async () => expect((await produce(peer, topic, sequenced(7, 9))).errorCode).toBe(0), IN_TIME)
  })

  test("fetch.max.bytes limits a response, which still holds one whole batch", async () => {
    const topic = await createTopic(peer, "many")
    for (const size of [900, 900, 900, 5000]) await produce(peer, topic, batchOf(["x".repeat(size)]))
    expect(batchesIn(await fetchOne(peer, topic))).toHaveLength(2)
    expect(batchesIn(await fetchOne(peer, topic, { offset: 3 }))).toHaveLength(1)
  })

  test.each([
    ["gzip", 1, 9],
    ["zstd", -50, 19]
  ])("compression.%s.level: %i uses more space than %i", async (codec, low, high) => {
    const text = Array.from({ length: 3000 }, (_, i) => `${(i * 7919) % 1000} and ${(i * i) % 777};`).join("")
    const sizes: Array<number> = []
    for (const level of [low, high]) {
      const configs = { "compression.type": codec, [`compression.${codec}.level`]: String(level) }
      const topic = await createTopic(peer, `${codec}${level}`, configs)
      expect((await produce(peer, topic, batchOf([text]))).errorCode).toBe(0)
      const asked = { topics: [{ topic: topic.name, partitions: [0] }] }
      const { results } = await peer.call(DescribeLogDirsApi, 4, asked)
      sizes.push(results[0]!.topics[0]!.partitions[0]!.partitionSize)
    }
    expect(sizes[0]).toBeGreaterThan(sizes[1]! * 1.05)
  })
})
