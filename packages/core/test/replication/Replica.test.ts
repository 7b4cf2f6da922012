import { describe, expect, it } from "vitest"
import { AFTER_MERGED_MIN } from "../../src/log/LeaderEpochs.ts"
import { type Assignment, defaultReplicaOptions, type ReplicaOptions } from "../../src/replication/Assignment.ts"
import { ORIGIN } from "../../src/replication/OffsetAndEpoch.ts"
import type { ReplicaEvent } from "../../src/replication/Output.ts"
import { Replica } from "../../src/replication/Replica.ts"
import { isFrame, type Message, type Node, ReplicaSet, type Write } from "./ReplicaSet.ts"

class Bench {
  readonly writes: Array<readonly [string, Write]> = []
  readonly sent: Array<Message> = []
  readonly events: Array<readonly [string, ReplicaEvent]> = []
  readonly world: ReplicaSet
  readonly assignment: Assignment

  constructor(options: Partial<ReplicaOptions> = {}) {
    this.world = new ReplicaSet(
      ["A", "B", "C"],
      { ...defaultReplicaOptions, highWatermarkDelayMs: 0, ...options },
      {
        write: (node, write) => this.writes.push([node.name, write]),
        send: (message) => this.sent.push(message),
        event: (node, event) => this.events.push([node.name, event])
      }
    )
    const counted = this.world.nodes.map((node) => node.id)
    const leader = counted[0]!
    this.assignment = {
      epoch: 0,
      configVersion: 0,
      leader,
      unclean: false,
      counted,
      learners: [],
      minInSync: 1,
      mayLead: true
    }
    for (const node of this.world.nodes) node.live.assign(0, this.assignment)
    this.world.settle()
  }

  node(name: string): Node {
    return this.world.node(name)
  }
  elect(epoch: number, name: string): void {
    for (const node of this.world.nodes) node.live.promise(this.world.now, epoch)
    this.world.settle()
    for (const node of this.world.nodes) {
      node.live.assign(this.world.now, { ...this.assignment, epoch, leader: this.node(name).id })
    }
  }
  eventsOf(name: string, from = 0): ReadonlyArray<string> {
    return this.events.slice(from).flatMap(([node, event]) => (node === name ? [event._tag] : []))
  }
}

