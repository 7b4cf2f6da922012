/** Three nodes switch to TLS between nodes, one at a time, while a producer writes. */
import { writeFileSync } from "node:fs"
import { connect } from "node:net"
import { join } from "node:path"
import { ALLOW_PLAINTEXT } from "@chronik-effect/core/config/PeerTls.ts"
import { encodeHandshake } from "@chronik-effect/core/peer/Handshake.ts"
import { connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { defaultNodeConfig, makeNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { layerPeerSecurity } from "@chronik-effect/server/network/PeerSecurity.ts"
import { HandshakeInitiator } from "@chronik-effect/server/peer/PeerAuthentication.ts"
import { FrameType, frame } from "@chronik-effect/server/peer/PeerFrames.ts"
import { Effect, Result } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, it, vi } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { freePort } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { Site } from "../support/Site.ts"

const site = new Site()
const root = site.folder
const secret = new TextEncoder().encode("the secret of three nodes")
const peers: Array<{ node: number; host: string; port: number; kafkaPort: number }> = []
const PATIENCE = { timeout: 60_000 }

const tls = (ca: string, allowsPlaintext: boolean) => ({
  "ssl.keystore.location": join(root, `${ca}-node.pem`),
  "ssl.truststore.location": join(root, `${ca}-ca.pem`),
  "security.inter.broker.protocol": "SSL",
  ...(allowsPlaintext && { [ALLOW_PLAINTEXT]: "true" })
})

const start = (nodeId: number, config: Record<string, string> = {}) =>
  site.start({ nodeId, kafkaPort: peers[nodeId]!.kafkaPort, admin: "off", peers, clusterSecret: secret, config })

/** Returns the layer with which node 1 connects to its peers. */
const securityWith = (config: Record<string, string>) => {
  const values = { ...defaultNodeConfig, peers, clusterSecret: secret, broker: new Map(Object.entries(config)) }
  return layerPeerSecurity(Result.getOrThrow(makeNodeConfig(values)))
}

const run = (line: string) => commandLine(...line.split(" "), "-b", site.node(0).bootstrap)
const healthy = () => vi.waitUntil(async () => (await run("cluster status")).code === 0, PATIENCE)
const output = (line: string) => run(line).then(({ stdout, stderr }) => stdout + stderr)

/** Returns whether a node responds with a frame to a peer's greeting in plaintext. */
const acceptsPlaintext = (node: number) =>
  new Promise<boolean>((resolve) => {
    const identity = () => ({ node: 9, directoryId: "A".repeat(22), clusterId: null, holdsMetadata: false })
    const hello = new HandshakeInitiator({ secret, identity }, node).hello("requests")
    const socket = connect(peers[node]!)
    socket.on("error", () => resolve(false)).on("close", () => resolve(false))
    socket.on("data", (bytes) => resolve(bytes[0] === 0)).on("data", () => socket.destroy())
    socket.write(Buffer.concat(frame(FrameType.Handshake, [encodeHandshake(hello)])))
  })

beforeAll(async () => {
  for (const ca of ["ours", "other"]) {
    const made = await signedCertificates([{ file: "node.pem", subject: "CN=node", names: ["127.0.0.1"] }], 30)
    for (const [file, text] of made) writeFileSync(join(root, `${ca}-${file}`), text)
  }
  for (const node of [0, 1, 2])
    peers.push({ node, host: "127.0.0.1", port: await freePort(), kafkaPort: await freePort() })
  await Promise.all(peers.map(({ node }) => start(node)))
  await healthy()
  await run("topic create orders --partitions 3 --replication-factor 3")
})
afterAll(() => site[Symbol.asyncDispose]())

async function startWriter() {
  const retry = { retries: 500, initialRetryTime: 20, maxRetryTime: 100 }
  const producer = new Kafka({
    brokers: site.nodes.map(({ bootstrap }) => bootstrap),
    retry,
    logLevel: logLevel.NOTHING
  }).producer()
  await producer.connect()
  const acknowledged: Array<string> = []
  let isStopped = false
  const writing = (async () => {
    for (let i = 0; !isStopped; i++) {
      const sent = await producer.send({ topic: "orders", messages: [{ partition: i % 3, value: `${i}` }] })
      if (sent.length > 0) acknowledged.push(`${i}`)
    }
  })()
  return {
    progress: () => {
      const wanted = acknowledged.length + 30
      return Promise.race([writing, vi.waitUntil(() => acknowledged.length >= wanted, PATIENCE)])
    },
    acknowledged,
    [Symbol.asyncDispose]: () => {
      isStopped = true
      return writing.finally(() => producer.disconnect())
    }
  }
}

it("switches to TLS in two rolling restarts under writes, and warns until no node accepts plaintext", async () => {
  await using writer = await startWriter()
  for (const allowsPlaintext of [true, false]) {
    for (const { node } of peers) {
      await site.shutDown(node)
      await writer.progress()
      await start(node, tls("ours", allowsPlaintext))
      await healthy()
      await writer.progress()
      expect(await acceptsPlaintext(node)).toBe(allowsPlaintext)
      const named = [0, 1, 2].filter((one) => (allowsPlaintext ? one <= node : one > node))
      const warned = /On nodes? ([\d, ]+): The peer port still accepts/.exec(await output("cluster status"))
      expect(warned?.[1]?.split(", ").map(Number).sort() ?? []).toEqual(named)
    }
    expect((await output("doctor")).includes(ALLOW_PLAINTEXT)).toBe(allowsPlaintext)
  }
  const acknowledged = [...writer.acknowledged]
  const stored = new Set((await run("consume orders")).stdout.split("\n"))
  expect(acknowledged.filter((value) => !stored.has(value))).toEqual([])
}, 300_000)

it("does not fall back to plaintext if a node's certificate is not trusted", async () => {
  const layer = securityWith(tls("other", true))
  const connecting = connectSocket({ ...peers[0]!, timeoutMs: PATIENCE.timeout }, { data: () => {}, closed: () => {} })
  await expect(Effect.runPromise(Effect.provide(connecting, layer))).rejects.toThrow("not signed by a trusted CA")
})

it("connects to a node without TLS only while plaintext is allowed", async () => {
  const peer = { node: 0, host: "127.0.0.1", port: await freePort() }
  await using plain = new Site()
  await plain.start({ nodeId: 0, admin: "off", peers: [peer], clusterSecret: secret })
  const connectWith = (allowsPlaintext: boolean) => {
    const layer = securityWith(tls("ours", allowsPlaintext))
    const connecting = connectSocket({ ...peer, timeoutMs: PATIENCE.timeout }, { data: () => {}, closed: () => {} })
    return Effect.runPromise(Effect.provide(Effect.asVoid(connecting), layer))
  }
  await connectWith(true)
  await expect(connectWith(false)).rejects.toMatchObject({ code: "ECONNRESET" })
})
