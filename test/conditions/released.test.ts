/** A condition that an earlier release did not count changes no exit code, probe or metric of that release. */
import { HEALTH_KEY } from "@chronik-effect/core/node/HealthReport.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context, Effect } from "effect"
import { expect, it } from "vitest"
import { Site } from "../support/Site.ts"

it("a warning leaves the node healthy, and reaches older clients as a message", async () => {
  await using site = new Site()
  const node = await site.start()
  Context.getUnsafe(node.services, NodeHealth).raise({ _tag: "only-own-peer" })
  const message = expect.stringContaining("--peer names no other node")
  const get = async (path: string) => fetch(`http://127.0.0.1:${node.report.admin!.port}${path}`)

  expect(await site.run("doctor")).toEqual(message)
  expect(await site.run("cluster", "status")).toEqual(message)
  expect(await node.admin.cluster()).toMatchObject({ healthy: true, problems: [], warnings: [message] })
  expect(await (await get("/ready")).json()).toEqual({ status: "ready" })
  const metrics = await (await get("/metrics")).text()
  expect(new Set(metrics.match(/(?<=^chronik_node_problems\S+ ).*/gm))).toEqual(new Set(["0"]))

  const resources = [{ resourceType: 4, resourceName: "1", configurationKeys: [HEALTH_KEY] }]
  const { results } = await node.withClient((client) =>
    Effect.orDie(client.atAny((connection) => connection.request(DescribeConfigsApi, { resources })))
  )
  const items = results[0]!.configs.map(({ value }) => JSON.parse(value!))
  expect(items).toContainEqual(expect.objectContaining({ item: "warning", message }))
})
