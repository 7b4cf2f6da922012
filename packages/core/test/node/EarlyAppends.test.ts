import { describe, expect, it } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import type { MetadataDelta } from "../../src/metadata/MetadataDelta.ts"
import type { MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { EarlyAppends } from "../../src/node/EarlyAppends.ts"
import type { HostedReplica, ReplicaShell } from "../../src/node/HostedReplica.ts"
import { HostedReplicas } from "../../src/node/HostedReplicas.ts"
import type { AppendRequest, Batch, ReplicationMessage } from "../../src/replication/AppendRequest.ts"
import { defaultReplicaOptions } from "../../src/replication/Assignment.ts"
import type { ReplicaWrite } from "../../src/replication/Output.ts"

type Message = ReplicationMessage<string>

/** An in-memory log whose writes are durable immediately. */
class Shell implements ReplicaShell<string> {
  readonly batches: Array<Batch<string>> = []
  highWatermark = 0
  readonly written: Array<number> = []

  write(sequence: number, write: ReplicaWrite<string>): void {
    if (write._tag === "Batches") this.batches.push(...write.batches)
    this.written.push(sequence)
  }
  tailOffset = () => 0
  read = (plan: { readonly from: number; readonly limit: number }) => ({
    batches: this.batches.filter(({ endOffset }) => endOffset > plan.from && endOffset <= plan.limit),
    bytes: 1
  })
  startState = () => undefined
  committed(offset: number): void {
    this.highWatermark = offset
  }
  leads(): void {}
  epochCommitted(): void {}
  leftEpoch(): void {}
  confirmed(): void {}
  dropped(): void {}
}

class Node {
  readonly sent: Array<Message> = []
  readonly hostedReplicas: HostedReplicas<string, Shell>

  constructor(node: number) {
    const host = {
      ...{ node, directoryId: `d${node}`, incarnation: 1, nowMs: () => 0 },
      ...{ send: () => {}, cover: () => {} }
    }
    const markers = [{ epoch: 0, offset: 0, unclean: false }]
    const recovered = { markers, logStartOffset: 0, logEndOffset: 0, highWatermark: 0, promised: 0 }
    this.hostedReplicas = new HostedReplicas<string, Shell>(
      host,
      defaultReplicaOptions,
      {
        open: () => ({ shell: new Shell(), recovered }),
        opened: () => {},
        since: () => 0,
        created: () => {},
        dropped: () => {},
        send: (message) => void this.sent.push(message),
        minInSync: () => 2
      },
      emptyImage("c")
    )
  }

  get hosted(): HostedReplica<string, Shell> {
    return this.hostedReplicas.get("T", 0)!
  }

  /** Everything that was written is durable. */
  sync(): void {
    const sequence = this.hostedReplicas.get("T", 0)?.shell.written.at(-1)
    if (sequence !== undefined) this.hostedReplicas.durable(this.hosted, sequence)
    this.hostedReplicas.pump()
  }
}

const register = (nodeId: number): Command => ({
  ...{ _tag: "RegisterNode", nodeId, incarnation: 1, directoryId: `d${nodeId}`, endpoints: [], rack: null }
})
const create: Command = {
  ...{ _tag: "CreateTopic", name: "t", topicId: "T", internal: false, configs: [] },
  partitions: [{ replicas: [1, 2, 3], isr: [1, 2, 3], leader: 1 }]
}

const history = (): ReadonlyArray<readonly [MetadataImage, MetadataDelta]> => {
  let image = emptyImage("c")
  return [register(1), register(2), register(3), create].map((command, i) => {
    const replayed = replay(image, command, i + 1)
    image = replayed.image
    return [replayed.image, replayed.delta] as const
  })
}

describe("a new partition", () => {
  it("commits its first record without a retry, even if followers learn of it after the leader's first request", () => {
    const nodes = [1, 2, 3].map((id) => new Node(id))
    const [leader] = nodes as [Node, Node, Node]
    const exchange = (): void => {
      for (let moved = true; moved; ) {
        moved = false
        for (const node of nodes) {
          node.sync()
          for (const message of node.sent.splice(0)) {
            moved = true
            nodes[message.to.node - 1]!.hostedReplicas.receive(message)
          }
        }
      }
    }
    for (const [image, delta] of history()) leader.hostedReplicas.applied(image, delta)
    exchange()
    for (const node of nodes.slice(1)) for (const [image, delta] of history()) node.hostedReplicas.applied(image, delta)
    exchange()
    const appended = leader.hosted.replica.append(0, 1, undefined, true)
    expect(appended).toMatchObject({ _tag: "Appended", baseOffset: 0 })
    if (appended._tag !== "Appended") return
    leader.hosted.shell.write(appended.sequence, {
      ...{ _tag: "Batches", batches: [{ epoch: 0, baseOffset: 0, endOffset: 1, data: "x" }], endOffset: 1 }
    })
    exchange()
    expect(leader.hosted.shell.highWatermark).toBe(1)
  })
})

describe("a replayed topic creation", () => {
  const probe: AppendRequest<string> = {
    ...{ _tag: "Frame", topicId: "T", partition: 0, epoch: 0, session: 0, acknowledged: true },
    ...{ from: { node: 1, directoryId: "d1" }, to: { node: 2, directoryId: "d2" } },
    ...{ previous: { epoch: 0, offset: 3 }, end: { epoch: 0, offset: 3 }, markers: [], batches: [] },
    ...{ logStartOffset: 0, logStartEpoch: 0, highWatermark: 3, heldByAll: 3, uncleanEpoch: -1 },
    ...{ startState: undefined, bulk: false }
  }

  it("reports lost records only for a probe that arrives afterward, because the topic may have been deleted", () => {
    const node = new Node(2)
    node.hostedReplicas.receive(probe)
    for (const [image, delta] of history()) node.hostedReplicas.applied(image, delta)
    node.sync()
    expect(node.hosted.failure).toBeUndefined()
    node.hostedReplicas.receive(probe)
    node.sync()
    expect(node.hosted.failure?.kind).toBe("incomplete")
  })
})

describe("EarlyAppends", () => {
  const replica = { node: 1, directoryId: "d1" }
  const frame = (batches: AppendRequest<string>["batches"], epoch = 0): AppendRequest<string> => ({
    ...{ _tag: "Frame", topicId: "T", partition: 0, from: replica, to: replica, epoch, session: 0 },
    ...{ previous: { epoch: 0, offset: 0 }, end: { epoch: 0, offset: 0 }, markers: [], batches },
    ...{ logStartOffset: 0, logStartEpoch: 0, highWatermark: 0, heldByAll: 0, uncleanEpoch: -1 },
    ...{ startState: undefined, bulk: false }
  })

  it("returns a partition's newest request once, and none that is too old", () => {
    const early = new EarlyAppends<string>(100)
    early.keep(0, "a", frame([]))
    early.keep(1, "a", frame([], 1))
    early.keep(2, "b", frame([]))
    expect(early.take(50, "a")?.epoch).toBe(1)
    expect(early.take(50, "a")).toBeUndefined()
    expect(early.take(102, "b")).toBeUndefined()
  })

  it("keeps no records, and a bounded number of requests", () => {
    const early = new EarlyAppends<string>(100)
    early.keep(0, "a", frame([{ epoch: 0, baseOffset: 0, endOffset: 1, data: "x" }]))
    expect(early.count).toBe(0)
    for (let i = 0; i < 20_000; i++) early.keep(0, `p${i}`, frame([]))
    expect(early.count).toBe(16_384)
    expect(early.take(0, "p0")).toBeUndefined()
    expect(early.take(0, "p19999")).toBeDefined()
    early.keep(500, "late", frame([]))
    expect(early.count).toBe(1)
  })
})
