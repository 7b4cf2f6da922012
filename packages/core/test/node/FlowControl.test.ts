/** A seeded simulation of one replicator, a link with a rate and a delay, and a follower's disk. */
import { expect, it } from "vitest"
import { Prng } from "../../src/base/Prng.ts"
import { NEW_WINDOWS, QUEUE_MS, SendWindow, WINDOW_BYTES_MIN } from "../../src/node/SendWindow.ts"
import { exchange, type Message, Node } from "./MemoryNodes.ts"

const STEP_MS = 5
const PLAIN = { bytesPerMs: 2_000, delayMs: 20, syncMs: 5, batchBytes: 50_000, partitions: 8 }

/** Node 1 leads, node 2 is next to it, and node 3 is behind the link. */
class LinkedNodes {
  readonly nodes = [new Node(1), new Node(2), new Node(3)] as const
  readonly shape: typeof PLAIN
  nowMs = 0
  sentBatches = 0
  probes = 0
  emptyMs = 0
  queueMsMax = 0
  isTwoDown = false
  isLost = (_: Message) => false
  readonly #there: Array<[number, Message]> = []
  readonly #back: Array<[number, Message]> = []
  #syncing: Array<() => void> = []

  constructor(shape = PLAIN) {
    this.shape = { ...shape }
    // The last partition has no backlog.
    for (const node of this.nodes) node.createTopic(Array.from({ length: shape.partitions + 1 }, () => [1, 2, 3]))
    for (const { shell } of this.nodes[0].hostedReplicas.hosted.values()) shell.batchBytes = shape.batchBytes
    exchange(this.nodes)
  }

  /** Node 3 misses what the link carries in this time. Returns the number of batches. */
  miss(ms: number): number {
    const { bytesPerMs, batchBytes, partitions } = this.shape
    const batches = Math.ceil((ms * bytesPerMs) / batchBytes)
    for (let i = 0; i < batches; i++) this.nodes[0].append(i % partitions, batchBytes)
    exchange(this.nodes.slice(0, 2))
    this.nowMs += 5_000
    this.nodes[0].hostedReplicas.senderTo(3).disconnected()
    return batches
  }

  lag(partition: number): number {
    return this.nodes[0].hosted(partition).replica.logEndOffset - this.nodes[2].hosted(partition).replica.logEndOffset
  }

  /** Returns the time until node 3 has all partitions with a backlog, from `first` on. */
  catchUp(each = () => {}, first = 0): number {
    const startMs = this.nowMs
    for (let partition = first; partition < this.shape.partitions; partition++) {
      while (this.lag(partition) > 0 && this.nowMs < startMs + 100_000) {
        each()
        this.step()
      }
    }
    return this.nowMs - startMs
  }

  step(): void {
    const [leader, two, three] = this.nodes
    this.nowMs += STEP_MS
    for (const node of this.nodes) node.nowMs = this.nowMs
    for (const message of exchange(this.isTwoDown ? [leader] : [leader, two], ...this.#arrived(this.#back))) {
      if (message.to.node === 3) this.#carry(message)
    }
    if (this.nowMs % this.shape.syncMs === 0) {
      for (const durable of this.#syncing) durable()
      this.#syncing = [...three.hostedReplicas.hosted.values()].map((hosted) => {
        const { written } = hosted.shell
        return () => three.hostedReplicas.durable(hosted, written)
      })
    }
    for (const one of three.receive(...this.#arrived(this.#there)))
      this.#back.push([this.nowMs + this.shape.delayMs, one])
  }

  #carry(message: Message): void {
    const { batchBytes, bytesPerMs, delayMs } = this.shape
    const parts = message._tag === "Proposal" ? message.entries : message._tag === "Frame" ? [message] : []
    const batches = parts.flatMap((part) => part.batches).length
    this.sentBatches += batches
    if (batches === 0) this.probes++
    this.queueMsMax = Math.max(this.queueMsMax, this.emptyMs - this.nowMs)
    this.emptyMs = Math.max(this.emptyMs, this.nowMs) + (batches * batchBytes) / bytesPerMs
    if (!this.isLost(message)) this.#there.push([this.emptyMs + delayMs, message])
  }

  #arrived(queue: Array<[number, Message]>): Array<Message> {
    return queue.splice(0, queue.filter(([ms]) => ms <= this.nowMs).length).map(([, message]) => message)
  }
}

it.each(Array.from({ length: 30 }, (_, seed) => seed))("seed %i: a catch-up fills the link, and no more", (seed) => {
  const random = new Prng(seed)
  const shape = {
    bytesPerMs: random.pick([125, 500, 2_000, 12_500]),
    delayMs: random.pick([0, 5, 20, 80]),
    syncMs: random.pick([5, 5, 20, 150]),
    batchBytes: random.pick([30_000, 250_000, 1_000_000]),
    partitions: random.pick([2, 5, 24])
  }
  const world = new LinkedNodes(shape)
  const batches = world.miss(20_000)
  const batchMs = shape.batchBytes / shape.bytesPerMs
  expect((batches * batchMs) / world.catchUp()).toBeGreaterThan(0.85)
  expect(world.sentBatches).toBe(batches)
  const roundTripMs = 2 * (shape.delayMs + shape.syncMs) + Math.max(batchMs, WINDOW_BYTES_MIN / shape.bytesPerMs)
  expect(world.queueMsMax).toBeLessThan(QUEUE_MS + 2.5 * roundTripMs)
})

