import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi, type ListOffsetsRequest } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { startFakeBroker } from "../../../../client/test/FakeBroker.ts"

const OFFERED = [MetadataApi, ListOffsetsApi, DescribeConfigsApi, FetchApi].map((api) => ({
  api,
  minVersion: 0,
  maxVersion: 4
}))

it.each([
  ["delete", 1],
  ["compact", 0]
])("ends at a partition with the policy %s that returns no records, with exit code %d", async (policy, code) => {
  await using broker = await startFakeBroker(OFFERED, ({ apiKey, value, socket, reply }) => {
    if (apiKey === FetchApi.key) return reply({ responses: [{ topic: "t", partitions: [{ lastStableOffset: 5 }] }] })
    if (apiKey === DescribeConfigsApi.key)
      return reply({ results: [{ configs: [{ name: "cleanup.policy", value: policy }] }] })
    if (apiKey === ListOffsetsApi.key) {
      const isLatest = (value as ListOffsetsRequest).topics[0]!.partitions[0]!.timestamp === -1
      return reply({ topics: [{ name: "t", partitions: [{ offset: isLatest ? 5 : 0 }] }] })
    }
    const brokers = [{ nodeId: 1, host: "127.0.0.1", port: socket.localPort }]
    reply({ brokers, controllerId: 1, topics: [{ name: "t", partitions: [{ leaderId: 1 }] }] })
  })
  expect(await commandLine("consume", "t", "-b", `127.0.0.1:${broker.port}`, "--timeout", "2s")).toMatchObject({
    code,
    stderr: code === 0 ? "" : expect.stringContaining("t-0 returns no committed records at offset 0")
  })
})
