/** Every way to ask about a cluster's health gives the same result, on real processes. */
import { afterAll, beforeAll, expect, it } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { DevCluster, PATIENCE_MS } from "../support/cluster/DevCluster.ts"

const ADMIN_DISTANCE = 2_000

let cluster: DevCluster
beforeAll(async () => {
  cluster = await DevCluster.start()
}, PATIENCE_MS)
afterAll(() => cluster.dispose(), PATIENCE_MS)

const admin = (node: number, path: string) =>
  fetch(`http://127.0.0.1:${cluster.port + ADMIN_DISTANCE + node - 1}${path}`)
const text = async (node: number, path: string) => (await admin(node, path)).text()
const run = (...args: ReadonlyArray<string>) => commandLine(...args, "-b", cluster.bootstrap)
const status = async () => JSON.parse((await run("cluster", "status", "--json")).stdout)
const POLL = { timeout: PATIENCE_MS / 2, interval: 200 }

it(
  "reports an isolated node, and the topic that rejects writes, in every health check",
  async () => {
    const created = await run("topic", "create", "strict", "--replication-factor", "3")
    expect(created.stderr).toBe("")
    await run("config", "alter", "topic", "strict", "--set", "min.insync.replicas=3")
    await expect.poll(status, POLL).toMatchObject({ healthy: true })
    await cluster.order("cut", 3)

    await expect
      .poll(async () => {
        const response = await admin(3, "/ready")
        return [response.status, await response.json()]
      })
      .toEqual([503, { status: "unavailable", node: 3, problems: ["no-controller"] }])
    const fromCutOff = (...args: Array<string>) => commandLine(...args, "-b", `127.0.0.1:${cluster.port + 2}`)
    await expect
      .poll(async () => {
        const { code, stdout } = await fromCutOff("cluster", "status")
        return `${code} ${stdout}`
      }, POLL)
      .toMatch(/^1 .*\bup, controller.*fenced, no-controller.*Node 3, no-controller: .*strict-0 {2}rejects writes/s)
    const doctor = await fromCutOff("doctor")
    expect(doctor.code).toBe(1)
    expect(doctor.stdout).toMatch(/Node 3, no-controller: .*Topic strict has 1 partition rejecting writes/s)
    expect(await text(3, "/metrics")).toContain('chronik_node_problems{node="3",kind="no-controller"} 1')
    await expect
      .poll(async () => (await text(1, "/metrics")) + (await text(2, "/metrics")))
      .toContain("chronik_partitions_rejecting_writes 1")
    await expect
      .poll(async () => (await admin(1, "/api/Cluster")).json())
      .toMatchObject({
        healthy: false,
        problems: [{ node: 3, kind: "no-controller" }],
        trouble: [{ topic: "strict", rejectsWrites: true, behind: [3] }]
      })

    await cluster.order("mend", 3)
    await expect.poll(status, POLL).toMatchObject({ healthy: true })
    await expect.poll(() => text(3, "/ready")).toContain('{"status":"ready"}')
    expect(await text(3, "/api/Events?last=100&follow=false")).toMatch(/"problem".*"problem-cleared"/s)
  },
  PATIENCE_MS
)
