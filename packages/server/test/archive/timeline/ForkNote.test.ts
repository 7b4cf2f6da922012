import { Catalog } from "@chronik-effect/core/archive/Catalog.ts"
import { clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { expect, it } from "vitest"
import type { Parent } from "../../../src/archive/timeline/ForkBase.ts"
import { leftBehind } from "../../../src/archive/timeline/ForkNote.ts"

const EXTENT = {
  baseOffset: 0,
  endOffset: 3,
  epoch: 0,
  maxTimestamp: 0,
  pack: "",
  packBytes: 1,
  position: 0,
  bytes: 1,
  crc32c: 0
}

it("names the records of every user's topic that stay behind, even if its name starts with __", () => {
  const names = ["orders", "__consumer_offsets", "__audit"]
  const image = emptyImage("cluster")
  const topics = names.map((name) => ({
    name,
    topicId: name,
    internal: isInternalTopic(name),
    partitions: 1,
    replicationFactor: 1,
    configs: {}
  }))
  const catalog = new Catalog()
  catalog.apply({
    name: "",
    state: { ...clusterStateOf(image, defaultBrokerConfig("cluster")), topics },
    packsFrom: 0,
    logs: names.map((topicId) => ({ topicId, partition: 0, startOffset: 0, extents: [EXTENT] }))
  })
  const versions = [{ catalog } as Parent["versions"][number]]
  expect(leftBehind({ id: "parent", own: undefined, hasExpired: false, versions }, image, undefined)).toEqual([
    "orders-0 (offsets 0 to 2)",
    "__audit-0 (offsets 0 to 2)"
  ])
})
