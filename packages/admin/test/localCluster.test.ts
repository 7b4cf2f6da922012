/**
 * Clients without an address find a running `cluster dev`. The test cluster runs on free ports, and a link makes its file count as the
 * file for the default port, in a temporary folder of the test's own.
 */

import { once } from "node:events"
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { type AddressInfo, createServer } from "node:net"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from "vitest"
import { commandLine } from "../../../test/support/CommandLine.ts"
import { DevCluster, PATIENCE_MS } from "../../../test/support/cluster/DevCluster.ts"
import { connectAdmin } from "../src/promises.ts"
import { clusterFile, DEFAULT_KAFKA_PORT, localAdminAddress, localNodes } from "../src/transport/LocalCluster.ts"

const folder = mkdtempSync(join(tmpdir(), "chronik-local-"))

/** Switches to a new temporary folder, and returns the path of the file for the default port in it. */
function ownClusterFile(): string {
  vi.stubEnv("TMPDIR", mkdtempSync(join(folder, "tmp-")))
  mkdirSync(dirname(clusterFile(DEFAULT_KAFKA_PORT)), { mode: 0o700 })
  return clusterFile(DEFAULT_KAFKA_PORT)
}

afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe("with cluster dev running", { timeout: PATIENCE_MS }, () => {
  let cluster: DevCluster
  let file: string
  const adminOf = (node: number): string => `127.0.0.1:${cluster.port + 2_000 + node - 1}`

  beforeAll(async () => {
    cluster = await DevCluster.start()
    file = clusterFile(cluster.port)
    symlinkSync(file, ownClusterFile())
    for (const name of ["BOOTSTRAP_SERVER", "ADMIN", "ADMIN_KEY", "ADMIN_KEY_FILE"]) vi.stubEnv(`CHRONIK_${name}`, "")
  }, PATIENCE_MS)
  // Without the file, the tests would connect to whatever runs on the default ports.
  beforeEach(() => expect(localNodes()).toHaveLength(3))
  afterAll(() => cluster.dispose(), PATIENCE_MS)

  it("the banner has the console's URL", async () => {
    const url = /Web console: (\S+)/.exec(cluster.shown)?.[1]
    expect(url).toBe(`http://${adminOf(1)}/`)
    // The next test blocks the event loop while it loads commands, and would reuse this connection as the node closes it.
    expect((await fetch(url!, { headers: { connection: "close" } })).headers.get("content-type")).toContain("text/html")
  })

  it("trace, top and connectAdmin() need no address", async () => {
    expect((await commandLine("topic", "create", "orders")).code).toBe(0)
    expect(await commandLine("trace", "--last", "--api", "CreateTopics")).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("CreateTopics")
    })
    expect((await commandLine("top", "-n", "1", "--interval", "1ms")).stdout).toContain(adminOf(1))
    expect((await connectAdmin().status()).node).toBe(1)
    const nodesOfEvents = new Set<number>()
    for await (const { node } of connectAdmin().events({ last: 20, follow: false })) nodesOfEvents.add(node)
    expect(nodesOfEvents).toContain(1)
  })

  it("a token without an address is not sent", async () => {
    const fetches = vi.spyOn(globalThis, "fetch")
    await expect(connectAdmin({ key: "of-another-node" }).status()).rejects.toMatchObject({ _tag: "InvalidInput" })
    expect(fetches).not.toHaveBeenCalled()
    fetches.mockRestore()
    writeFileSync(join(folder, "token"), "of-another-node")
    expect(await commandLine("trace", "--admin-key-file", join(folder, "token"))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("the key was not sent")
    })
  })

  it("commands use another node after node 1 is killed", async () => {
    await cluster.order("kill", 1)
    await cluster.statusWhere(
      ({ nodes, controller }) => controller > 1 && nodes.some(({ node, alive }) => node === 1 && !alive)
    )
    expect((await commandLine("cluster", "status")).stdout).toMatch(/^1 +\S+ +down/m)
    expect((await commandLine("trace")).code).toBe(0)
    expect((await commandLine("top", "-n", "1", "--interval", "1ms")).stdout).toContain(adminOf(2))
    expect((await connectAdmin().status()).node).toBe(2)
  })

  it("commands say how to restart when all nodes are killed, and the file is removed on exit", async () => {
    for (const node of [2, 3]) await cluster.order("kill", node)
    expect((await commandLine("topic", "list", "--timeout", "1")).stderr).toContain("cluster dev restart")
    await cluster.dispose()
    expect(existsSync(file)).toBe(false)
  })
})

describe("the cluster's file", () => {
  const node = { kafka: "127.0.0.1:1", admin: "127.0.0.1:2", ready: true }
  const write = (pid: number): void => writeFileSync(ownClusterFile(), JSON.stringify({ pid, nodes: [node] }))

  it("is ignored if its process is gone, or if other users can write to its folder", () => {
    write(2 ** 31 - 1)
    expect(localNodes()).toBeUndefined()
    write(process.pid)
    expect(localNodes()).toEqual([node])
    chmodSync(dirname(clusterFile(DEFAULT_KAFKA_PORT)), 0o777)
    expect(localNodes()).toBeUndefined()
  })

  it("does not hide another broker on the default admin address", async () => {
    write(process.pid)
    const other = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1")
    await once(other, "listening")
    const address = `127.0.0.1:${(other.address() as AddressInfo).port}`
    expect(await localAdminAddress(address)).toBeUndefined()
    await once(other.close(), "close")
    expect(await localAdminAddress(address)).toBe(node.admin)
  })
})
