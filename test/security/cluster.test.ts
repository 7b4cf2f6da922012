/** Three nodes with TLS between nodes and SASL_SSL for clients, and the admin port, which queries all nodes. */
import { readFileSync, writeFileSync } from "node:fs"
import { get } from "node:http"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { connect as connectTls } from "node:tls"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, it, vi } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { type NodeOptions, Site } from "../support/Site.ts"

const site = new Site()
const directory = site.folder
let ca: string
let nodes: ReadonlyArray<RunningNode>

const certificates = async (days: number, prefix: string) => {
  const wanted = [{ file: "node.pem", subject: "CN=node", names: ["127.0.0.1"] }]
  const made = await signedCertificates(wanted, days)
  for (const [file, text] of made) writeFileSync(join(directory, `${prefix}${file}`), text)
  return made.get("ca.pem")!
}

const OPTIONS: NodeOptions = {
  durability: "ephemeral",
  logLevel: "error",
  clusterSecret: new TextEncoder().encode("in common"),
  listeners: [{ name: "CLIENTS", host: "127.0.0.1", port: 0, protocol: "SASL_SSL" }],
  config: {
    "ssl.keystore.location": join(directory, "node.pem"),
    "ssl.truststore.location": join(directory, "ca.pem"),
    "security.inter.broker.protocol": "SSL",
    "sasl.jaas.config": 'user_alice="secret" user_bob="secret"',
    "authorizer.class.name": "standard",
    "super.users": "User:alice"
  }
}

beforeAll(async () => {
  ca = await certificates(30, "")
  await site.startCluster(3, () => OPTIONS)
  nodes = site.nodes
})
afterAll(() => site[Symbol.asyncDispose]())

it("uses mutual TLS between nodes", async () => {
  const ask = (shown: object) =>
    new Promise<string>((resolve) => {
      const socket = connectTls({ host: "127.0.0.1", port: site.peers![0]!.port, ca, ...shown })
      socket.on("error", (error) => resolve(error.message))
      socket.on("end", () => resolve("ended"))
      // Anything but a peer handshake closes the connection. A client without a certificate fails earlier.
      socket.on("secureConnect", () => socket.write("GET / HTTP/1.1\r\n\r\n"))
    })
  const node = readFileSync(join(directory, "node.pem"), "utf8")
  expect(await ask({})).toMatch(/certificate required/)
  expect(await ask({ cert: node, key: node })).toBe("ended")
})

it("reports the voters' progress on every node, although only the leader knows it", async () => {
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }]
  for (const { bootstrap } of nodes) {
    const [host, port] = bootstrap.split(":") as [string, string]
    const asked = Effect.gen(function* () {
      const login = { user: "alice", password: "secret", mechanism: "SCRAM-SHA-256" } as const
      const connection = yield* connect({
        host,
        port: Number(port),
        clientId: "t",
        timeoutMs: 10_000,
        tls: { authorities: ca },
        login
      })
      return yield* connection.requestIn(DescribeQuorumApi, 1, { topics })
    })
    const { currentVoters } = (await Effect.runPromise(Effect.scoped(asked))).topics[0]!.partitions[0]!
    expect(currentVoters.map(({ logEndOffset }) => logEndOffset > 0)).toEqual([true, true, true])
  }
})

/** Reads the records through each node's admin port, which queries the other nodes over new connections. */
const expectRecordsEverywhere = async () => {
  for (const { report } of nodes) {
    const operators = connectAdmin({ address: `127.0.0.1:${report.admin!.port}` })
    const values: Array<string | null> = []
    for await (const { value } of operators.records({ topic: "t", limit: 3 })) values.push(value)
    expect(values.sort()).toEqual(["v0", "v1", "v2"])
  }
}

it("accepts records from authenticated clients, and serves them on the admin port of a node without a replica", async () => {
  const kafka = new Kafka({
    brokers: [nodes[0]!.bootstrap],
    ssl: { ca },
    sasl: { mechanism: "scram-sha-256", username: "alice", password: "secret" },
    logLevel: logLevel.NOTHING
  })
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: "t", numPartitions: 3, replicationFactor: 1 }] })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: "t", messages: [0, 1, 2].map((partition) => ({ partition, value: `v${partition}` })) })
  await Promise.all([admin.disconnect(), producer.disconnect()])
  await expectRecordsEverywhere()
})

it("applies a user's ACLs to the requests that the admin port sends to other nodes", async () => {
  const as = (user: string, { report }: RunningNode) =>
    connectAdmin({ address: `127.0.0.1:${report.admin!.port}`, user, password: "secret" })
  const alice = as("alice", nodes[0]!)
  // By default, macOS has only one loopback address.
  const host = process.platform === "darwin" ? "127.0.0.1" : "127.0.0.2"
  const recordsAt = ({ report }: RunningNode) =>
    new Promise<string>((resolve, reject) => {
      const url = `http://127.0.0.1:${report.admin!.port}/api/Records?topic=t`
      get(url, { auth: "bob:secret", agent: false, localAddress: host }, (body) => resolve(text(body))).on(
        "error",
        reject
      )
    })
  await alice.createAcls({
    acls: [{ principal: "User:bob", host, operation: "read", resourceType: "topic", resourceName: "t" }]
  })
  expect((await alice.cluster()).unchecked).toBeUndefined()
  for (const node of nodes) {
    const bob = as("bob", node)
    // Each node decides whether the user may read its health report.
    await expect.poll(() => bob.cluster()).toMatchObject({ unchecked: [1, 2, 3] })
    await expect.poll(async () => (await recordsAt(node)).match(/"v\d"/g)).toHaveLength(3)
  }
})

it("exports the expiry of the certificates on every port", async () => {
  const admin = connectAdmin({ address: `127.0.0.1:${nodes[0]!.report.admin!.port}` })
  const { samples } = (await admin.metrics({ search: "certificate" })).metrics[0]!
  const served = samples.filter(({ labels }) => labels.use === "served").map(({ labels }) => labels.listener)
  expect(new Set(served)).toEqual(new Set(["CLIENTS", "admin", "peer"]))
})

/** Resolves when the node presents a certificate signed by the current CA. */
const shownBy = async ({ bootstrap }: RunningNode) => {
  const port = Number(bootstrap.split(":")[1])
  const isShown = () =>
    new Promise<boolean>((resolve) => {
      const socket = connectTls({ host: "127.0.0.1", port, ca })
      socket.on("error", () => resolve(false))
      socket.on("secureConnect", () => resolve(true))
      socket.on("secureConnect", () => socket.destroy())
    })
  await vi.waitFor(async () => expect(await isShown()).toBe(true), { timeout: 10_000 })
}

it("still queries the other nodes after all certificates are replaced with those of another CA", async () => {
  ca = await certificates(30, "")
  await Promise.all(nodes.map(shownBy))
  await expectRecordsEverywhere()
})
