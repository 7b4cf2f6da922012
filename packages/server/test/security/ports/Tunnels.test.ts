/** Who may open a connection through the peer port, and whose permissions it has. */
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { encodeHandshake } from "@chronik-effect/core/peer/Handshake.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { principalText, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect, Layer } from "effect"
import { TestClock } from "effect/testing"
import { describe, expect, it } from "vitest"
import { transportOf } from "../../../../client/test/MemoryCluster.ts"
import { NodeConfig } from "../../../src/config/NodeConfig.ts"
import type { NodeConfigValues } from "../../../src/config/NodeSettings.ts"
import type { SocketEvents } from "../../../src/io/net/Net.ts"
import { KafkaListener } from "../../../src/network/KafkaListener.ts"
import { InboundPeer } from "../../../src/peer/InboundPeer.ts"
import { HandshakeInitiator } from "../../../src/peer/PeerAuthentication.ts"
import { FrameType, frame } from "../../../src/peer/PeerFrames.ts"
import { ClusterPeers } from "../../../src/peer/PeerRpc.ts"
import { PeerSwitch } from "../../../src/peer/PeerSwitch.ts"
import { Peers, type PeerTunnels, type TunnelService } from "../../../src/peer/Peers.ts"
import { openTunnel } from "../../../src/peer/PeerTunnel.ts"
import { Handlers } from "../../../src/peer/rpc/Handlers.ts"
import { inProcessClients } from "../../../src/security/InProcessClient.ts"
import { makeNodeAccess } from "../../../src/security/NodeClient.ts"
import { serveKafkaTunnels } from "../../../src/security/UserTunnel.ts"
import { withAmbient } from "../../Ambient.ts"
import { registration } from "../../metadata/MetadataHarness.ts"

const ann: Requester = { principal: userPrincipal("ann"), host: "10.0.0.1" }
const [SECRET, OLD] = [Buffer.from("secret"), Buffer.from("old")]

const credentials = (node: number, secret: Uint8Array) => ({
  identity: () => ({ node, directoryId: `d${node}`, clusterId: null, holdsMetadata: false }),
  secret
})

const accessOf = (user: Requester | undefined, tunnels: object | undefined, config: Partial<NodeConfigValues> = {}) =>
  makeNodeAccess(user).pipe(
    Effect.provideService(ClusterPeers, tunnels && ({ tunnels } as never)),
    Effect.provide(NodeConfig.layer(config)),
    Effect.runPromise
  )

/** Returns tunnels at whose other end the caller is the node `from`. */
const tunnelsFrom = (from: number, rejected?: ClientSocket): PeerTunnels["Service"] => {
  const services = new Map<string, TunnelService>()
  return {
    serve: (kind, service) => void services.set(kind, service),
    open: (_, kind, handlers) => Effect.sync(() => services.get(kind)!(from, handlers) ?? rejected!)
  }
}

it.each<[string, Requester | undefined, number, string]>([
  ["a node", undefined, 1, "here: Node:1 from undefined"],
  ["a node", undefined, 2, "there: Node:1 from undefined"],
  ["a user", ann, 1, "here: User:ann from 10.0.0.1"],
  ["a user", ann, 2, "there: User:ann from 10.0.0.1"]
])("the client of %s keeps its principal and host at each node (%#)", async (_, user, nodeId, expected) => {
  const seen: Array<string> = []
  const broker = transportOf([], [], (deliver) => queueMicrotask(deliver))
  const at =
    (place: string): KafkaListener["Service"]["connectInProcess"] =>
    (principal, handlers, host) => {
      seen.push(`${place}: ${principalText(principal)} from ${host}`)
      return Effect.runSync(broker({ host: place, port: nodeId, timeoutMs: 1_000 }, handlers))
    }
  const tunnels = tunnelsFrom(1)
  serveKafkaTunnels(tunnels, () => true, at("there"))
  await Effect.gen(function* () {
    const client = yield* (yield* inProcessClients({}, user)).make
    yield* client.dedicated(client.reach({ nodeId, host: "other.invalid", port: 1 }))
  }).pipe(
    Effect.scoped,
    Effect.provideService(KafkaListener, { port: 1, connectInProcess: at("here") } as never),
    Effect.provideService(ClusterPeers, { tunnels } as never),
    Effect.provide([NodeConfig.layer({}), TestClock.layer()]),
    Effect.runPromise
  )
  expect(seen).toEqual([expected])
})

