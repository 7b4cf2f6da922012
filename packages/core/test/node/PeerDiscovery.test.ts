import { describe, expect, it } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import { membershipCommand } from "../../src/metadata/DesiredMembership.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { PeerDiscovery } from "../../src/node/PeerDiscovery.ts"
import type { ControlMessage, PeerAddress } from "../../src/peer/PeerMessage.ts"

const address = (node: number): PeerAddress => ({ node, host: `host-${node}`, port: 9_093 })
const registration = (node: number): Command => ({
  _tag: "RegisterNode",
  nodeId: node,
  incarnation: 1,
  directoryId: `disk-${node}`,
  endpoints: [{ listener: "PLAINTEXT", host: `host-${node}`, port: 9_092, securityProtocol: "PLAINTEXT" }],
  peerAddress: { host: `host-${node}`, port: 9_093 },
  rack: null
})

/** Nodes that can communicate if one of them is configured to connect to the other. */
class Street {
  readonly nodes = new Map<number, House>()
  image: MetadataImage = emptyImage("cluster")
  leader: number | undefined = 1
  /** Whether the node takes part in the metadata log although it is unregistered. */
  remaining: number | undefined

  apply(...commands: ReadonlyArray<Command>): void {
    for (const command of commands) this.image = replay(this.image, command, this.image.offset).image
  }

  /** Advances time for all nodes until no more messages are sent. */
  pass(ms: number): void {
    for (const house of this.nodes.values()) {
      house.nowMs += ms
      house.acquaintance.tick()
    }
    for (let any = true; any;) {
      any = false
      for (const [from, house] of this.nodes) {
        for (const [to, message] of house.sent.splice(0)) {
          any = true
          const isHeard = house.reached.includes(to)
          if (isHeard && (message._tag === "Knock" || message._tag === "Acquainted")) {
            this.nodes.get(to)?.acquaintance.receive(from, message)
          }
        }
      }
    }
  }
}

class House {
  nowMs = 0
  reached: ReadonlyArray<number> = []
  readonly sent: Array<readonly [to: number, message: ControlMessage]> = []
  readonly verdicts: Array<string> = []
  readonly strangers: Array<number> = []
  readonly acquaintance: PeerDiscovery

  constructor(street: Street, node: number, peers: ReadonlyArray<number>, isMember: boolean) {
    const host = {
      node,
      directoryId: `disk-${node}`,
      incarnation: 1,
      nowMs: () => this.nowMs,
      send: (to: number, message: ControlMessage) => void this.sent.push([to, message]),
      cover: () => {}
    }
    const nothing = emptyImage("cluster")
    this.acquaintance = new PeerDiscovery(host, [node, ...peers].map(address), {
      image: () => (isMember ? street.image : nothing),
      registration: (other) => (isMember ? street.image.brokers.get(other) : undefined),
      voters: () => (isMember ? [...street.image.brokers.keys()] : []),
      contacts: { reached: () => 1, isOneWay: () => false, isVacant: () => false, isDuplicate: () => false },
      lastRun: "stopped",
      onNewAddress: ({ node: other }) => void this.strangers.push(other),
      isController: () => isMember && street.leader === node,
      leader: () => (isMember && street.leader !== undefined ? { node: street.leader } : undefined),
      participates: (other) => isMember && (street.image.brokers.has(other) || street.remaining === other),
      connectTo: (others) => {
        this.reached = others.map((other) => other.node)
      },
      onRejected: (verdict) => void this.verdicts.push(verdict),
      onUnknownNode: (other) => void this.strangers.push(other),
      claim: {
        directoryId: host.directoryId,
        incarnation: host.incarnation,
        registeredAs: null,
        lastCopies: [],
        isEphemeral: false,
        acceptedLoss: []
      },
      onObjection: (objection) => void this.verdicts.push(objection._tag),
      onUnsafeDirectory: (other) => void this.strangers.push(other)
    })
    street.nodes.set(node, this)
  }
}

const threeNodes = () => {
  const street = new Street()
  street.apply(...[1, 2, 3].map(registration))
  for (const [node, peers] of [
    [1, []],
    [2, [3]],
    [3, []]
  ] as const)
    new House(street, node, peers, true)
  street.pass(0)
  return street
}

describe("peer discovery", () => {
  it("uses the metadata on nodes that have it", () => {
    const { nodes } = threeNodes()
    expect([...nodes.values()].map(({ reached }) => reached)).toEqual([
      [2, 3],
      [1, 3],
      [1, 2]
    ])
  })

  it("connects a new node that knows one peer to all, and tells it that it has not been added", () => {
    const street = threeNodes()
    const four = new House(street, 4, [3], false)
    for (let i = 0; i < 3; i++) street.pass(300)
    expect(four.reached).toEqual([1, 2, 3])
    // The controller and the contacted node can both respond to it.
    expect([1, 3].map((node) => street.nodes.get(node)?.reached)).toEqual([
      [2, 3, 4],
      [1, 2, 4]
    ])
    expect(new Set(four.verdicts)).toEqual(new Set(["unknown"]))
    // The controller reports it once, however often the node retries.
    expect([1, 2, 3].flatMap((node) => street.nodes.get(node)!.strangers)).toEqual([4])
  })

  it("does not warn about a node that an operator has added", () => {
    const street = threeNodes()
    street.apply(membershipCommand(4, "member"))
    const four = new House(street, 4, [1], false)
    for (let i = 0; i < 3; i++) street.pass(300)
    expect([four.reached, four.verdicts]).toEqual([[1, 2, 3], []])
  })

  it("keeps a removed node while it takes part in the log, which it may lead", () => {
    const street = threeNodes()
    street.remaining = 1
    street.apply(membershipCommand(1, "gone"), { _tag: "UnregisterNode", nodeId: 1 })
    const reached = () => [2, 3].map((node) => street.nodes.get(node)?.reached)
    for (let i = 0; i < 20; i++) street.pass(300)
    expect(reached()).toEqual([
      [1, 3],
      [1, 2]
    ])
    street.remaining = undefined
    street.leader = 2
    street.nodes.delete(1)
    for (let i = 0; i < 20; i++) street.pass(300)
    expect(reached()).toEqual([[3], [2]])
  })

  it("disconnects and forgets a removed node", () => {
    const street = threeNodes()
    street.apply(membershipCommand(3, "gone"), { _tag: "UnregisterNode", nodeId: 3 })
    const three = new House(street, 3, [1], false)
    for (let i = 0; i < 3; i++) street.pass(300)
    expect(new Set(three.verdicts)).toEqual(new Set(["gone"]))
    street.nodes.delete(3)
    for (let i = 0; i < 20; i++) street.pass(300)
    expect([1, 2].map((node) => street.nodes.get(node)?.reached)).toEqual([[2], [1]])
  })
})
