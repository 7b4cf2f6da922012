/**
 * The coordinators' internal topics get the right settings however they are created: by a Metadata request from a tool
 * or consumer, or explicitly by an operator.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { expect, test } from "vitest"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic } from "../support/raw/Requests.ts"

const TOPICS = ["__consumer_offsets", "__transaction_state"]

const described = async (peer: Peer, name: string) => {
  const { topics } = await peer.call(MetadataApi, 9, { topics: [{ name }], allowAutoTopicCreation: true })
  expect(topics[0]).toMatchObject({ errorCode: ErrorCode.NONE, isInternal: true })
  const resource = { resourceType: 2, resourceName: name, configurationKeys: ["cleanup.policy", "compression.type"] }
  const { results } = await peer.call(DescribeConfigsApi, 4, { resources: [resource] })
  const values = results[0]!.configs!.map((config) => [config.name, config.value])
  return { partitions: topics[0]!.partitions.length, ...Object.fromEntries(values) }
}

test("a Metadata request creates the internal topics with their own settings", async () => {
  await using broker = await startEmbedded()
  using peer = await Peer.connect(broker.port)
  expect(await Promise.all(TOPICS.map((name) => described(peer, name)))).toEqual([
    { partitions: 50, "cleanup.policy": "compact", "compression.type": "producer" },
    { partitions: 50, "cleanup.policy": "compact", "compression.type": "uncompressed" }
  ])
})

test("an operator's settings take precedence, and the internal defaults fill in the rest", async () => {
  await using broker = await startEmbedded()
  using peer = await Peer.connect(broker.port)
  await createTopic(peer, TOPICS[0]!, { "compression.type": "gzip" }, 7)
  expect(await described(peer, TOPICS[0]!)).toEqual({
    partitions: 7,
    "cleanup.policy": "compact",
    "compression.type": "gzip"
  })
})