describe("a Kafka connection to another node", () => {
  it.each<[string, Requester | undefined, number, ReadonlyArray<string>]>([
    ["a member", undefined, 1, ["Node:1 from undefined", "request"]],
    ["a member's user", ann, 1, ["User:ann from 10.0.0.1", "request"]],
    ["another node", undefined, 9, []],
    ["another node's user", ann, 9, []]
  ])("of %s", async (_, user, from, expected) => {
    const seen: Array<string> = []
    const socket = { write: ([part]: ReadonlyArray<Uint8Array>) => void seen.push(String(part)) } as ClientSocket
    const rejected = { write: () => {} } as unknown as ClientSocket
    const tunnels = tunnelsFrom(from, rejected)
    serveKafkaTunnels(
      tunnels,
      (node) => node === 1,
      (principal, _, host) => {
        seen.push(`${principalText(principal)} from ${host}`)
        return socket
      }
    )
    const { connect, reach } = await accessOf(user, tunnels)
    const opened = await Effect.runPromise(
      connect({ ...reach({ nodeId: 2, host: "other", port: 1 }), timeoutMs: 1_000 }, {} as never)
    )
    expect(opened === rejected).toBe(expected.length === 0)
    opened.write([Buffer.from("request")])
    expect(seen).toEqual(expected)
  })

  it.each([
    ["an address that is no node's", {}, false],
    ["a standalone node", undefined, true]
  ])("of a user fails with %s", async (_, tunnels, isNode) => {
    const { connect, reach } = await accessOf(ann, tunnels)
    const address = { nodeId: 2, host: "other.invalid", port: 1 }
    const options = { ...(isNode ? reach(address) : address), timeoutMs: 1_000 }
    const { code } = await Effect.runPromise(Effect.flip(connect(options, {} as never)))
    expect(code).toContain("not a node")
  })
})

describe("the peer port delivers a caller's bytes", () => {
  it.each<[string, "calls" | "replicas" | "kafka", string]>([
    ["a node", "calls", "message"],
    ["a node", "replicas", "message"],
    ["a node", "kafka", "tunnel"],
    ["no handshake", "calls", "does not use the chronik-effect peer protocol"],
    ["a wrong proof", "calls", "cluster secrets of node 2 and node 1 differ"],
    ["a wrong proof", "kafka", "cluster secrets of node 2 and node 1 differ"],
    ["a rejected node", "calls", "is a clone"],
    ["a rejected node", "kafka", "is a clone"],
    ["no member", "kafka", "does not know node 1"]
  ])("of %s on a connection for %s: %s", (caller, kind, expected) => {
    const seen: Array<string> = []
    const received: Array<Uint8Array> = []
    let events: SocketEvents
    const socket = {
      start: (given: SocketEvents) => {
        events = given
      },
      writeAll: ([, payload]: ReadonlyArray<Uint8Array>) => received.push(payload!),
      endWriting: () => {},
      destroy: () => {}
    }
    const service = { write: () => seen.push("tunnel") } as unknown as ClientSocket
    new InboundPeer(socket as never, credentials(2, SECRET), {
      rejects: () => (caller === "a rejected node" ? "It is a clone." : undefined),
      tunnel: () => () => (caller === "no member" ? undefined : service),
      message: () => seen.push("message"),
      warn: (_, message) => seen.push(message),
      ...{ opened: () => {}, toldTime: () => {}, drained: () => {}, closed: () => {} }
    })
    const send = (type: FrameType, payload: Uint8Array): void => {
      const bytes = Buffer.concat(frame(type, [payload]))
      events.target().set(bytes)
      events.onRead(bytes.length)
    }
    if (caller !== "no handshake") {
      const initiator = new HandshakeInitiator(credentials(1, SECRET), 2)
      send(FrameType.Handshake, encodeHandshake(initiator.hello(kind)))
      const right = encodeHandshake(Reflect.get(initiator.receive(received[0]!), "message"))
      const wrong = encodeHandshake({ _tag: "Proof", proof: new Uint8Array(32) })
      // A caller has one attempt.
      for (const proof of caller === "a wrong proof" ? [wrong, right] : [right]) send(FrameType.Handshake, proof)
    }
    send(FrameType.Payload, Buffer.from("bytes"))
    expect(seen).toEqual([expect.stringContaining(expected)])
  })
})

