import { describe, expect, it } from "vitest"
import { countCalls } from "../../../../test/support/CallCount.ts"
import { Prng } from "../../src/base/Prng.ts"
import { Controller, type ControllerReady, defaultControllerOptions } from "../../src/controller/Controller.ts"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"

/** Creates three nodes and topics of `size` partitions, all led by the first node. */
class Cluster {
  image: MetadataImage = emptyImage("c")
  readonly controller: Controller

  constructor(count: number, size: number, electionsMax = count, leaderOf = (_topic: number) => 1) {
    this.controller = new Controller({ ...defaultControllerOptions, opsMax: 4_000, electionsMax }, new Prng(1))
    for (const nodeId of [1, 2, 3]) {
      this.#apply({
        _tag: "RegisterNode",
        nodeId,
        incarnation: 1,
        directoryId: `d${nodeId}`,
        endpoints: [],
        rack: null
      })
    }
    for (let made = 0; made < count; made += size) {
      const leader = leaderOf(made / size)
      const partitions = Array.from({ length: size }, () => ({ replicas: [1, 2, 3], isr: [1, 2, 3], leader }))
      const name = `t${made}`
      this.#apply({ _tag: "CreateTopic", name, topicId: name, internal: false, partitions, configs: [] })
    }
    this.controller.activate(0, this.image)
  }

  #apply(command: Command) {
    const { image, delta, result } = replay(this.image, command, this.image.offset)
    this.image = image
    this.controller.applied(this.now, image, delta)
    return result
  }

  now = 0

  commit(ready: ControllerReady | undefined): void {
    for (const { ticket, command } of ready?.commands ?? []) {
      this.controller.commandEnded(this.now, ticket, this.#apply(command))
    }
  }

  heartbeat(nodeId: number): void {
    const heartbeat = {
      nodeId,
      directoryId: `d${nodeId}`,
      incarnation: 1,
      askedMs: 0,
      appliedOffset: this.image.offset
    }
    this.controller.heartbeat(this.now, { ...heartbeat, wantsToStop: false, partitions: [] })
  }

  /** Returns all of the controller's pending output. */
  slices(): ReadonlyArray<ControllerReady> {
    const slices: Array<ControllerReady> = []
    for (let ready = this.controller.ready(); ready !== undefined; ready = this.controller.ready()) {
      if (ready.commands.length + ready.promises.length > 0) slices.push(ready)
    }
    return slices
  }

  /** Node 1 fails. */
  fence(): void {
    for (this.now = 100; this.now < 500; this.now += 100) this.controller.tick(this.now)
    for (const nodeId of [2, 3]) this.heartbeat(nodeId)
    this.now = 600
    this.controller.tick(this.now)
    for (const slice of this.slices()) this.commit(slice)
  }

  answer(asked: ReadonlyArray<ControllerReady>): void {
    for (const { nodeId, partitions } of asked.flatMap(({ promises }) => promises)) {
      this.controller.onPromiseResponses(
        this.now,
        nodeId,
        partitions.map((one) => ({
          ...one,
          directoryId: `d${nodeId}`,
          answer: { _tag: "Position", position: { epoch: 0, offset: nodeId } }
        }))
      )
    }
  }

  /** Returns the requests and decisions made along the way. */
  failOver() {
    this.fence()
    const asked = this.slices()
    const deadlineMs = this.controller.nextDeadline()
    this.answer(asked)
    const decided = this.slices()
    for (const slice of decided) this.commit(slice)
    return { asked, decided, deadlineMs }
  }
}

const COUNT = 10_000

describe.each([
  ["one topic of 10,000 partitions", COUNT],
  ["10,000 topics", 1]
])("the leader of %s fails", (_, size) => {
  it("queries each node once per slice, decides in few commands, and then goes idle", () => {
    const cluster = new Cluster(COUNT, size)
    const { asked, decided, deadlineMs } = cluster.failOver()
    const asks = asked.map(({ promises }) => promises.map(({ nodeId, partitions }) => [nodeId, partitions.length]))
    expect(asks).toEqual(
      [4_000, 4_000, 2_000].map((count) => [
        [2, count],
        [3, count]
      ])
    )
    expect(asked.flatMap(({ commands }) => commands)).toEqual([])
    expect(deadlineMs).toBeGreaterThan(600)
    const commands = decided.map((slice) => slice.commands.map(({ command }) => command))
    expect(commands.map((slice) => slice.map((one) => one._tag === "PartitionOps" && one.ops.length))).toEqual([
      [4_000],
      [4_000],
      [2_000]
    ])
    let led = 0
    for (const topic of cluster.image.topics()) {
      for (const partition of topic.partitions) if (partition.leader === 3 && partition.leaderEpoch === 1) led++
    }
    expect(led).toBe(COUNT)
    // Only session timeouts are pending, and nothing is due before them.
    expect(cluster.slices()).toEqual([])
    expect(cluster.controller.nextDeadline()).toBe(500 + defaultControllerOptions.sessionMs)
    cluster.controller.tick(700)
    expect(cluster.controller.ready()).toBe(undefined)
  })
})

describe("the work of a failover", () => {
  it("is done in batches: an election frees its slot when it is decided or times out", () => {
    const topicsOf = (slices: ReadonlyArray<ControllerReady>) =>
      new Set(slices.flatMap(({ promises }) => promises.flatMap((one) => one.partitions.map((p) => p.topicId)))).size
    const cluster = new Cluster(25, 1, 10)
    const { asked, decided } = cluster.failOver()
    expect([topicsOf(asked), topicsOf([...asked, ...decided])]).toEqual([10, 20])
    cluster.controller.tick(cluster.controller.nextDeadline())
    expect(topicsOf([...asked, ...decided, ...cluster.slices()])).toBe(25)
  })

  it("has priority over partitions that have only lost a follower", () => {
    const cluster = new Cluster(20_000, 100, 600, (topic) => (topic === 199 ? 1 : 2))
    cluster.fence()
    const asked = cluster.controller.ready()!
    expect(asked.promises.map(({ partitions }) => partitions.length)).toEqual([100, 100])
    cluster.answer([asked])
    cluster.commit(cluster.controller.ready())
    expect(new Set(cluster.image.topic("t19900")!.partitions.map(({ leader }) => leader))).toEqual(new Set([3]))
  })

  it("grows linearly", () => {
    const calls = (count: number): number => {
      const cluster = new Cluster(count, 100)
      return countCalls(() => cluster.failOver())
    }
    expect(calls(5_000) / calls(500)).toBeLessThan(12)
  })
})
