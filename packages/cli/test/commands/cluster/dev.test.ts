/**
 * `cluster dev` as a user runs it: three real processes in one terminal, and commands from another.
 */
import { once } from "node:events"
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { DevCluster, PATIENCE_MS } from "../../../../../test/support/cluster/DevCluster.ts"
import { isFree } from "../../../../../test/support/Ports.ts"
import { untilSuccess } from "../../../../../test/support/Until.ts"

let cluster: DevCluster
beforeAll(async () => {
  cluster = await DevCluster.start({ flags: ["--archive", "kept", "--set", "archive.lag.max.ms=1000"] })
}, PATIENCE_MS)
afterAll(() => cluster.dispose(), PATIENCE_MS)

describe("cluster dev", { timeout: PATIENCE_MS }, () => {
  it("runs three nodes that know each other", async () => {
    const status = await cluster.statusWhere(({ healthy }) => healthy)
    expect(status.nodes.map(({ node }) => node)).toEqual([1, 2, 3])
  })

  it("shows the nodes' warnings about the archive", async () => {
    const archive = join(cluster.directory, "kept")
    // A file cannot hold an archive. A node may create the directory again between these two steps.
    await untilSuccess(async () => {
      rmSync(archive, { recursive: true, force: true })
      writeFileSync(archive, "")
    })
    expect(await cluster.run("topic", "create", "orders", "-b", `127.0.0.1:${cluster.port}`)).toMatchObject({ code: 0 })
    await expect.poll(() => cluster.shown).toMatch(/warning: The archive is falling behind/)
  })

  it("says where a relative archive is", () => {
    expect(cluster.shown).toMatch(/--archive is relative to the cluster's directory, so it means \/\S+\/kept\./)
  })

  it("makes the checks of an order in a dry run, and leaves the node alone", async () => {
    const dry = (action: string) =>
      cluster.run("cluster", "dev", action, "2", "--data-dir", cluster.directory, "--dry-run")
    for (const action of ["kill", "pause", "cut", "restart"])
      expect((await dry(action)).stdout).toMatch(/^Node 2 will be .*\nDry run: nothing has changed/)
    expect((await dry("resume")).stderr).toContain("Node 2 is not paused.")
    expect((await dry("mend")).stderr).toContain("Node 2 is not cut off.")
    expect(cluster.shown).not.toMatch(/killed|paused|cut off from|ready again/)
  })

  it("kills a node, which the others notice, and starts it again", async () => {
    expect(await cluster.order("kill", 2)).toMatchObject({ code: 0, stdout: "Node 2 is killed.\n" })
    const without = await cluster.statusWhere(({ nodes }) => nodes.some(({ node, alive }) => node === 2 && !alive))
    expect(without.healthy).toBe(false)
    expect((await cluster.order("pause", 2)).stderr).toContain("Node 2 is stopped.")
    expect((await cluster.order("restart", 2)).stdout).toContain("Node 2 is ready again")
    await cluster.statusWhere(({ healthy }) => healthy)
  })

  it("pauses a node and lets it continue", async () => {
    expect((await cluster.order("pause", 3)).code).toBe(0)
    expect((await cluster.order("resume", 3)).code).toBe(0)
    expect((await cluster.order("resume", 3)).stderr).toContain("Node 3 is not paused.")
    expect((await cluster.order("kill", 7)).stderr).toContain("There is no node 7")
    await cluster.statusWhere(({ healthy }) => healthy)
  })

  it("shows the error of a node that does not start", async () => {
    const port = String(cluster.port)
    const second = await cluster.run(
      "cluster",
      "dev",
      "--kafka-port",
      port,
      "--data-dir",
      `${cluster.directory}/second`
    )
    expect(second).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/Node \d did not start: Port \d+ .* is in use/)
    })
  })

  it("allows one cluster per directory, and stops all nodes on a signal", async () => {
    const port = String(cluster.port)
    const second = await cluster.run("cluster", "dev", "--kafka-port", port, "--data-dir", cluster.directory)
    expect(second).toMatchObject({ code: 1, stderr: expect.stringContaining("is already running in") })
    cluster.terminal.kill("SIGINT")
    const [code] = await once(cluster.terminal, "close")
    expect(code).toBe(0)
    expect(await isFree(cluster.port + 1)).toBe(true)
    expect((await cluster.order("kill", 1)).stderr).toContain("No cluster is running in")
  })
})
