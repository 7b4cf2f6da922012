/** The peer port serves cluster members and rejects other processes. */
import { once } from "node:events"
import { connect, type Socket } from "node:net"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { newSalt, scramCredential } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import * as PeerLinks from "@chronik-effect/server/peer/PeerLinks.ts"
import { Peers, PeerTunnels } from "@chronik-effect/server/peer/Peers.ts"
import { Effect, Logger } from "effect"
import { afterAll, beforeAll, expect, it, vi } from "vitest"
import { withAmbient } from "../../packages/server/test/Ambient.ts"
import { Site } from "../support/Site.ts"

const HOST = "127.0.0.1"
const SECRET = new TextEncoder().encode("the secret of this cluster")
const PATIENCE = { timeout: 20_000 }
const site = new Site()

const adminOf = (node: number) =>
  connectAdmin({ address: `${HOST}:${site.node(node).report.admin!.port}`, key: `key-of-${node}` })

beforeAll(async () => {
  await site.startCluster(2, (nodeId) => ({
    durability: "ephemeral",
    logLevel: "error",
    clusterSecret: SECRET,
    admin: { host: HOST, port: 0, exactly: true, key: new TextEncoder().encode(`key-of-${nodeId}`) },
    // This listener has no authentication, and anonymous clients have no permissions.
    listeners: [{ name: "CLIENTS", host: HOST, port: 0, protocol: "PLAINTEXT" }],
    config: { "authorizer.class.name": "standard" }
  }))
  await vi.waitFor(async () => {
    expect((await adminOf(1).cluster()).nodes.filter(({ alive }) => alive)).toHaveLength(2)
  }, PATIENCE)
})
afterAll(() => site[Symbol.asyncDispose]())

it("forwards admin calls and traces between nodes that have different admin keys", async () => {
  const admin = adminOf(1)
  await admin.createTopic({ topic: "orders", partitions: 2, replicationFactor: 1 })
  await admin.produce({ topic: "orders", records: [0, 1].map((partition) => ({ partition, value: "paid" })) })
  await vi.waitFor(async () => {
    const traces = await admin.traces({ api: "Produce", everywhere: true })
    expect(new Set(traces.map(({ node }) => node))).toEqual(new Set([1, 2]))
  }, PATIENCE)
})

it("accepts no write and opens no tunnel for a process that is not a member", async () => {
  const identity = () => ({ node: 99, directoryId: "AAAAAAAAAAAAAAAAAAAAAQ", clusterId: null, holdsMetadata: false })
  const outsider = Effect.gen(function* () {
    const peers = yield* Peers
    peers.reach(site.peers!)
    yield* Effect.promise(() => vi.waitFor(() => expect([1, 2].every(peers.isConnected)).toBe(true), PATIENCE))
    const received: Array<string> = []
    const ignore = () => {}
    peers.handle({
      receive: (from, _, message) => void received.push(`${message._tag} from ${from}`),
      connected: ignore,
      disconnected: ignore,
      exited: ignore,
      drained: ignore
    })
    const mechanism = ScramMechanism.SCRAM_SHA_256
    const changes = [{ mechanism, credential: yield* scramCredential(mechanism, "taken", newSalt(), 4096) }]
    const command = { _tag: "AlterScramCredentials", user: "admin", changes } as const
    for (const node of [1, 2]) {
      peers.send(node, "control", { _tag: "ForwardWrite", id: 1, command })
    }
    const claim = {
      directoryId: "d",
      incarnation: 1,
      registeredAs: null,
      lastCopies: [],
      acceptedLoss: [],
      isEphemeral: false
    }
    // Messages are handled in order, so a response to `Knock` shows that the earlier write has arrived.
    yield* Effect.promise(() =>
      vi.waitFor(() => {
        for (const node of [1, 2]) {
          peers.send(node, "control", { _tag: "Knock", caller: { node: 99, host: HOST, port: peers.port }, claim })
        }
        expect(received).toEqual(expect.arrayContaining(["Acquainted from 1", "Acquainted from 2"]))
      }, PATIENCE)
    )
    const tunnels = yield* PeerTunnels
    return yield* Effect.flip(tunnels.open(1, "kafka", { data: ignore, closed: ignore }))
  })
  const links = PeerLinks.layer({ host: HOST, port: 0, secret: SECRET, identity })
  const rejection = await Effect.runPromise(
    outsider.pipe(Effect.provide(links), withAmbient, Effect.provide(Logger.layer([])))
  )
  expect(rejection.message).toContain("does not know node 99 as a member")
  // A later write is applied, so the earlier one would be too.
  await adminOf(1).createTopic({ topic: "later", partitions: 1, replicationFactor: 1 })
  expect(await adminOf(1).users()).toEqual([])
})

it("keeps only the newest connections that have not authenticated", async () => {
  const sockets: Array<Socket> = []
  for (let i = 0; i < PeerLinks.UNAUTHENTICATED_MAX + 8; i++) {
    sockets.push(
      connect(site.peers![0]!.port, HOST)
        .on("error", () => {})
        .resume()
    )
    await once(sockets[i]!, "connect")
  }
  await vi.waitFor(
    () => expect(sockets.map(({ destroyed }) => destroyed)).toEqual(sockets.map((_, i) => i < 8)),
    PATIENCE
  )
  for (const socket of sockets) socket.destroy()
})
