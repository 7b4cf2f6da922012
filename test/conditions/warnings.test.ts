import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context } from "effect"
import { expect, it } from "vitest"
import { Site } from "../support/Site.ts"

it("a warning leaves the node healthy, and is shown as a message", async () => {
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
})
