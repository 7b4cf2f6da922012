import { type CatchUpReader, CatchUpThrottle, CHUNK_BYTES } from "@chronik-effect/server/replication/CatchUpThrottle.ts"
import { describe, expect, it } from "vitest"
import { afterNextPoll, EventLoopTick } from "../../src/io/process/EventLoopTick.ts"

const rounds = async (count: number): Promise<void> => {
  for (let i = 0; i < count; i++) await new Promise<void>((resolve) => afterNextPoll(resolve))
}

/** The part of a node that reads for peers. All follow-up work runs at the end of the same event-loop tick. */
class Node {
  readonly reads = new CatchUpThrottle()
  readonly readable = new Map<Log, number>()
  readonly #turn = new EventLoopTick()
  #scheduled = false
  turns = 0

  wake(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    this.#turn.add(this)
  }

  onTickEnd(): void {
    this.#scheduled = false
    if (this.turns++ > 100_000) throw new Error("a turn that never ends")
    const readable = [...this.readable]
    this.readable.clear()
    for (const [log, peer] of readable) if (log.send(peer)) readable.push([log, peer])
  }
}

/** A log with more to send than the budget allows. It reads whenever it may. */
class Log implements CatchUpReader {
  readonly #node: Node
  pieces = 0

  constructor(node: Node) {
    this.#node = node
  }

  readable(peer: number): void {
    this.#node.readable.set(this, peer)
    this.#node.wake()
  }

  send(peer: number): boolean {
    if (this.pieces === 1_000 || !this.#node.reads.mayRead(this, peer)) return false
    this.#node.reads.recordRead(CHUNK_BYTES)
    this.pieces++
    return true
  }
}

describe("catch-up data for replicas", () => {
  it("is sent in one tick if a follower lacks a little of many logs, though not of thousands", () => {
    const node = new Node()
    let served = 0
    for (let log = new Log(node); served < 5_000 && node.reads.mayRead(log, 3); log = new Log(node), served++) {
      node.reads.recordRead(170)
    }
    expect(served).toBeGreaterThan(200)
    expect(served).toBeLessThan(1_000)
  })

  it.each([1, 2, 40, 64])("is bounded per tick, and all %i logs make progress", async (count) => {
    const node = new Node()
    const logs = Array.from({ length: count }, () => new Log(node))
    const sum = () => logs.reduce((total, { pieces }) => total + pieces, 0)
    for (const log of logs) log.readable(3)
    for (let i = 0; i < 400; i++) {
      const before = sum()
      await rounds(1)
      expect(sum() - before).toBeLessThanOrEqual(4)
    }
    expect(Math.min(...logs.map(({ pieces }) => pieces))).toBeGreaterThan(5)
  })
})
