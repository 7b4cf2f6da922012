/**
 * A new cluster whose third node goes down before first use. Topics with a replica on each node, including the offsets
 * topic, can still be created, and the node gets its replicas when it recovers.
 */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { DevCluster, PATIENCE_MS } from "../support/cluster/DevCluster.ts"

let cluster: DevCluster
beforeAll(async () => {
  cluster = await DevCluster.start({ config: { "broker.rack": "rack-{node}" } })
}, PATIENCE_MS)
afterAll(() => cluster.dispose(), PATIENCE_MS)

const run = (...args: ReadonlyArray<string>) => commandLine(...args, "-b", cluster.bootstrap)
const status = async () => JSON.parse((await run("cluster", "status", "--json")).stdout)
const POLL = { timeout: PATIENCE_MS / 2, interval: 100 }

describe("a new cluster with a node that is down", { timeout: PATIENCE_MS }, () => {
  it("creates topics with three replicas and starts its first consumer group", async () => {
    expect((await cluster.order("kill", 3)).code).toBe(0)
    await expect.poll(status, POLL).toMatchObject({ nodes: [{}, {}, { node: 3, alive: false }] })
    const records = Array.from({ length: 200 }, (_, i) => `record ${i}`).join("\n")
    writeFileSync(join(cluster.directory, "records.txt"), records)
    expect(await run("topic", "create", "orders", "--replication-factor", "3")).toMatchObject({ code: 0 })
    expect(await run("produce", "orders", "--file", join(cluster.directory, "records.txt"))).toMatchObject({
      code: 0
    })
    const read = await run("consume", "orders", "--group", "first", "--count", "200")
    expect(read.stdout.trim()).toBe(records)
    expect((await cluster.order("restart", 3)).code).toBe(0)
    const nodes = [1, 2, 3].map((node) => ({ rack: `rack-${node}` }))
    await expect.poll(status, POLL).toMatchObject({ healthy: true, nodes })
  })
})
