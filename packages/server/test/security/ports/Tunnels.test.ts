/** Who may open a connection through the peer port, and whose permissions it has. */
import { encodeHandshake } from "@chronik-effect/core/peer/Handshake.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { principalText, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import type { ClientSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { NodeConfig } from "../../../src/config/NodeConfig.ts"
import type { NodeConfigValues } from "../../../src/config/NodeSettings.ts"
import type { SocketEvents } from "../../../src/io/net/Net.ts"
import { InboundPeer } from "../../../src/peer/InboundPeer.ts"
import { HandshakeInitiator } from "../../../src/peer/PeerAuthentication.ts"
import { FrameType, frame } from "../../../src/peer/PeerFrames.ts"
import { ClusterPeers } from "../../../src/peer/PeerRpc.ts"
import type { PeerTunnels, TunnelService } from "../../../src/peer/Peers.ts"
import { makeNodeAccess } from "../../../src/security/NodeClient.ts"
import { nodeLogin } from "../../../src/security/NodeLogin.ts"
import { serveKafkaTunnels } from "../../../src/security/UserTunnel.ts"

const ann: Requester = { principal: userPrincipal("ann"), host: "10.0.0.1" }
const [SECRET, OLD] = [Buffer.from("secret"), Buffer.from("old")]

const accessOf = (user: Requester | undefined, tunnels: object | undefined, config: Partial<NodeConfigValues> = {}) =>
  makeNodeAccess(user).pipe(
    Effect.provideService(ClusterPeers, tunnels && ({ tunnels } as never)),
    Effect.provide(NodeConfig.layer(config)),
    Effect.runPromise
  )

describe("a Kafka connection to another node", () => {
  it.each<[string, Requester | undefined, number, ReadonlyArray<string>]>([
    ["a member", undefined, 1, ["Node:1 from undefined", "request"]],
    ["a member's user", ann, 1, ["User:ann from 10.0.0.1", "request"]],
    ["another node", undefined, 9, []],
    ["another node's user", ann, 9, []]
  ])("of %s", async (_, user, from, expected) => {
    const seen: Array<string> = []
    const services = new Map<string, TunnelService>()
    const socket = { write: ([part]: ReadonlyArray<Uint8Array>) => void seen.push(String(part)) } as ClientSocket
    const rejected = { write: () => {} } as unknown as ClientSocket
    const tunnels: PeerTunnels["Service"] = {
      isUnsupportedBy: () => false,
      serve: (kind, service) => void services.set(kind, service),
      open: (_, kind, handlers) => Effect.sync(() => services.get(kind)!(from, handlers) ?? rejected)
    }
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

  it.each<[string, Requester | undefined, Partial<NodeConfigValues>, Uint8Array | undefined]>([
    ["a user", ann, { clusterSecret: SECRET }, undefined],
    ["a node", undefined, { clusterSecret: SECRET }, SECRET],
    ["a node that changes its secret", undefined, { clusterSecret: SECRET, previousClusterSecret: OLD }, OLD],
    ["a node without a secret", undefined, {}, undefined]
  ])("of %s has the login of this secret", async (_, user, config, secret) => {
    expect((await accessOf(user, {}, config)).login?.password).toBe(secret && nodeLogin(secret).password)
  })
})

describe("the peer port delivers a caller's bytes", () => {
  const credentials = (node: number, secret: Uint8Array) => ({
    identity: () => ({ node, directoryId: `d${node}`, clusterId: null, holdsMetadata: false }),
    secret
  })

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
