/** The guide's change of the CA on three running nodes, with a new CA that has the old name. */
import { X509Certificate } from "node:crypto"
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { connect } from "node:tls"
import { expect, it } from "vitest"
import { freePort } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { Site } from "../support/Site.ts"
import { authority, type Issued, leaf, pemOf } from "./Issuer.ts"

const NODES = [0, 1, 2]
const PATIENCE = { timeout: 60_000 }
const API_VERSIONS = Buffer.from("0000000a0012000000000001ffff", "hex")

/** A node tells a client no reason for rejecting its certificate. `trustStore.test.ts` asserts the logged one. */
const responds = (port: number, own: Issued) =>
  new Promise<boolean>((resolve) => {
    const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false, ...own })
    socket.on("error", () => resolve(false)).on("close", () => resolve(false))
    socket.on("data", () => resolve(true)).on("data", () => socket.destroy())
    socket.write(API_VERSIONS)
  })

it("changes the CA one node at a time, and serves both generations of clients meanwhile", {
  tags: ["openssl"]
}, async () => {
  await using site = new Site()
  const root = site.folder
  const save = (name: string, text: string): string => {
    writeFileSync(join(root, name), text)
    return join(root, name)
  }
  const [old, renewed] = [authority("shop"), authority("shop")]
  const both = save("both.pem", pemOf(old, renewed))
  const certify = (name: string, by: Issued): Issued => {
    const own = leaf(name, { by })
    save(`${name}.pem`, own.cert + own.key)
    return own
  }
  const peers: Array<{ node: number; host: string; port: number; kafkaPort: number }> = []
  for (const node of NODES) {
    peers.push({ node, host: "127.0.0.1", port: await freePort(), kafkaPort: await freePort() })
    certify(`node${node}`, old)
    save(`trust${node}.pem`, old.cert)
  }
  const start = (node: number) =>
    site.start({
      nodeId: node,
      kafkaPort: peers[node]!.kafkaPort,
      admin: "off",
      peers,
      clusterSecret: new TextEncoder().encode("the secret of three nodes"),
      config: {
        listeners: `SSL://127.0.0.1:${peers[node]!.kafkaPort}`,
        "security.inter.broker.protocol": "SSL",
        "ssl.client.auth": "required",
        "ssl.keystore.location": join(root, `node${node}.pem`),
        "ssl.truststore.location": join(root, `trust${node}.pem`)
      }
    })
  await Promise.all(NODES.map(start))

  const clientOf = (name: string, by: Issued) => {
    const own = certify(name, by)
    const config = save(
      `${name}.properties`,
      `security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=${both}\n` +
        `ssl.keystore.type=PEM\nssl.keystore.location=${join(root, `${name}.pem`)}\n`
    )
    const run = (line: string, node = 0) =>
      commandLine(...line.split(" "), "-b", site.node(node).bootstrap, "--command-config", config)
    return { own, run, status: async (node: number) => (await run("cluster status", node)).code }
  }
  const [before, after] = [clientOf("before", old), clientOf("after", renewed)]
  const shownBy = async (port: number) => {
    const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false, ...before.own })
    await once(socket, "secureConnect")
    return socket
      .end()
      .on("error", () => {})
      .getPeerCertificate().serialNumber
  }
  await expect.poll(() => before.status(0), PATIENCE).toBe(0)
  expect(await before.run("topic create orders --partitions 3 --replication-factor 3")).toMatchObject({ code: 0 })

  for (const node of NODES) save(`trust${node}.pem`, node === 1 ? pemOf(renewed, old) : pemOf(old, renewed))
  for (const node of NODES)
    for (const client of [after, before]) await expect.poll(() => client.status(node), PATIENCE).toBe(0)
  for (const node of NODES) {
    const { serialNumber } = new X509Certificate(certify(`node${node}`, renewed).cert)
    for (const port of [peers[node]!.port, peers[node]!.kafkaPort])
      await expect.poll(() => shownBy(port), PATIENCE).toBe(serialNumber)
    // The restart makes the next node connect to nodes of both generations, and them to it.
    const next = (node + 1) % NODES.length
    await site.shutDown(next)
    await start(next)
    for (const client of [after, before]) await expect.poll(() => client.status(next), PATIENCE).toBe(0)
  }
  for (const node of NODES) {
    save(`trust${node}.pem`, renewed.cert)
    await expect.poll(() => responds(peers[node]!.kafkaPort, before.own), PATIENCE).toBe(false)
    expect(await responds(peers[node]!.kafkaPort, after.own)).toBe(true)
    await expect.poll(() => after.status(node), PATIENCE).toBe(0)
  }
})
