/** A summary is short, and claims nothing about what its user may not see. */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { Context } from "effect"
import { expect, it } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { commandLine } from "../support/CommandLine.ts"
import { freePort } from "../support/Ports.ts"
import { Site } from "../support/Site.ts"
import { startWithViewer } from "./ClusterCases.ts"

const linesOf = (text: string) => text.trimEnd().split("\n")

it("one node that is down fits a screen, and JSON keeps every topic", async () => {
  await using site = new Site()
  await site.startCluster()
  const topics = Array.from({ length: 60 }, (_, i) => `events.${i}`)
  await site.run("topic", "create", ...topics)
  await site.stop(3)
  const effects = async () =>
    JSON.parse((await commandLine("doctor", "--json", "-b", site.bootstrap)).stdout).filter(
      ({ code, causedBy }: Record<string, string>) => code === "under-replicated" && causedBy === "down"
    )
  await expect.poll(effects).toHaveLength(topics.length)

  const report = await site.run("doctor")
  expect(report).toMatch(/Node 3, down: .*\n.*As a result: Topic events.* on node 3\. 59 more cases/)
  expect(report.match(/Start the node/g)).toHaveLength(1)
  expect(linesOf(report).length).toBeLessThan(24)
  expect(linesOf((await commandLine("cluster", "status", "-b", site.bootstrap)).stdout).length).toBeLessThan(24)
})

it.each([[["describe"]], [["describe", "describe-configs"]]] as const)(
  "the counts are unknown to a user who may only %j on the cluster",
  async (operations) => {
    await using site = new Site()
    // The reports cover the hidden topics too.
    const readsReports = operations.length > 1
    const { admin, allow } = await startWithViewer(site, operations)
    expect(await site.run("cluster", "status")).toContain(
      "Topics that you may see: 0, partitions: 0; 0 without a leader, an unknown number under-replicated, an unknown number rejecting writes"
    )
    expect(JSON.parse(await site.run("cluster", "status", "--json")).healthy).toBe(readsReports || null)
    expect((await admin.cluster()).healthy).toBe(readsReports || undefined)

    await allow("describe-configs")
    await allow("describe", "topic")
    expect(await site.run("cluster", "status")).toContain("Topics: 1, partitions: 1; 0 without a leader, 0 under-")
    expect(await admin.cluster()).toMatchObject({ healthy: true })
  }
)

it("doctor finds a trusted certificate that expires, as the alert does", async () => {
  await using site = new Site()
  const fileOf = async (name: string, days: number) => {
    const made = await signedCertificates([{ file: name, subject: `CN=${name}`, names: ["127.0.0.1"] }], days)
    writeFileSync(join(site.folder, name), made.get(name)!)
    return join(site.folder, name)
  }
  await site.start({
    admin: "off",
    listeners: [
      { name: "PLAINTEXT", host: "127.0.0.1", port: await freePort(), protocol: "PLAINTEXT" },
      { name: "SECURE", host: "127.0.0.1", port: await freePort(), protocol: "SSL" }
    ],
    config: {
      "ssl.keystore.location": await fileOf("node", 365),
      "ssl.truststore.location": await fileOf("client", 10 / (24 * 60)),
      "ssl.client.auth": "required"
    }
  })
  expect(await site.run("doctor")).toMatch(/The trusted certificate CN=client on SECURE expires at /)
})

it("cluster status says so if a node rejects new producers", async () => {
  await using site = new Site()
  const { services } = await site.start()
  const budget = Context.get(services, PartitionStores).context.producerBudget
  budget.used = budget.max - 1
  expect(await site.run("cluster", "status")).toContain("0 under-replicated, 0 rejecting writes")
  budget.used = budget.max
  expect(await site.run("cluster", "status")).toContain("0 under-replicated, new producers are rejected on node 1\n")
})
