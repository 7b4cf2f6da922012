import { once } from "node:events"
import { connect, createServer } from "node:net"
import type { ToldTime } from "@chronik-effect/core/log/ClockJumps.ts"
import { Addresses, type Connect } from "@chronik-effect/platform/net/NetClient.ts"
import { Clock, Context, Deferred, Effect, Exit, Layer, Logger, Scope } from "effect"
import { describe, expect, it, vi } from "vitest"
import type { PeerLane, PeerLanes } from "../../../core/src/peer/PeerMessage.ts"
import { WallClock } from "../../src/actor/WallClock.ts"
import { Fibers } from "../../src/observe/Fibers.ts"
import * as PeerLinks from "../../src/peer/PeerLinks.ts"
import { type PeerHandler, type PeerIdentity, Peers } from "../../src/peer/Peers.ts"
import { makeAmbient } from "../Ambient.ts"

const TOPIC = "AAAAAAAAAAAAAAAAAAAAAQ"

interface Came {
  readonly from: number
  readonly lane: PeerLane
  readonly message: PeerLanes[PeerLane]
}

interface NodeWishes {
  readonly secret?: string
  readonly port?: number
  readonly clusterId?: string | null
  readonly wallMs?: number
  readonly clock?: Clock.Clock
  readonly incarnation?: number
  /** Replaces this release's revision. With undefined, the node states none. */
  readonly release?: Pick<PeerIdentity, "revision">
}

/** A node as its peers see it, on a real port of the loopback. */
class TestNode {
  readonly came: Array<Came> = []
  readonly connected: Array<PeerIdentity> = []
  readonly disconnected: Array<number> = []
  readonly ambient = makeAmbient()
  /** The last time that each peer has told. */
  readonly clocks = new Map<number, number | undefined>()
  readonly gone: Array<number> = []
  readonly log: Array<string> = []
  /** A copy of each batch that has arrived, because the next read overwrites those in `came`. */
  readonly batches: Array<Uint8Array> = []
  /** The memory that this node has passed to its sockets, apart from the heads of frames. */
  readonly buffers = new Set<ArrayBufferLike>()
  readonly #watchers: Array<{ readonly until: () => boolean; readonly done: Deferred.Deferred<void> }> = []
  readonly #scope = Scope.makeUnsafe()
  peers!: Peers["Service"]

  readonly handler: PeerHandler = {
    receive: (from, lane, message) => {
      this.came.push({ from, lane, message })
      if (message._tag === "Frame") this.batches.push(...message.batches.map(({ data }) => data.slice()))
      this.#look()
    },
    connected: (peer) => {
      this.connected.push(peer)
      this.#look()
    },
    disconnected: (peer) => {
      this.disconnected.push(peer)
      this.#look()
    },
    exited: (peer) => {
      this.gone.push(peer)
      this.#look()
    },
    drained: () => {}
  }