it("the queue shrinks when the link gets slower, and nothing is sent twice", () => {
  const world = new LinkedNodes({ ...PLAIN, bytesPerMs: 12_000 })
  const batches = world.miss(6_000)
  while (world.sentBatches < batches / 2) world.step()
  world.shape.bytesPerMs = 2_000
  world.probes = 0
  while (world.sentBatches < 0.8 * batches) world.step()
  // Requests that wait for seconds behind others are not overdue.
  expect([world.queueMsMax > 1_500, world.probes]).toEqual([true, 0])
  world.queueMsMax = 0
  world.catchUp()
  expect(world.queueMsMax).toBeLessThan(3 * QUEUE_MS)
  expect(world.sentBatches).toBe(batches)
})

it("new records keep their share of the link, and catch-up gets the rest", () => {
  const world = new LinkedNodes()
  world.miss(6_000)
  let lagMax = 0
  const tookMs = world.catchUp(() => {
    if (world.nowMs % 50 === 0) world.nodes[0].append(PLAIN.partitions, PLAIN.batchBytes)
    if (world.sentBatches > 150) lagMax = Math.max(lagMax, world.lag(PLAIN.partitions))
  })
  expect(tookMs).toBeLessThan(13_000)
  expect(lagMax * 50).toBeLessThan(4 * QUEUE_MS)
})

it("producers that exceed the link neither stop a catch-up nor build a long queue", () => {
  const world = new LinkedNodes()
  world.miss(500)
  const tookMs = world.catchUp(() => world.nodes[0].append(PLAIN.partitions, PLAIN.batchBytes))
  expect(tookMs).toBeLessThan(10_000)
  expect(world.queueMsMax).toBeLessThan(2 * NEW_WINDOWS * QUEUE_MS)
})

it("a window that is full of new records still takes one catch-up request at a time", () => {
  const window = new SendWindow<string>(() => "awaited", Number.POSITIVE_INFINITY, 500)
  window.sent(0, "new", NEW_WINDOWS * WINDOW_BYTES_MIN, false)
  expect([window.takesNew(0), window.takesCatchUp(0), window.takesCatchUp(1)]).toEqual([false, true, false])
  window.sent(0, "old", 1, true)
  expect(window.takesCatchUp(0)).toBe(false)
})

it("a burst that the others have committed stays within one window, so that other writes need not wait for it", () => {
  const world = new LinkedNodes()
  world.miss(8_000)
  world.nowMs = 100
  world.catchUp()
  expect(world.queueMsMax).toBeLessThan(3 * QUEUE_MS)
})

it("a partition that cannot commit without the peer catches up first", () => {
  const world = new LinkedNodes({ ...PLAIN, batchBytes: 1_000_000, partitions: 60 })
  const [leader] = world.nodes
  world.miss(90_000)
  while (world.sentBatches < 5) world.step()
  world.isTwoDown = true
  leader.hostedReplicas.senderTo(2).disconnected()
  leader.append(59, 1_000_000)
  for (let ms = 0; ms < 4_000; ms += STEP_MS) world.step()
  expect(leader.hosted(59).replica.highWatermark).toBe(4)
})

it("a replica that stops responding does not keep its place in the window", () => {
  const world = new LinkedNodes({ ...PLAIN, batchBytes: 1_000_000 })
  world.miss(8_000)
  world.isLost = (message) => world.sentBatches > 0 && message._tag === "Frame" && message.partition === 0
  expect(world.catchUp(undefined, 1)).toBeLessThan(11_000)
})

it("a lost request is repaired while the peer makes progress with others", () => {
  const world = new LinkedNodes()
  world.miss(10_000)
  while (world.sentBatches < 50) world.step()
  world.isLost = (message) => message._tag === "Proposal"
  world.nodes[0].append(PLAIN.partitions, PLAIN.batchBytes)
  for (let ms = 0; ms < 3_000; ms += STEP_MS) world.step()
  expect([world.lag(PLAIN.partitions), world.lag(0) > 0]).toEqual([0, true])
})

it("reads from disk keep their place in the window, until they end or fail", () => {
  const world = new LinkedNodes({ ...PLAIN, partitions: 20 })
  world.miss(1_000)
  const { hostedReplicas } = world.nodes[0]
  const all = [...hostedReplicas.hosted.values()]
  const reading = () => {
    for (let ms = 0; ms < 200; ms += STEP_MS) world.step()
    return all.filter(({ shell }) => shell.isReading()).map(({ replica }) => replica.partition)
  }
  for (const { shell } of all) shell.disk = "cold"
  expect(reading()).toEqual([0, 1, 2, 3])
  all[0]!.shell.disk = "failed"
  expect([reading(), world.sentBatches]).toEqual([[1, 2, 3, 4], 0])
  all[1]!.shell.disk = "cached"
  hostedReplicas.sendable(all[1]!, 3)
  world.step()
  expect(world.sentBatches).toBe(1)
})
