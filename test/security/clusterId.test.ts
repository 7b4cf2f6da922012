/** A configured cluster id: clients see it, and a node or data directory with a different id cannot join. */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { Effect, Fiber, Layer, Logger } from "effect"
import { afterAll, expect, it, vi } from "vitest"
import { layerClusterNode, makeLifecycle, startCluster } from "../../packages/server/src/Cluster.ts"
import { LogLevels, make as makeLevels } from "../../packages/server/src/config/LogLevels.ts"
import { NodeConfig } from "../../packages/server/src/config/NodeConfig.ts"
import { startStandalone } from "../../packages/server/src/Standalone.ts"
import { freePort } from "../support/BrokerProcess.ts"

const directory = mkdtempSync(join(tmpdir(), "chronik-cluster-id-"))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

const valuesOf = (
  name: string,
  nodeId: number,
  clusterId?: string,
  ports?: ReadonlyArray<number>
): NodeConfigValues => ({
  ...defaultNodeConfig,
  nodeId,
  clusterId,
  kafkaPort: 0,
  logLevel: "error",
  durability: "unsafe-no-fsync",
  dataDir: join(directory, `${name}-${nodeId}`),
  peers: ports?.map((port, i) => ({ node: i + 1, host: "127.0.0.1", port }))
})

/** Returns the cluster ids that clients see, and stops the nodes. */
async function idsOf(...starts: ReadonlyArray<Promise<RunningNode>>) {
  const nodes = await Promise.all(starts)
  const ask = ({ bootstrap }: RunningNode) =>
    Effect.flatMap(
      connect({ host: "127.0.0.1", port: Number(bootstrap.split(":")[1]), clientId: "t", timeoutMs: 10_000 }),
      (connection) => connection.request(MetadataApi, { topics: [] })
    )
  const responses = await Effect.runPromise(Effect.scoped(Effect.forEach(nodes, ask)))
  await Promise.all(nodes.map((node) => node.close()))
  return responses.map(({ clusterId }) => clusterId)
}

it("a single node keeps its id, and rejects another one", async () => {
  const start = (id?: string) => startStandalone(valuesOf("alone", 1, id))
  expect(await idsOf(start("shop"))).toEqual(["shop"])
  await expect(start("other")).rejects.toThrow("Set --cluster-id (CLUSTER_ID) to shop")
  expect(await idsOf(start())).toEqual(["shop"])
})

it("a new cluster adopts the id configured on one node, and its directories reject another id", async () => {
  const ports = [await freePort(), await freePort()]
  const start = (node: number, id?: string) => startCluster(valuesOf("pair", node, id, ports))
  expect(await idsOf(start(1), start(2, "shop"))).toEqual(["shop", "shop"])
  await expect(start(1, "other")).rejects.toThrow("Set --cluster-id (CLUSTER_ID) to shop")
  expect(await idsOf(start(1, "shop"), start(2))).toEqual(["shop", "shop"])
})

it("empty nodes with different ids reject each other", async () => {
  const ports = [await freePort(), await freePort()]
  const logged: Array<string> = []
  const fibers = ["shop", "other"].map((id, i) =>
    Layer.unwrap(Effect.map(NodeConfig, (config) => layerClusterNode(config, makeLifecycle()))).pipe(
      Layer.provide(NodeConfig.layer({ ...valuesOf("apart", i + 1, id, ports), durability: "ephemeral" })),
      Layer.provide(Logger.layer([Logger.make(({ message }) => void logged.push(String(message)))])),
      Layer.provide(Layer.succeed(LogLevels, makeLevels("info"))),
      Layer.launch,
      Effect.runFork
    )
  )
  await vi.waitFor(() => expect(logged.join()).toContain("must be the same on all nodes"), { timeout: 10_000 })
  await Effect.runPromise(Fiber.interruptAll(fibers))
})