  static readonly start = async (
    node: number,
    { secret, port = 0, clusterId = null, incarnation, clock, wallMs, release }: NodeWishes = {}
  ): Promise<TestNode> => {
    const self = new TestNode()
    const logger = Logger.make(({ message }) => {
      self.log.push(String(message))
      self.#look()
    })
    const hear = (peer: number, told: ToldTime | undefined) => void self.clocks.set(peer, told?.wallMs)
    const wallClock = {
      ...Context.get(self.ambient, WallClock),
      hear,
      told: () => ({ wallMs: wallMs ?? 0, isVouched: true })
    }
    const layer = PeerLinks.layer({
      host: "127.0.0.1",
      port,
      secret: secret === undefined ? undefined : new TextEncoder().encode(secret),
      identity: () => ({
        node,
        directoryId: `d${node}`,
        clusterId,
        holdsMetadata: false,
        incarnation,
        wallMs,
        ...release
      })
    }).pipe(Layer.provide(Layer.succeed(WallClock, wallClock)), Layer.provide(Logger.layer([logger])))
    const connect: Connect = (options, handlers) =>
      Effect.map(Addresses.defaultValue()(options, handlers), (socket) => ({
        ...socket,
        write: (parts, sent) => {
          for (const part of parts) if (part.length > 1_000) self.buffers.add(part.buffer)
          socket.write(parts, sent)
        }
      }))
    const built = Layer.build(layer).pipe(
      Scope.provide(self.#scope),
      Effect.provideService(Addresses, connect),
      Effect.provide(self.ambient)
    )
    const context = await Effect.runPromise(
      clock === undefined ? built : Effect.provideService(built, Clock.Clock, clock)
    )
    self.peers = await Effect.runPromise(Effect.provide(Peers.use(Effect.succeed), context))
    self.peers.handle(self.handler)
    return self
  }

  reach(...others: ReadonlyArray<readonly [node: number, other: TestNode]>): void {
    this.peers.reach(others.map(([node, other]) => ({ node, host: "127.0.0.1", port: other.peers.port })))
  }

  /** Completes once the condition holds. It is checked after every event of this node. */
  until(condition: () => boolean): Promise<void> {
    const done = Deferred.makeUnsafe<void>()
    this.#watchers.push({ until: condition, done })
    this.#look()
    return Effect.runPromise(Deferred.await(done))
  }

  #look(): void {
    for (const { until, done } of this.#watchers) if (until()) Deferred.doneUnsafe(done, Exit.void)
  }

  readonly stop = (): Promise<void> => Effect.runPromise(Scope.close(this.#scope, Exit.void))
}

const withNodes = async (nodes: ReadonlyArray<TestNode>, use: () => Promise<void>): Promise<void> => {
  try {
    await use()
  } finally {
    for (const node of nodes) await node.stop()
  }
}

const readIndex = (id: number): PeerLanes["raft"] => ({
  _tag: "ReadIndex",
  from: { node: 1, directoryId: "d1" },
  to: { node: 2, directoryId: "d2" },
  term: 7,
  id
})

const frameOf = (data: Uint8Array): PeerLanes["replica"] => ({
  _tag: "Frame",
  topicId: TOPIC,
  partition: 3,
  from: { node: 1, directoryId: "d1" },
  to: { node: 2, directoryId: "d2" },
  epoch: 4,
  session: 2,
  previous: { epoch: 4, offset: 10 },
  end: { epoch: 4, offset: 12 },
  markers: [{ epoch: 4, offset: 10, unclean: false }],
  batches: [{ epoch: 4, baseOffset: 10, endOffset: 12, data }],
  logStartOffset: 0,
  logStartEpoch: 0,
  highWatermark: 9,
  heldByAll: 0,
  uncleanEpoch: -1,
  startState: undefined,
  bulk: false
})

describe("a peer's revision", () => {
  const ADVICE =
    /Node 2 runs a build before 0\.2\.0.* Stop all nodes, and then start them all with the release of node 1/
  const hasLogged = (node: TestNode, start: string) => () =>
    node.log.some((line) => line.startsWith(start) && ADVICE.test(line))

  it.each([6, 7, 8])("may be %i", async (revision) => {
    const [one, two] = [await TestNode.start(1), await TestNode.start(2, { release: { revision } })]
    await withNodes([one, two], async () => {
      one.reach([2, two])
      two.reach([1, one])
      for (const node of [one, two]) await node.until(() => node.connected.length > 0)
      expect([one.connected, two.connected]).toMatchObject([[{ revision }], [{ revision: 7 }]])
    })
  })

  it.each([undefined, 5])("must not be %s, and both nodes log what to do", async (revision) => {
    const [one, two] = [await TestNode.start(1), await TestNode.start(2, { release: { revision } })]
    await withNodes([one, two], async () => {
      one.reach([2, two])
      await one.until(hasLogged(one, "No connection to node 2"))
      await two.until(hasLogged(two, "Rejected a connection"))
      expect(one.peers.outages()).toMatchObject([{ _tag: "peer-rejected", cause: expect.stringMatching(ADVICE) }])
      expect(one.connected).toEqual([])
    })
  })

  it("ends a caller's connections once it is known to be too old, until that node is upgraded", async () => {
    const one = await TestNode.start(1)
    const two = await TestNode.start(2, { incarnation: 1, release: { revision: undefined } })
    const upgraded = await TestNode.start(2, { incarnation: 2 })
    await withNodes([one, two, upgraded], async () => {
      two.reach([1, one])
      await two.until(() => two.connected.length > 0)
      one.reach([2, two])
      await two.until(hasLogged(two, "No connection to node 1"))
      expect(hasLogged(one, "Rejected a connection")()).toBe(true)
      upgraded.reach([1, one])
      await upgraded.until(() => upgraded.connected.length > 0)
    })
  })
})

describe("peers", () => {
  it("closes a connection that keeps sending and never authenticates", async () => {
    const sweeps: Array<() => void> = []
    const real = await Effect.runPromise(Effect.clockWith(Effect.succeed))
    const sleep = () => Effect.callback<void>((resume) => void sweeps.push(() => resume(Effect.void)))
    const node = await TestNode.start(1, { secret: "s", clock: Object.create(real, { sleep: { value: sleep } }) })
    await withNodes([node], async () => {
      const socket = connect(node.peers.port, "127.0.0.1")
        .on("error", () => {})
        .resume()
      await once(socket, "connect")
      // Sends a frame's length, and then one byte of it before each sweep.
      socket.write(Uint8Array.of(0, 0, 15, 0))
      await vi.waitFor(
        () => {
          sweeps.pop()?.()
          if (!socket.destroyed) socket.write(Uint8Array.of(0))
          expect(socket.destroyed).toBe(true)
        },
        { timeout: 30_000 }
      )
    })
  })

  it("carries every lane, whole and in order", async () => {
    const [one, two] = [await TestNode.start(1), await TestNode.start(2)]
    await withNodes([one, two], async () => {
      one.reach([2, two])
      await one.until(() => one.connected.length > 0)
      expect(one.connected).toEqual([expect.objectContaining({ node: 2, directoryId: "d2", clusterId: null })])
      for (let id = 0; id < 500; id++) one.peers.send(2, "raft", readIndex(id))
      one.peers.send(2, "control", {
        _tag: "ForwardWrite",
        id: 1,
        command: { _tag: "DeleteTopic", topicId: TOPIC }
      })
      // Larger than one socket read and than the read buffer.
      const data = new Uint8Array(1_500_000).map((_, i) => i % 251)
      let sent = 0
      for (let i = 0; i < 3; i++) one.peers.send(2, "replica", frameOf(data), () => sent++)
      await two.until(() => two.came.length === 504)
      const raft = two.came.filter(({ lane }) => lane === "raft").map(({ message }) => message)
      expect(raft).toEqual(Array.from({ length: 500 }, (_, id) => readIndex(id)))
      expect(two.came.find(({ lane }) => lane === "control")?.message).toMatchObject({
        command: { _tag: "DeleteTopic", topicId: TOPIC }
      })
      const replicas = two.came.filter(({ lane }) => lane === "replica").map(({ message }) => message)
      expect(replicas.length).toBe(3)
      for (const message of replicas) {
        if (message._tag !== "Frame") throw new Error("a frame became something else")
        expect(Buffer.compare(message.batches[0]!.data, data)).toBe(0)
        expect({ ...message, batches: [] }).toEqual({ ...frameOf(data), batches: [] })
      }
      expect(sent).toBe(3)
    })
  })

  it("reuses the memory of frames with small batches, but only once they are sent", async () => {
    const [one, two] = [await TestNode.start(1), await TestNode.start(2)]
    await withNodes([one, two], async () => {
      one.reach([2, two])
      await one.until(() => one.connected.length > 0)
      let count = 0
      const batchOf = (number: number) => new Uint8Array(2_000).fill(number % 251)
      const send = (batches: number) => {
        for (let i = 0; i < batches; i++) one.peers.send(2, "replica", frameOf(batchOf(count++)))
      }
      for (let round = 0; round < 100; round++) {
        send(20)
        await two.until(() => two.batches.length === count)
      }
      expect(one.buffers.size).toBe(1)
      // Another receiver ends the frame, which then waits for the end of the tick while the next one is built.
      send(1)
      one.peers.send(2, "replica", { ...frameOf(batchOf(count++)), to: { node: 2, directoryId: "new" } })
      await two.until(() => two.batches.length === count)
      // The kernel cannot take these at once, so later frames are built while earlier ones wait.
      for (let tick = 0; tick < 4; tick++) {
        send(2_000)
        await new Promise(setImmediate)
      }
      await two.until(() => two.batches.length === count)
      expect(two.batches.findIndex((batch, i) => Buffer.compare(batch, batchOf(i)) !== 0)).toBe(-1)
    })
  })

  it("reports a broken connection, and reconnects when the peer returns", async () => {
    const [one, two] = [await TestNode.start(1), await TestNode.start(2)]
    const { port } = two.peers
    one.reach([2, two])
    await one.until(() => one.connected.length === 1)
    await two.stop()
    await one.until(() => one.disconnected.length >= 2)
    expect(one.peers.isConnected(2)).toBe(false)
    // A refused connection is stronger evidence than a broken one.
    await one.until(() => one.gone.includes(2))
    let dropped = 0
    one.peers.send(2, "replica", frameOf(new Uint8Array(10)), () => dropped++)
    expect(dropped).toBe(1)
    const again = await TestNode.start(2, { port })
    await withNodes([one, again], async () => {
      await one.until(() => one.connected.length === 2)
      one.peers.send(2, "raft", readIndex(1))
      await again.until(() => again.came.length === 1)
    })
  })

  it("does not report a peer as down while it is connected to this node, whatever its configured address", async () => {
    const [one, two, nowhere] = [await TestNode.start(1), await TestNode.start(2), await TestNode.start(3)]
    const { port } = nowhere.peers
    await nowhere.stop()
    await withNodes([one, two], async () => {
      two.reach([1, one])
      await two.until(() => two.connected.length === 1)
      one.peers.reach([{ node: 2, host: "127.0.0.1", port }])
      await one.until(() => one.log.some((line) => line.includes("connection refused")))
      expect(one.gone).toEqual([])
      await two.stop()
      await one.until(() => one.gone.includes(2))
    })
  })

  it.each([
    ["other secrets", { secret: "a" }, { secret: "b" }, "The cluster secrets of node 1 and node 2 differ"],
    ["one secret", { secret: "a" }, {}, "Only node 1 has a cluster secret: give node 2 the same"],
    ["two clusters", { clusterId: "X" }, { clusterId: "Y" }, "Node 1 belongs to cluster X and node 2 to cluster Y"]
  ])("rejects %s with a message on both sides", async (_, a, b, message) => {
    const [one, two] = [await TestNode.start(1, a), await TestNode.start(2, b)]
    await withNodes([one, two], async () => {
      one.reach([2, two])
      const says = (node: TestNode) => () => node.log.some((line) => line.includes(message))
      if (message.startsWith("Node 1")) {
        // The accepting node detects the mismatch, and the connecting node logs its message.
        await two.until(says(two))
        await one.until(says(one))
      } else {
        await one.until(says(one))
        await two.until(says(two))
      }
      expect(one.connected).toEqual([])
    })
  })

  it("names a wrong address and a node id that is used twice", async () => {
    const [one, two, twin] = [await TestNode.start(1), await TestNode.start(2), await TestNode.start(1)]
    await withNodes([one, two, twin], async () => {
      one.reach([3, two])
      await one.until(() => one.log.some((line) => line.includes("tried to reach node 3 but reached node 2")))
      one.reach([1, twin])
      await one.until(() => one.log.some((line) => line.includes("Two nodes have the id 1")))
    })
  })

  it("rejects a clone of a running node, and keeps the process at the node's address", async () => {
    const one = await TestNode.start(1)
    const [two, clone] = [await TestNode.start(2, { incarnation: 1 }), await TestNode.start(2, { incarnation: 2 })]
    const isRejection = (line: string): boolean => line.includes("Two processes run as node 2")
    await withNodes([one, two, clone], async () => {
      one.reach([2, two])
      two.reach([1, one])
      await one.until(() => one.connected.length === 1)
      await two.until(() => two.connected.length === 1)
      clone.reach([1, one])
      await clone.until(() => clone.log.some(isRejection))
      await two.until(() => two.peers.isConnected(1))
      expect([one.log.some(isRejection), two.log.some(isRejection)]).toEqual([true, false])
    })
  })

  it("closes a connection that uses another protocol, and serves the others", async () => {
    const [one, two] = [await TestNode.start(1), await TestNode.start(2)]
    await withNodes([one, two], async () => {
      const { connect } = await import("node:net")
      const stranger = connect(two.peers.port, "127.0.0.1", () => stranger.write("GET / HTTP/1.1\r\n\r\n"))
      const closed = new Promise<void>((resolve) => stranger.on("close", () => resolve()))
      stranger.on("error", () => {})
      stranger.resume()
      await closed
      expect(two.log.join()).toContain("does not use the chronik-effect peer protocol")
      one.reach([2, two])
      await one.until(() => one.connected.length === 1)
    })
  })

  it("keeps retrying an address that does not respond", async () => {
    const mute = createServer(() => {}).listen(0, "127.0.0.1")
    await new Promise((resolve) => mute.once("listening", resolve))
    const address = mute.address()
    const one = await TestNode.start(1)
    await withNodes([one], async () => {
      if (address === null || typeof address === "string") throw new Error("no port")
      one.peers.reach([{ node: 2, host: "127.0.0.1", port: address.port }])
      await one.until(() => one.log.some((line) => line.includes("did not respond to the handshake")))
    })
    mute.close()
  })

  it("follows the latest peer list, even if it arrives while a peer is being removed", async () => {
    const nodes = await Promise.all([1, 2, 3, 4].map((node) => TestNode.start(node)))
    const [one, two, three, four] = nodes as [TestNode, TestNode, TestNode, TestNode]
    await withNodes(nodes, async () => {
      one.reach([2, two])
      await one.until(() => one.connected.length === 1)
      // As a node does if it receives new metadata at the same moment.
      one.peers.handle({ ...one.handler, disconnected: () => one.reach([3, three], [4, four]) })
      one.reach([3, three])
      const links = (node: number) =>
        Context.get(one.ambient, Fibers).list({ limit: 9, search: `to node ${node}` }).fibers.length
      expect([links(2), links(3), links(4)]).toEqual([0, 2, 2])
    })
  })

  it("reaches a peer that starts late as soon as that peer connects, whatever the backoff", async () => {
    const free = await TestNode.start(2)
    const { port } = free.peers
    await free.stop()
    // The first node's clock is frozen, so its own backoff never expires.
    const real = await Effect.runPromise(Effect.clockWith(Effect.succeed))
    const clock: Clock.Clock = Object.create(real, { sleep: { value: () => Effect.never } })
    const one = await TestNode.start(1, { clock })
    await withNodes([one], async () => {
      one.peers.reach([{ node: 2, host: "127.0.0.1", port }])
      await one.until(() => one.log.filter((line) => line.includes("No connection to node 2")).length === 2)
      const two = await TestNode.start(2, { port })
      await withNodes([two], async () => {
        two.reach([1, one])
        await one.until(() => one.connected.length > 0)
      })
    })
  })
})

it("keeps the clock of a peer that is down, and forgets that of a removed node", async () => {
  const [one, two] = [await TestNode.start(1), await TestNode.start(2, { wallMs: 5 })]
  await withNodes([one, two], async () => {
    one.reach([2, two])
    two.reach([1, one])
    await two.until(() => two.connected.length > 0)
    two.peers.send(1, "raft", { ...readIndex(1), from: readIndex(1).to, to: readIndex(1).from })
    await one.until(() => one.came.length > 0)
    await two.stop()
    await one.until(() => one.gone.length > 0)
    expect([...one.clocks]).toEqual([[2, 5]])
    one.reach()
    expect([...one.clocks]).toEqual([[2, undefined]])
  })
})
