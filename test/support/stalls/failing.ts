/** Tests that stall in each possible way. `Stalls.test.ts` runs them, and reads their output. */
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../BrokerProcess.ts"
import { DevCluster } from "../cluster/DevCluster.ts"
import { eventually, withinMs } from "../Until.ts"

const never = (): Promise<never> => new Promise(() => {})

describe("secured processes", () => {
  const folder = temporaryDirectory()
  const nodes: Array<BrokerProcess> = []
  beforeAll(async () => {
    const keyFile = join(folder, "admin.key")
    writeFileSync(keyFile, "the-admin-key-of-this-test\n")
    const generatesKey = ["--admin-port", "0", "--set", "authorizer.class.name=standard"]
    const hasKey = ["--admin-port", String(await freePort()), "--admin-key-file", keyFile]
    nodes.push(await BrokerProcess.make({ args: generatesKey }))
    nodes.push(await BrokerProcess.make({ args: hasKey }))
    await Promise.all(nodes.map((node) => node.start()))
    // A node responds before it prints its banner.
    await eventually("the admin address", () => typeof nodes[0]!.locate() !== "string")
  })
  afterEach(() => Promise.all(nodes.map((node) => node.end())))
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.dispose()))
    rmSync(folder, { recursive: true })
  })
  it("hangs", never, 1)
})

it("polls", async () => {
  await using cluster = await startCluster({ users: { alice: "secret" } })
  await cluster.kill(3, { wait: false })
  await expect.poll(() => 1, { timeout: 1 }).toBe(2)
})

it("waits", async () => {
  await using _ = await startCluster({ nodes: 1 })
  await withinMs(never(), 1, "a step")
})

it("passes", async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await expect.poll(() => cluster.controller()).toBe(1)
})

describe("cluster dev", () => {
  let cluster: DevCluster
  beforeAll(async () => {
    cluster = await DevCluster.start({ nodes: 1 })
  })
  describe("a hook", () => {
    beforeAll(never, 1)
    afterAll(() => cluster.dispose())
    it("never runs", never)
  })
})
