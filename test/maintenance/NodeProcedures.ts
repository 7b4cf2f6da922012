/** The manual's procedures that change the nodes or their settings. Each needs a cluster of its own. */

import { readFileSync, renameSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { expect } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { HELD_UPGRADE, NEXT_FORMAT } from "../support/NextRelease.ts"
import { freePort } from "../support/Ports.ts"
import { type Cluster, command, PATIENCE } from "./Cluster.ts"
import { type Procedure, restored, withRecords } from "./Procedures.ts"

export const restoreFromArchive: Procedure = {
  topic: "archived",
  configure: async ({ options, site }) => void options.add(() => ({ archive: join(site.folder, "archive") })),
  prepare: withRecords((cluster, topic) => {
    const archive = join(cluster.site.folder, "archive")
    let point: string | undefined
    return {
      run: async () => {
        point ??= new Date((await cluster.admin.syncArchive()).pointTimeMs!).toISOString()
        await command(`archive verify ${archive}`)
        await cluster.run(`restore ${archive} --topic ${topic}=${topic}-restored --at ${point}`)
      }
    }
  }),
  calm: restored("archived")
}

const pemOf = ({ site }: Cluster, name: string): string => join(site.folder, `${name}.pem`)

/** Replaces a file at once, with the contents of others. */
function install(cluster: Cluster, name: string, ...sources: ReadonlyArray<string>): void {
  writeFileSync(pemOf(cluster, "next"), sources.map((one) => readFileSync(pemOf(cluster, one), "utf8")).join(""))
  renameSync(pemOf(cluster, "next"), pemOf(cluster, name))
}

/** The ids that a node can have: a state and a procedure each add at most one node. */
const NODES = [1, 2, 3, 4, 5]

/** Both CAs have the same name, and no certificate has a key identifier that would tell them apart. */
async function useTls(cluster: Cluster): Promise<void> {
  for (const ca of ["old", "new"]) {
    const wanted = ["node", "client"].map((name) => ({
      file: `${name}.pem`,
      subject: `CN=${name}`,
      names: ["127.0.0.1"]
    }))
    for (const [file, text] of await signedCertificates(wanted, 30))
      writeFileSync(join(cluster.site.folder, `${ca}-${file}`), text)
  }
  install(cluster, "trusted", "old-ca")
  const ports = new Map<number, readonly [plain: number, secure: number]>()
  for (const node of NODES) {
    install(cluster, `node-${node}`, "old-node")
    ports.set(node, [await freePort(), await freePort()])
  }
  cluster.options.add((node) => ({
    listeners: [
      { name: "PLAIN", host: "127.0.0.1", port: ports.get(node)![0], protocol: "PLAINTEXT" },
      { name: "SECURE", host: "127.0.0.1", port: ports.get(node)![1], protocol: "SSL" }
    ],
    clusterSecret: new TextEncoder().encode("the secret of the cluster"),
    config: {
      "security.inter.broker.protocol": "SSL",
      "ssl.client.auth": "required",
      "ssl.keystore.location": pemOf(cluster, `node-${node}`),
      "ssl.truststore.location": pemOf(cluster, "trusted")
    }
  }))
}

/** Waits until a client with these certificates can use a node's TLS listener. A node rereads its files once per second. */
async function untilServed(cluster: Cluster, node: number, client: string, trusted: string): Promise<void> {
  const { port } = cluster.site.node(node).report.listeners.find(({ name }) => name === "SECURE")!
  const file = join(cluster.site.folder, "client.properties")
  const store = (kind: string, name: string): string =>
    `ssl.${kind}.type=PEM\nssl.${kind}.location=${pemOf(cluster, name)}`
  writeFileSync(file, ["security.protocol=SSL", store("keystore", client), store("truststore", trusted)].join("\n"))
  const flags = `-b 127.0.0.1:${port} --command-config ${file} --timeout 5`
  await expect.poll(() => command(`topic list ${flags}`), PATIENCE).toContain("renewed")
}

/** The trust store keeps both CAs, and node 3 its old certificate, so that the nodes' next connections need both. */
export const renewCertificate: Procedure = {
  topic: "renewed",
  configure: useTls,
  prepare: withRecords((cluster) => ({
    run: async () => {
      install(cluster, "trusted", "old-ca", "new-ca")
      for (const node of cluster.running) await untilServed(cluster, node, "new-client", "trusted")
      for (const node of cluster.running.filter((one) => one !== 3)) {
        install(cluster, `node-${node}`, "new-node")
        await untilServed(cluster, node, "new-client", "new-ca")
        await untilServed(cluster, node, "old-client", "trusted")
      }
    }
  })),
  calm: {}
}

export const replaceNode: Procedure = {
  topic: "replaced",
  prepare: withRecords((cluster) => {
    let successor: number | undefined
    return {
      run: async () => {
        successor ??= await cluster.addNode()
        // The command would also wait for the moves, which a state may stall.
        await cluster.admin.removeNode({ node: 2 })
      },
      finish: async () => {
        await cluster.untilLeft(2)
        await expect.poll(async () => (await cluster.admin.quorum()).voters, PATIENCE).toContain(successor)
      }
    }
  }),
  calm: {}
}

/** The nodes move to a release with one more format. `test/releases` upgrades the real release. */
export const upgrade: Procedure = {
  topic: "upgraded",
  prepare: withRecords((cluster) => ({
    run: async () => {
      cluster.options.add(() => HELD_UPGRADE)
      for (const node of cluster.running) await cluster.restart(node)
      await cluster.runAsAdmin("cluster finish-upgrade")
      await expect.poll(() => cluster.admin.cluster()).toMatchObject({ upgrade: { state: "none" } })
      return (await cluster.admin.cluster()).upgrade?.format
    }
  })),
  calm: { result: NEXT_FORMAT }
}