describe("Replica", () => {
  it.each([
    ["its first record", ({ world }: Bench) => world.append(world.node("A"), 1, true)],
    ["a delay", ({ world }: Bench) => world.pass(100)]
  ])("probes the followers of a new partition after %s", (_, trigger) => {
    const bench = new Bench({ firstProbeDelayMs: 100 })
    const leader = bench.node("A").live
    expect([bench.sent, leader.nextDeadline()]).toEqual([[], 100])
    trigger(bench)
    bench.world.settle()
    expect([leader.confirmed, leader.nextDeadline()]).toEqual([true, Number.POSITIVE_INFINITY])
  })

  it("probes the target of a transfer without that delay, because appends are paused", () => {
    const leader = new Bench({ firstProbeDelayMs: 100 }).node("A").live
    leader.transfer(0, 2)
    expect([2, 3].map((node) => leader.planSend(0, node, 0)?.node)).toEqual([2, undefined])
  })

  it.each([0, 700])("has a limited number of epochs in flight, with %i offsets compacted", (compacted) => {
    const { world, assignment } = new Bench()
    const [a, b] = [world.node("A"), world.node("B")]
    for (let epoch = 1; epoch <= 1_500; epoch++) {
      for (const { live } of [a, b]) live.promise(0, epoch)
      for (const { live } of [a, b]) live.assign(0, { ...assignment, epoch })
      world.append(a, 1, false)
      world.settle([a, world.node("C")])
    }
    a.compact(compacted, true)
    a.live.disconnected(0, b.id.node)
    world.settle([a, b], [a])
    b.sync()
    world.settle([a, b], [a])
    expect(b.model.end).toBeGreaterThan(0)
    expect(b.model.end).toBeLessThanOrEqual(AFTER_MERGED_MIN)
    world.settle([a, b])
    expect([b.model.end, b.model.contents(1_500)]).toEqual([1_500, a.model.contents(1_500)])
  })

  it("leaves an epoch before it reports the next (rule 5)", () => {
    const bench = new Bench()
    const from = bench.events.length
    bench.elect(1, "A")
    expect(bench.eventsOf("A", from)).toEqual(["LeftEpoch", "PromiseAhead", "Promised", "Leads"])
  })

  it("sends nothing and confirms nothing once it has promised a newer epoch (rule 9)", () => {
    const { world, ...bench } = new Bench()
    const a = world.node("A")
    world.append(a, 3, false)
    const plan = a.live.planSend(0, 1, 0)!
    expect(plan).toMatchObject({ node: 1, from: 0, limit: 3, bulk: false, watermarkOnly: false })
    const writes = bench.writes.length
    a.live.promise(0, 1)
    expect(bench.writes.slice(writes).map(([, write]) => write._tag)).toEqual(["Promise"])
    expect(a.live.confirmSend(0, plan, 3, 3, a.model.batches)).toBeUndefined()
    expect(a.live.planSend(0, 2, 0)).toBeUndefined()
    expect(a.live.append(0, 1, undefined)).toEqual({ _tag: "Refused", reason: "not-leader" })
  })

  it("planning changes nothing, and an outdated plan is rejected", () => {
    const { world } = new Bench()
    const a = world.node("A")
    world.append(a, 3, false)
    const plan = a.live.planSend(0, 1, 0)!
    expect(a.live.planSend(0, 1, 0)).toEqual(plan)
    expect(a.live.progress(1)).toMatchObject({ mode: "replicate", next: ORIGIN, inflightBytes: 0 })
    expect(a.live.confirmSend(0, plan, 3, 30, a.model.batches)).toMatchObject({ end: { epoch: 0, offset: 3 } })
    expect(a.live.progress(1)).toMatchObject({ next: { epoch: 0, offset: 3 }, inflightBytes: 30 })
    expect(a.live.confirmSend(0, plan, 3, 30, a.model.batches)).toBeUndefined()
    a.live.disconnected(0, 1)
    expect(a.live.progress(1)).toMatchObject({ mode: "probe", next: ORIGIN, inflightBytes: 0 })
  })

  it("limits in-flight bytes and requests per follower, and delays no other follower", () => {
    const { world } = new Bench({ inflightBytesMax: 10, inflightRequestsMax: 3 })
    const a = world.node("A")
    for (let i = 0; i < 8; i++) world.append(a, 6, false)
    a.sendable.clear()
    expect(world.sendTo(a, 1, 1, 0)).toBe(true)
    expect(a.live.planSend(0, 1, 0)).toMatchObject({ maxBytes: 4 })
    expect(world.sendTo(a, 1, 1, 0)).toBe(true)
    expect(a.live.planSend(0, 1, 0)).toBeUndefined()
    expect(world.sendTo(a, 2, 1, 0)).toBe(true)
    world.settle()
    expect(world.nodes.map((node) => node.live.highWatermark)).toEqual([48, 48, 48])
  })

  it("keeps followers in sync and learners caught up if they lag slightly under steady load", () => {
    const bench = new Bench({ lagTimeMaxMs: 1_000 })
    const { world, assignment } = bench
    const [a, b, c] = world.nodes
    const [learner, counted] = [c!.id, [a!.id, b!.id]]
    a!.live.assign(0, { ...assignment, configVersion: 1, counted, learners: [learner] })
    const each = 2_000
    for (let ms = 1; ms < 5_000; ms++) {
      a!.live.append(ms, each, undefined)
      a!.live.tick(ms)
      // Both followers respond every millisecond, acknowledging the log as it was 5 ms earlier.
      const verified = { epoch: 0, offset: Math.max(0, ms - 5) * each }
      for (const { id } of [b!, c!]) {
        const { session } = id === learner ? { session: 1 } : { session: 0 }
        const response = { topicId: a!.live.topicId, partition: 0, from: id, to: a!.id, epoch: 0, session, verified }
        a!.live.receive(ms, { _tag: "Acknowledgement", ...response, highWatermark: 0, logStartOffset: 0 })
      }
    }
    expect(a!.live.isr).toEqual([0, 1])
    expect(bench.eventsOf("A")).toContain("CaughtUp")
  })

  it("reports a peer as sendable once, until the next plan", () => {
    const { world } = new Bench()
    const a = world.node("A")
    const counted: Array<number> = []
    const replica = new Replica<string>(
      a.id,
      "t",
      0,
      { markers: [{ ...ORIGIN, unclean: false }], logStartOffset: 0, logEndOffset: 0, highWatermark: 0, promised: 0 },
      defaultReplicaOptions,
      {
        write: () => undefined,
        send: () => undefined,
        event: (_replica, event) => {
          if (event._tag === "Sendable") counted.push(event.peer)
        }
      }
    )
    const counts = world.nodes.map((node) => node.id)
    replica.assign(0, {
      epoch: 0,
      configVersion: 0,
      leader: a.id,
      unclean: false,
      counted: counts,
      learners: [],
      minInSync: 1,
      mayLead: true
    })
    for (let i = 0; i < 5; i++) replica.append(0, 1, undefined)
    expect(counted).toEqual([1, 2])
  })

  it("periodically records the high watermark after the data that it covers (rule 3)", () => {
    const { world, ...bench } = new Bench({ highWatermarkNoteOffsets: 5 })
    const a = world.node("A")
    for (let i = 0; i < 6; i++) {
      world.append(a, 2, false)
      world.settle()
    }
    for (const name of ["A", "B", "C"]) {
      let end = 0
      const notes: Array<number> = []
      for (const [node, write] of bench.writes) {
        if (node !== name) continue
        if (write._tag === "Append") end = write.batch.endOffset
        if (write._tag === "Batches") end = write.batches.at(-1)!.endOffset
        if (write._tag !== "HighWatermark") continue
        expect(write.offset).toBeLessThanOrEqual(end)
        notes.push(write.offset)
      }
      expect(notes).toEqual([6, 12])
    }
  })

  it("ignores what is not meant for it: topic, directory, sender, older assignments", () => {
    const { world, ...bench } = new Bench()
    const [a, b] = [world.node("A"), world.node("B")]
    world.append(a, 2, false)
    world.send(a)
    const frame = world.network.filter(isFrame).find((one) => one.to.node === 1)!
    const before = bench.writes.length
    b.live.receive(0, { ...frame, topicId: "u" })
    b.live.receive(0, { ...frame, to: { ...frame.to, directoryId: "other" } })
    b.live.receive(0, { ...frame, from: world.node("C").id })
    b.live.receive(0, { ...frame, end: { epoch: 0, offset: 1 } })
    expect(bench.writes.length).toBe(before)
    b.live.receive(0, frame)
    expect(bench.writes.length).toBe(before + 1)

    b.live.assign(0, { ...bench.assignment, epoch: 3, configVersion: 2 })
    b.live.assign(0, { ...bench.assignment, epoch: 2, configVersion: 9 })
    b.live.assign(0, { ...bench.assignment, epoch: 3, configVersion: 1, leader: b.id })
    expect([b.live.epoch, b.live.role]).toEqual([3, "follower"])
  })

  it("steps down only if a replica that it sends to rejects it", () => {
    const bench = new Bench()
    const { world } = bench
    const a = world.node("A")
    const rejection = { _tag: "Refusal", topicId: "t", partition: 0, to: a.id, epoch: 0, promised: 4 } as const
    a.live.receive(0, { ...rejection, from: { node: 1, directoryId: "other" } })
    a.live.receive(0, { ...rejection, from: world.node("B").id, promised: 0 })
    a.live.receive(0, { ...rejection, from: world.node("B").id, epoch: 7 })
    expect(a.live.role).toBe("leader")
    const from = bench.events.length
    a.live.receive(0, { ...rejection, from: world.node("B").id })
    expect(bench.eventsOf("A", from)).toEqual(["LeftEpoch", "PromiseAhead"])
    // Not again in this epoch, whatever is assigned within it.
    a.live.assign(0, { ...bench.assignment, configVersion: 1 })
    expect(a.live.role).toBe("none")
  })

  it("backs off from an unresponsive peer, and resumes immediately once it responds", () => {
    const { world, assignment } = new Bench({ lagTimeMaxMs: 1e9 })
    const a = world.node("A")
    world.node("B").crash(0)
    world.node("C").crash(0)
    a.live.disconnected(0, 1)
    a.live.disconnected(0, 2)
    const waits: Array<number> = []
    for (let i = 0; i < 6; i++) {
      world.settle()
      const due = a.live.nextDeadline()
      waits.push(due - world.now)
      world.pass(due - world.now)
    }
    expect(waits).toEqual([500, 1000, 2000, 4000, 4000, 4000])

    const b = world.node("B")
    b.start()
    b.live.assign(world.now, assignment)
    world.settle()
    expect(a.live.progress(1)).toMatchObject({ mode: "replicate" })
    b.crash(0)
    a.live.disconnected(world.now, 1)
    world.send(a)
    expect(a.live.nextDeadline() - world.now).toBe(500)
  })

  it("pauses before resending what a follower cannot accept", () => {
    const { world } = new Bench()
    const a = world.node("A")
    a.live.disconnected(0, 1)
    for (let i = 0; i < 3; i++) world.append(a, 2, false)
    let frames = 0
    const exchange = (): void => {
      for (let round = 0; round < 50; round++) {
        world.send(a, 1)
        for (const node of world.nodes) node.sync()
        for (const message of world.network.splice(0)) {
          const bad =
            isFrame(message) && message.to.node === 1 && message.end.offset === 2 && message.batches.length > 0
          if (isFrame(message) && message.to.node === 1) frames++
          if (!bad) world.deliver(message)
        }
      }
    }
    exchange()
    expect(frames).toBeLessThan(12)
    const before = frames
    world.pass(defaultReplicaOptions.retryMs)
    exchange()
    expect(frames).toBeGreaterThan(before)
    expect(world.node("C").live.logEndOffset).toBe(6)
  })

  it("costs nothing while idle: no deadline, nothing queued", () => {
    const { world } = new Bench()
    world.append(world.node("A"), 3, true)
    world.settle()
    for (const node of world.nodes) {
      expect(node.live.nextDeadline()).toBe(Number.POSITIVE_INFINITY)
      expect(node.live.memory).toBe(0)
    }
  })
})