it.each<[string, Uint8Array, boolean, ReadonlyArray<unknown>]>([
  ["accepts the caller", SECRET, true, ["open", "bytes"]],
  ["has another secret", OLD, true, [expect.stringMatching(/cluster secrets .* differ/)]],
  ["does not know the caller", SECRET, false, [expect.stringContaining("does not know node 1")]]
])("a tunnel to a node that %s", async (_, secret, isMember, expected) => {
  const seen: Array<string> = []
  let events: SocketEvents
  let receive: (bytes: Uint8Array) => void
  const far = {
    start: (given: SocketEvents) => {
      events = given
    },
    writeAll: (parts: ReadonlyArray<Uint8Array>) => receive(Buffer.concat(parts)),
    endWriting: () => {},
    destroy: () => {}
  }
  new InboundPeer(far as never, credentials(2, secret), {
    rejects: () => undefined,
    tunnel: () => () => (isMember ? ({} as ClientSocket) : undefined),
    ...{ message: () => {}, warn: () => {}, opened: () => {}, toldTime: () => {}, drained: () => {}, closed: () => {} }
  })
  const write = (parts: ReadonlyArray<Uint8Array>) =>
    queueMicrotask(() => {
      const bytes = Buffer.concat(parts)
      events.target().set(bytes)
      events.onRead(bytes.length)
    })
  const connect = ({ data }: ClientSocketHandlers) => {
    receive = data
    return Effect.succeed({ write, close: () => {} })
  }
  const link = { peer: { node: 2, host: "other.invalid", port: 1 }, connect }
  const handlers = { data: (bytes: Uint8Array) => void seen.push(Buffer.from(bytes).toString()), closed: () => {} }
  await openTunnel(link as never, "kafka", credentials(1, SECRET), handlers).pipe(
    Effect.match({ onSuccess: () => seen.push("open"), onFailure: ({ code }) => seen.push(code) }),
    Effect.provide(TestClock.layer()),
    Effect.runPromise
  )
  far.writeAll(frame(FrameType.Handshake, [Buffer.from("no payload")]))
  far.writeAll(frame(FrameType.Payload, [Buffer.from("bytes")]))
  expect(seen).toEqual(expected)
})

describe("a node that has the cluster's secret and has connected", () => {
  const [VOTER, LEARNER, BROKER, NON_MEMBER] = [2, 3, 4, 9]
  const memberOf = (node: number) => ({ node, directoryId: `d${node}` })
  const members = {
    image: () => replay(emptyImage("c"), registration(BROKER), 0).image,
    configuration: () => ({ voters: [memberOf(VOTER)], learners: [memberOf(LEARNER)] })
  }
  const REJECTED = expect.stringMatching(/is starting or stopping, or does not know node \d as a member/)

  it.each<[string, number, { call: unknown; isHeard: boolean }, "no members" | "no handler" | undefined]>([
    ["a voter", VOTER, { call: "served", isHeard: true }, undefined],
    ["a learner", LEARNER, { call: "served", isHeard: true }, undefined],
    ["a registered broker", BROKER, { call: "served", isHeard: true }, undefined],
    ["no member", NON_MEMBER, { call: REJECTED, isHeard: false }, undefined],
    ["a voter, before the members are known", VOTER, { call: REJECTED, isHeard: true }, "no members"],
    ["a voter, before the call is served", VOTER, { call: REJECTED, isHeard: true }, "no handler"]
  ])("and is %s", async (_, node, expected, lack) => {
    let events: Parameters<Peers["Service"]["handle"]>[0]
    const peers = Layer.succeed(Peers, { handle: (given: typeof events) => (events = given) } as never)
    const outcome = await Effect.gen(function* () {
      const { restrictTo, isMember, subscribe } = yield* PeerSwitch
      if (lack !== "no members") restrictTo(members, () => false)
      const identity = credentials(node, SECRET).identity() as never
      events.connected(identity)
      events.introduced!(identity)
      let isHeard = false
      yield* subscribe("controller", { tell: () => (isHeard = true) } as never)
      events.receive(node, "control", { _tag: "Order" } as never)
      const handlers = new Handlers(isMember)
      if (lack !== "no handler")
        yield* handlers.serve("WriteSchemas", () => Effect.succeed({ status: 200, body: "served" }))
      const call = yield* Effect.match(handlers.run(node, "WriteSchemas", { method: "POST", url: "/" }), {
        onSuccess: ({ body }) => body,
        onFailure: (error) => (error._tag === "WriteFailed" ? error.reason : error.message)
      })
      return { call, isHeard }
    }).pipe(Effect.provide(Layer.provide(PeerSwitch.layer, peers)), withAmbient, Effect.scoped, Effect.runPromise)
    expect(outcome).toEqual(expected)
  })
})
