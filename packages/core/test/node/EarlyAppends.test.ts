import { describe, expect, it } from "vitest"
import { EarlyAppends } from "../../src/node/EarlyAppends.ts"
import type { AppendRequest } from "../../src/replication/AppendRequest.ts"
import { exchange, Node } from "./MemoryNodes.ts"

describe("a new partition", () => {
  it("commits its first record without a retry, even if followers learn of it after the leader's first request", () => {
    const nodes = [1, 2, 3].map((id) => new Node(id))
    const [leader] = nodes as [Node, Node, Node]
    leader.createTopic()
    leader.append()
    exchange(nodes)
    for (const node of nodes.slice(1)) node.createTopic()
    exchange(nodes)
    expect(leader.hosted().shell.highWatermark).toBe(1)
  })

  it("passes an early probe through admission, which must see every request", () => {
    const admitted: Array<string> = []
    const follower = new Node(2, { admission: { admits: () => true, receive: ({ _tag }) => void admitted.push(_tag) } })
    const leader = new Node(1)
    leader.createTopic()
    exchange([leader, follower])
    follower.createTopic()
    expect(admitted).toEqual(["Frame"])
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
    node.createTopic()
    node.sync()
    expect(node.hosted().failure).toBeUndefined()
    node.hostedReplicas.receive(probe)
    node.sync()
    expect(node.hosted().failure?.kind).toBe("incomplete")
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
