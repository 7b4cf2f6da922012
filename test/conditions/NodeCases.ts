/** The cases of `core/conditions/NodeConditions.ts`. */

import { once } from "node:events"
import fs, {
  chmodSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync
} from "node:fs"
import { createServer, type RequestListener } from "node:http"
import { syncBuiltinESMExports } from "node:module"
import type { AddressInfo } from "node:net"
import { join } from "node:path"
import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { AcknowledgeType } from "@chronik-effect/core/share/Acknowledgements.ts"
import { collectGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { Addresses, type ClientSocket, type Connect, ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import { supervise } from "@chronik-effect/server/actor/Supervisor.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { monotonicMicros } from "@chronik-effect/server/io/process/EventLoopTick.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { Context, Effect, Exit, Layer, References, Schedule, Scope } from "effect"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { expect, vi } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { volatileStorageOf } from "../../packages/cli/src/commands/serve/DirectoryWarnings.ts"
import { withFile } from "../../packages/cli/src/commands/serve/ServeApply.ts"
import { configureGroup, connect, memberAt, subscribe } from "../share/ShareMember.ts"
import { commandLine } from "../support/CommandLine.ts"
import { batchOf, createTopic, produce } from "../support/raw/Requests.ts"
import { type NodeOptions, Site } from "../support/Site.ts"
import type { Cases } from "./Cases.ts"

const HOST = "127.0.0.1"
const OFFSETS = "__consumer_offsets"
const MIB = 2 ** 20

/** Adds a second listener. The entrances use the first, which needs no credentials. */
const withListener = (protocol: "SSL" | "SASL_PLAINTEXT", config: NodeOptions["config"] = {}): NodeOptions => ({
  listeners: [
    { name: "PLAINTEXT", host: HOST, port: 0, protocol: "PLAINTEXT" },
    { name: "SECURE", host: HOST, port: 0, protocol }
  ],
  config
})

const succeed = async (...argv: ReadonlyArray<string>): Promise<void> =>
  expect(await commandLine(...argv), argv.join(" ")).toMatchObject({ code: 0 })

async function serveHttp(site: Site, listener: RequestListener): Promise<string> {
  const server = site.cleanup.use(createServer(listener))
  await once(server.listen(0, HOST), "listening")
  return `http://${HOST}:${(server.address() as AddressInfo).port}/`
}

/** Starts a node with a certificate that is valid for so many more days. */
async function startWithCertificate(site: Site, days: number) {
  const file = join(site.folder, "node.pem")
  const issue = async (validDays: number): Promise<void> => {
    const made = await signedCertificates([{ file: "node", subject: "CN=node", names: [HOST] }], validDays)
    writeFileSync(file, made.get("node")!)
  }
  await issue(days)
  const options: NodeOptions = { ...withListener("SSL", { "ssl.keystore.location": file }), admin: "off" }
  await site.start(options)
  return { file, issue }
}

/** Connects nodes through a firewall. `block` closes the connections from a node to a port, and drops new ones. */
function makeFirewall() {
  const sockets: Array<{ readonly route: string; readonly socket: ClientSocket }> = []
  const blocked = new Set<string>()
  const connectFrom =
    (node: number): Connect =>
    ({ host, port, ...options }, handlers) => {
      const route = `${node}>${port}`
      if (blocked.has(route)) return Effect.fail(new ConnectFailed({ host, port, code: "ETIMEDOUT" }))
      const connecting = Addresses.defaultValue()({ host, port, ...options }, handlers)
      return Effect.tap(connecting, (socket) => Effect.sync(() => sockets.push({ route, socket })))
    }
  return {
    optionsOf: (node: number): NodeOptions => ({
      around: (layer) => Layer.provide(layer, Layer.succeed(Addresses, connectFrom(node)))
    }),
    block: (node: number, port: number): void => {
      blocked.add(`${node}>${port}`)
      for (const { route, socket } of sockets) if (blocked.has(route)) socket.close()
    },
    open: (): void => blocked.clear()
  }
}

export const NODE_CASES: Cases<NodeReason> = {
  "peer-unreachable": async (site) => {
    const firewall = makeFirewall()
    await site.startCluster(3, firewall.optionsOf)
    const { controller } = await site.node().admin.cluster()
    const [from, to] = site.peers!.filter(({ node }) => node !== controller)
    firewall.block(from!.node, to!.port)
    return { reason: { peer: to!.node, address: `${HOST}:${to!.port}` }, remedy: firewall.open }
  },
  "peer-rejected": async (site) => {
    await site.startCluster()
    await site.stop(3)
    // Node 3 starts as a cluster of its own. Its secret keeps it from noticing the others first.
    const other = site.cleanup.use(new Site())
    await other.start({ nodeId: 3, peers: site.peers!.slice(2), clusterSecret: new Uint8Array(32).fill(7) })
    return {
      reason: { peer: 3, cause: expect.stringContaining("and node 3 to cluster") },
      remedy: async () => {
        await other.stop(3)
        await site.start({ nodeId: 3 })
      }
    }
  },
  "certificate-rejected": async (site) => {
    const { file, issue } = await startWithCertificate(site, 30)
    writeFileSync(file, readFileSync(file).subarray(0, 200))
    return { reason: { ports: ["SECURE"], cause: expect.stringContaining(file) }, remedy: () => issue(30) }
  },
  "certificate-expiring": async (site) => {
    // The certificate is backdated by an hour, and has ten minutes left. Its successor is short-lived too.
    const { issue } = await startWithCertificate(site, 10 / (24 * 60))
    return { reason: { ports: ["SECURE"], subject: "CN=node", hasExpired: false }, remedy: () => issue(1) }
  },
  "key-set-unavailable": async (site) => {
    const { privateKey, publicKey } = await generateKeyPair("ES256")
    const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] })
    let status = 503
    const url = await serveHttp(site, (_, response) => response.writeHead(status).end(keys))
    const { report } = await site.start(
      withListener("SASL_PLAINTEXT", {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.allow.unverified.audience": "true",
        "sasl.oauthbearer.allow.unverified.issuer": "true",
        "sasl.oauthbearer.jwks.endpoint.url": url,
        "sasl.oauthbearer.jwks.endpoint.refresh.ms": 100
      })
    )
    const token = new SignJWT({ sub: "alice" }).setProtectedHeader({ alg: "ES256" }).setExpirationTime("1h")
    const file = join(site.folder, "token")
    writeFileSync(file, await token.sign(privateKey))
    const listTopics = ["topic", "list", "-b", `${HOST}:${report.listeners[1]!.port}`, "--token-file", file]
    expect((await commandLine(...listTopics)).stderr).toContain("the token was rejected")
    return {
      reason: { url, hasKeys: false },
      remedy: () => {
        status = 200
      }
    }
  },
  "user-import-failing": async (site) => {
    await site.start(withListener("SASL_PLAINTEXT"))
    const path = join(site.dataDir(), "new-users", "alice.json")
    writeFileSync(path, "{}")
    return { reason: { path, state: "invalid" }, remedy: () => rmSync(path) }
  },
  "coordinator-topic-rejected": async (site) => {
    const { port } = await site.start()
    // Topic names collide if they differ only in periods and underscores.
    await site.run("topic", "create", "__consumer.offsets")
    const { errorCode } = await (await connect(port)).call(FindCoordinatorApi, 3, { key: "g" })
    expect(errorCode).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    return {
      reason: { topic: OFFSETS, cause: expect.stringContaining("__consumer.offsets") },
      remedy: () => site.run("topic", "delete", "__consumer.offsets", "--yes")
    }
  },
  "internal-log-unreadable": async (site) => {
    const wal = { chunkBytes: 2 * MIB, segmentChunks: 2, blockBytesMax: MIB }
    const options = { config: { "offsets.topic.num.partitions": 1 }, platform: { wal } }
    const peer = await connect((await site.start(options)).port)
    const topic = await createTopic(peer, "jobs")
    await subscribe(peer, topic)
    // The coordinator's records move to a file of their own once they are large enough, and a segment of the WAL is full.
    const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: "x".repeat(4_000) }]
    const commit = { groupId: "billing", generationIdOrMemberEpoch: -1, topics: [{ name: "jobs", partitions }] }
    for (let i = 0; i < 20; i++) await peer.call(OffsetCommitApi, 8, commit)
    const [firstSegment] = globSync(join(site.dataDir(), "wal", "*.wal")).sort()
    for (let i = 0; i < 500; i++) await produce(peer, topic, batchOf(["x".repeat(16_000)]))
    await expect.poll(() => existsSync(firstSegment!)).toBe(false)
    await site.stop()
    const [file] = globSync(join(site.dataDir(), "topics", `${OFFSETS}-*`, "*.log"))
    const intact = readFileSync(file!)
    writeFileSync(file!, Buffer.from(intact).fill(0xff, 40_000, 40_010))
    await site.start(options)
    return {
      reason: { reader: "coordinator", topic: OFFSETS, partition: 0 },
      remedy: async () => {
        await site.stop()
        writeFileSync(file!, intact)
        await site.start(options)
        expect(await site.run("group", "list")).toContain("billing")
      }
    }
  },
  "schema-topic-unsafe": async (site) => {
    await site.start({ config: { "schema.registry.enable": true, "schema.registry.port": 0 } })
    await site.run("topic", "create", "_schemas", "--config", "cleanup.policy=delete")
    return {
      reason: { topic: "_schemas", partitions: 1 },
      remedy: () => site.run("topic", "alter", "_schemas", "--config", "cleanup.policy=compact")
    }
  },
  "dead-letters-blocked": async (site) => {
    const { port } = await site.start()
    const peer = await connect(port)
    const topic = await createTopic(peer, "jobs")
    await configureGroup(peer, {
      "share.auto.offset.reset": "earliest",
      "errors.deadletterqueue.topic.name": "dlq.jobs"
    })
    await subscribe(peer, topic)
    await produce(peer, topic, batchOf(["job"]))
    const member = await memberAt(port, topic)
    expect([await member.fetch(), await member.ack(0, 0, AcknowledgeType.REJECT)]).toEqual(["0-0#1", "NONE"])
    return {
      reason: { group: "g", topic: "dlq.jobs" },
      remedy: () => site.run("topic", "create", "dlq.jobs", "--config", "errors.deadletterqueue.group.enable=true")
    }
  },
  "share-coordinator-unreachable": async (site) => {
    const firewall = makeFirewall()
    await site.startCluster(3, (id) => ({ ...firewall.optionsOf(id), config: { "offsets.topic.num.partitions": 1 } }))
    const { controller } = await site.node().admin.cluster()
    const [leader, coordinator] = site.peers!.filter(({ node }) => node !== controller)
    const { port } = site.node(leader!.node)
    const peer = await connect(port)
    const topic = await createTopic(peer, "jobs")
    await subscribe(peer, topic)
    const { image } = Context.get(site.node(leader!.node).services, MetadataStore)
    const moveTo = (name: string, node: number) =>
      Effect.gen(function* () {
        const kafka = yield* makeKafkaClient({ bootstrap: site.bootstrap })
        yield* reassign(kafka, name, [0], [node, ...[1, 2, 3].filter((other) => other !== node)])
        while (image().topic(name)?.partitions[0]?.leader !== node) yield* electPreferred(kafka)
      })
    await Effect.runPromise(
      Effect.scoped(Effect.all([moveTo("jobs", leader!.node), moveTo(OFFSETS, coordinator!.node)]))
    )
    firewall.block(leader!.node, coordinator!.port)
    const member = await memberAt(port, topic)
    await expect.poll(() => member.fetch()).toBe("REPLICA_NOT_AVAILABLE")
    return { reason: { group: "g", coordinator: coordinator!.node, partitions: ["jobs-0"] }, remedy: firewall.open }
  },
  "collector-failing": async (site) => {
    let status = 401
    const url = await serveHttp(site, (request, response) =>
      request.resume().on("end", () => response.writeHead(status).end())
    )
    const target = { headers: {}, protocol: "http/json", gzip: false, timeoutMs: 60_000, periodMs: 200 } as const
    await site.start({ otlp: { metrics: { ...target, url: `${url}?key=secret` }, resource: {} } })
    return {
      reason: { url, items: "data points", cause: "HTTP status 401" },
      remedy: () => {
        status = 200
      }
    }
  },
  "old-files-kept": async (site) => {
    await site.startCluster()
    await site.run("topic", "create", "orders")
    await site.stop(3)
    const directory = site.dataDir(3)
    writeFileSync(join(directory, "wal", "notes.txt"), "A rebuild deletes only the broker's own files.")
    const checkpoint = join(directory, "partitions.checkpoint")
    writeFileSync(checkpoint, readFileSync(checkpoint).fill(0xff, 12, 16))
    await site.start({ nodeId: 3 })
    const codes = async () => (await site.node(3).admin.cluster()).conditions?.map(({ code }) => code)
    await expect.poll(codes).toContain("old-files-kept")
    await site.restart({ nodeId: 3 })
    const paths = readdirSync(directory).flatMap((name) => (name.endsWith(".damaged") ? join(directory, name) : []))
    expect(paths).toEqual([expect.stringContaining("wal.")])
    return {
      reason: { paths },
      remedy: () => succeed("directory", "delete", paths[0]!, "--data-dir", directory, "--execute", "--yes")
    }
  },
  "former-directory-needed": async (site) => {
    await site.startCluster()
    await site.run("topic", "create", "audit", "--partitions", "1", "--replication-factor", "1")
    const nodeId = (await site.node().admin.topic({ topic: "audit" })).partitions[0]!.replicas[0]!
    await site.restart({ nodeId, dataDir: join(site.folder, "new-disk"), acceptedLoss: ["audit"] })
    return { reason: { partitions: "audit:0" }, remedy: () => site.restart({ nodeId }) }
  },
  "data-loss-accepted": async (site) => {
    await site.startCluster(1, () => ({ acceptedLoss: ["audit"] }))
    return { remedy: () => site.restart() }
  },
  "apply-failing": async (site) => {
    await site.startCluster(1)
    await site.run("topic", "create", "new.orders")
    await site.stop()
    const path = join(site.folder, "kafka.yaml")
    writeFileSync(path, "topics:\n  new_orders:\n    partitions: 1\n")
    const log = { warn: () => {}, info: () => {} }
    const { values, startNode } = withFile(
      {
        values: { ...defaultNodeConfig, peers: site.peers, broker: new Map() },
        // The node would admit clients after ten seconds.
        startNode: ({ gate }) => site.start({ gate: Object.assign(gate!, { isClosed: false }) })
      },
      path,
      log
    )
    const started = startNode(values)
    await expect.poll(() => site.nodes).toHaveLength(1)
    return {
      reason: { path, cause: expect.stringContaining("new.orders") },
      remedy: () => Promise.all([site.run("topic", "delete", "new.orders", "--yes"), started])
    }
  },
  "directory-exposed": async (site) => {
    await site.start(withListener("SASL_PLAINTEXT"))
    const directory = site.dataDir()
    for (const path of [directory, join(directory, "wal")]) chmodSync(path, 0o755)
    return { reason: { directory }, remedy: () => chmodSync(directory, 0o750) }
  },
  "directory-volatile": async (site) => {
    const directory = fs.mkdtempSync("/dev/shm/chronik-")
    site.cleanup.defer(() => rmSync(directory, { recursive: true }))
    await site.start({ dataDir: directory, volatileStorage: volatileStorageOf(directory) })
    return {
      reason: { directory, storage: "memory" },
      remedy: async () => {
        await site.stop()
        cpSync(directory, site.dataDir(), { recursive: true })
        // The host's temporary folder may be volatile too, so this start does not check it.
        await site.start()
      }
    }
  },
  // A process remembers only the first such directory, so any other test of this fault needs a process of its own.
  "sync-unsupported": async (site) => {
    const directory = join(site.folder, "share")
    mkdirSync(directory)
    const { ino } = fs.statSync(directory)
    const { fsyncSync } = fs
    const sync = vi.spyOn(fs, "fsyncSync").mockImplementation((descriptor) => {
      if (fs.fstatSync(descriptor).ino !== ino) return fsyncSync(descriptor)
      throw Object.assign(new Error("invalid argument"), { code: "EINVAL" })
    })
    syncBuiltinESMExports()
    site.cleanup.defer(() => {
      sync.mockRestore()
      syncBuiltinESMExports()
    })
    await site.start({ dataDir: directory })
    return {
      reason: { by: "file-system", directory },
      remedy: async () => {
        await site.stop()
        cpSync(directory, site.dataDir(), { recursive: true })
        rmSync(directory, { recursive: true })
        await site.start()
      }
    }
  },
  "fiber-restarting": async (site) => {
    const { services } = await site.start()
    const scope = Scope.makeUnsafe()
    site.cleanup.defer(() => Effect.runPromise(Scope.close(scope, Exit.void)))
    const failing = (name: string, times: number) => {
      let failures = 0
      const run = Effect.suspend(() => (failures++ < times ? Effect.fail("broken") : Effect.never))
      return Scope.provide(supervise({ name, restart: Schedule.forever }, run), scope)
    }
    const both = Effect.all([failing("seldom", 5), failing("often", 6)])
    await Effect.runPromiseWith(services)(Effect.provideService(both, References.MinimumLogLevel, "None"))
    const fibers = Context.get(services, Fibers)
    const reason = { fiber: "often", restarts: 6 }
    await expect.poll(() => fibers.conditions()).toMatchObject([reason])
    expect(fibers.conditions(monotonicMicros() + 15 * 60e6)).toEqual([])
    return { reason, remedy: () => site.restart() }
  },
  "heap-full": async (site) => {
    vi.stubEnv("NODE_OPTIONS", "--max-old-space-size=16")
    site.cleanup.defer(() => void vi.unstubAllEnvs())
    await site.start()
    collectGarbage()
    return {
      reason: { bytesMax: 16 * MIB },
      remedy: () => {
        vi.unstubAllEnvs()
        return site.restart()
      }
    }
  },
  "memory-low": async (site) => {
    const limit = vi.spyOn(process, "constrainedMemory").mockReturnValue(256 * MIB)
    site.cleanup.defer(() => limit.mockRestore())
    await site.start()
    return {
      reason: { bytes: 256 * MIB, bytesMin: 512 * MIB },
      remedy: () => {
        // A container runtime may count in megabytes.
        limit.mockReturnValue(512e6)
        return site.restart()
      }
    }
  }
}
