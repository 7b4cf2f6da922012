import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Batches } from "@chronik-effect/core/proposer/Batches.ts"
import { type Waiter, WaiterQueue } from "@chronik-effect/core/proposer/WaiterQueue.ts"
import { describe, expect, it } from "vitest"

/** A batch proposer with three partitions. Offsets rise across all of them. */
class Proposer {
  readonly batches = new Batches()
  readonly queues = [0, 1, 2].map(() => new WaiterQueue<Waiter>(this.batches))
  readonly results = new Map<number, ErrorCode>()
  sequence = 0
  offset = 0

  open(): void {
    this.batches.open(++this.sequence, 0)
  }

  append(partition: number, isPatient = false): void {
    if (!this.batches.hasUnwritten) this.open()
    this.batches.add()
    const endOffset = ++this.offset
    const complete = (errorCode: ErrorCode): void => {
      expect(this.results.has(endOffset), "an append has one result").toBe(false)
      this.results.set(endOffset, errorCode)
    }
    this.queues[partition]!.push({ endOffset, isPatient, batch: undefined, complete })
  }

  /** Ends the tick, and returns the batch that is written. */
  tick(): number | undefined {
    this.batches.tickEnded()
    return this.batches.write(true)?.sequence
  }

  get states(): string {
    return [...this.batches.inFlight()].map(({ sequence, state }) => `${sequence} ${state}`).join(", ")
  }
}

describe("closing", () => {
  it("closes a batch at the end of the tick, and not before", () => {
    const proposer = new Proposer()
    expect(proposer.tick()).toBeUndefined()
    proposer.append(0)
    expect([proposer.batches.write(false), proposer.states]).toEqual([undefined, "1 open"])
    expect([proposer.tick(), proposer.states]).toEqual([1, "1 syncing"])
  })

  it.each<[string, (proposer: Proposer) => void]>([
    ["a request of a sender that waits", (proposer) => proposer.append(1)],
    ["a record without a request, such as a proposed batch or a metadata entry", ({ batches }) => batches.add()],
    ["the timer", ({ batches }) => batches.endHold()],
    [
      "a full block",
      (proposer) => {
        proposer.open()
        proposer.append(1, true)
      }
    ]
  ])("holds the records of streaming senders until %s", (_, end) => {
    const proposer = new Proposer()
    for (const partition of [0, 1]) {
      proposer.append(partition, true)
      expect([proposer.tick(), proposer.batches.held?.sequence]).toEqual([undefined, 1])
    }
    end(proposer)
    expect([proposer.batches.held, proposer.tick()]).toEqual([undefined, 1])
  })

  it("lets a batch that has waited for the disk take the records of the whole tick", () => {
    const proposer = new Proposer()
    proposer.append(0)
    proposer.batches.tickEnded()
    expect([proposer.batches.write(false), proposer.states]).toEqual([undefined, "1 ready"])
    proposer.append(1)
    expect(proposer.batches.write(true)).toMatchObject({ sequence: 1, records: 2 })
  })

  it("writes a full batch before the tick is over", () => {
    const proposer = new Proposer()
    expect(proposer.batches.held).toBeUndefined()
    proposer.append(0)
    proposer.open()
    expect([proposer.batches.write(false)?.sequence, proposer.states]).toEqual([1, "1 syncing, 2 ready"])
  })

  it("never holds a batch without records, or one that the replicators already have", () => {
    const proposer = new Proposer()
    proposer.open()
    proposer.batches.tickEnded()
    proposer.append(0, true)
    expect([proposer.batches.held, proposer.states]).toEqual([undefined, "1 ready"])
  })
})

describe("following", () => {
  it("keeps a batch until both the local disk and a quorum have it, in either order", () => {
    const proposer = new Proposer()
    for (const partition of [0, 1]) {
      proposer.append(partition)
      proposer.tick()
    }
    proposer.batches.synced(1)
    proposer.queues[1]!.completeBelow(2)
    proposer.append(2)
    expect([proposer.states, proposer.batches.size]).toEqual(["1 replicating, 2 syncing, 3 open", 3])
    proposer.queues[2]!.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    proposer.tick()
    for (const sequence of [2, 3]) proposer.batches.synced(sequence)
    expect(proposer.states).toBe("1 replicating")
    proposer.queues[0]!.completeBelow(1)
    expect([proposer.states, proposer.results.size]).toEqual(["", 3])
  })

  it("lets a partition without a quorum keep only its own batch, until the leadership is lost", () => {
    const proposer = new Proposer()
    proposer.append(0)
    for (let i = 0; i < 100; i++) {
      proposer.append(1)
      proposer.batches.synced(proposer.tick()!)
      proposer.queues[1]!.completeBelow(proposer.offset)
    }
    expect([proposer.states, proposer.results.size]).toEqual(["1 replicating", 100])
    proposer.queues[0]!.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect([proposer.states, proposer.results.get(1)]).toEqual(["", ErrorCode.NOT_LEADER_OR_FOLLOWER])
  })

  it("names the oldest batch that is not durable, whether or not it is written", () => {
    const proposer = new Proposer()
    proposer.append(0)
    proposer.tick()
    proposer.append(0)
    expect(proposer.batches.oldestUnsynced?.sequence).toBe(1)
    proposer.batches.synced(1)
    expect(proposer.batches.oldestUnsynced?.sequence).toBe(2)
  })

  it("rejects an fsync out of order, and a record for a written batch", () => {
    const proposer = new Proposer()
    proposer.append(0)
    proposer.tick()
    expect(() => proposer.batches.add()).toThrow("a written batch must not take records")
    expect(() => proposer.batches.synced(2)).toThrow("batches must become durable in the order of their writes")
  })

  it.each([1, 2, 3])("keeps no batch that is durable and has no waiter, with seed %i", (seed) => {
    const random = new Prng(seed)
    const proposer = new Proposer()
    const { batches, queues } = proposer
    let written = 0
    let durable = 0
    const steps = [
      () => proposer.append(random.below(3), random.chance(0.7)),
      () => proposer.append(random.below(3), true),
      () => random.chance(0.2) && proposer.open(),
      () => batches.endHold(),
      () => {
        written = proposer.tick() ?? written
      },
      () => durable < written && batches.synced(++durable),
      () => queues[random.below(3)]!.completeBelow(proposer.offset - random.below(10)),
      () => random.chance(0.1) && queues[random.below(3)]!.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    ]
    for (let i = 0; i < 2_000; i++) {
      steps[random.below(steps.length)]!()
      const inFlight = [...batches.inFlight()]
      const waiting = proposer.offset - proposer.results.size
      expect(inFlight.reduce((sum, { waiters }) => sum + waiters, 0)).toBe(waiting)
      expect(inFlight.filter(({ sequence }) => sequence > durable).length).toBe(proposer.sequence - durable)
      expect(inFlight.some(({ sequence, waiters }) => sequence <= durable && waiters === 0)).toBe(false)
    }
    expect(durable).toBeGreaterThan(100)
  })
})
