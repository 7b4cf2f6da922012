import { describe, expect, it } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import type { NodeHost } from "../../src/node/NodeHost.ts"
import { TopicWatch } from "../../src/node/TopicWatch.ts"

const registration = (nodeId: number): Command => ({
  _tag: "RegisterNode",
  nodeId,
  incarnation: 1,
  directoryId: `disk-${nodeId}`,
  endpoints: [],
  rack: null
})
const TOPIC: Command = {
  _tag: "CreateTopic",
  name: "orders",
  topicId: "orders-id",
  internal: false,
  partitions: [1, 2].map((leader) => ({ replicas: [leader, 3 - leader], isr: [1, 2], leader })),
  configs: []
}
/** Node 1 takes over the partitions that node 2 led. */
const ELECTION: Command = {
  _tag: "PartitionOps",
  ops: [
    {
      topicId: "orders-id",
      partition: 1,
      expectedEpoch: 0,
      expectedConfigVersion: 0,
      election: { leader: 1, leaderEpoch: 1, unclean: false, directoryId: "disk-1" },
      isr: [1],
      replicas: null,
      adding: null,
      removing: null
    }
  ]
}

type Sent = Parameters<NodeHost["send"]>[1]

/** Two nodes whose metadata images and replicas the test controls. */
class Node {
  image: MetadataImage = emptyImage("cluster")
  leads = true
  nowMs = 0
  readonly sent: Array<Sent> = []
  readonly watch: TopicWatch

  constructor(node: number) {
    const host: NodeHost = {
      node,
      directoryId: `disk-${node}`,
      incarnation: 1,
      nowMs: () => this.nowMs,
      send: (_, message) => void this.sent.push(message),
      cover: () => {}
    }
    this.watch = new TopicWatch(host, 0, { image: () => this.image, leads: () => this.leads })
  }

  apply(...commands: ReadonlyArray<Command>): void {
    for (const command of commands) {
      const { image, delta } = replay(this.image, command, this.image.offset)
      this.image = image
      this.watch.applied(delta)
      this.watch.recheck()
    }
  }

  take(from: number, messages: Array<Sent>): void {
    for (const message of messages.splice(0)) {
      if (message._tag === "AskServing" || message._tag === "Serving" || message._tag === "TopicStarted")
        this.watch.receive(from, message)
    }
  }
}

const twoNodes = () => {
  const [one, two] = [new Node(1), new Node(2)]
  one.apply(registration(1), registration(2), TOPIC)
  const served: Array<boolean> = []
  one.watch.wait("orders-id", 2_000, (serves) => void served.push(serves))
  return { one, two, served }
}

describe("the node that created a topic", () => {
  const created = () => {
    const [one, two] = [new Node(1), new Node(2)]
    for (const node of [one, two]) {
      node.apply(registration(1), registration(2), { ...TOPIC, commandId: "1.1.7" })
    }
    const served: Array<boolean> = []
    return { one, two, served, wait: () => one.watch.wait("orders-id", 2_000, (serves) => void served.push(serves)) }
  }

  it("asks a leader only if its notification does not arrive", () => {
    const { one, wait } = created()
    wait()
    expect(one.sent).toEqual([])
    one.watch.tick(one.watch.nextDeadline())
    expect(one.sent).toMatchObject([{ _tag: "AskServing" }])
  })

  it("ends its wait as soon as the last leader's notification arrives", () => {
    const { one, two, served, wait } = created()
    wait()
    expect(served).toEqual([])
    one.take(2, two.sent)
    expect(served).toEqual([true])
  })

  it("does not count a notification for partitions that were added later", () => {
    const { one, two, served, wait } = created()
    one.take(2, two.sent)
    const partitions = [{ replicas: [2], isr: [2], leader: 2 }]
    one.apply({ _tag: "CreatePartitions", topicId: "orders-id", from: 2, partitions })
    wait()
    expect([served, one.sent]).toMatchObject([[], [{ _tag: "AskServing" }]])
  })
})

describe("waiting until a deletion is applied", () => {
  const DELETION: Command = { _tag: "DeleteTopic", topicId: "orders-id" }
  const deleted = () => {
    const [one, two] = [new Node(1), new Node(2)]
    for (const node of [one, two]) node.apply(registration(1), registration(2), TOPIC)
    const topic = one.image.topic("orders")!
    one.apply(DELETION)
    const ended: Array<boolean> = []
    one.watch.waitForDeletion(
      { topics: [topic], hasExited: () => false },
      2_000,
      (isApplied) => void ended.push(isApplied)
    )
    return { one, two, ended }
  }

  it("lasts until the other replica has applied it", () => {
    const { one, two, ended } = deleted()
    two.take(1, one.sent)
    expect([two.sent, one.watch.oldest()]).toEqual([[], { topic: "orders", isDeleted: true, nodes: [2] }])
    two.apply(DELETION)
    one.take(2, two.sent)
    expect(ended).toEqual([true])
  })

  it("retries without asking for later changes, and ends at its timeout", () => {
    const { one, ended } = deleted()
    const [question] = one.sent.splice(0)
    one.apply(registration(3))
    one.watch.tick(one.watch.nextDeadline())
    expect([one.sent, ended]).toEqual([[question], []])
    one.watch.tick(2_000)
    expect(ended).toEqual([false])
  })
})

describe("waiting until a new topic is served", () => {
  it("lasts until the remote leader has learned of it and leads", () => {
    const { one, two, served } = twoNodes()
    two.leads = false
    two.take(1, one.sent)
    two.apply(registration(1), registration(2), TOPIC)
    expect([two.sent, served]).toEqual([[], []])
    two.leads = true
    two.watch.recheck()
    one.take(2, two.sent)
    expect(served).toEqual([true])
    expect(one.watch.nextDeadline()).toBe(Number.POSITIVE_INFINITY)
  })

  it("lasts until this node leads its own part", () => {
    const { one, two, served } = twoNodes()
    one.leads = false
    two.apply(registration(1), registration(2), TOPIC)
    two.take(1, one.sent)
    one.take(2, two.sent)
    expect(served).toEqual([])
    one.leads = true
    one.watch.recheck()
    expect(served).toEqual([true])
  })

  it("switches to the new leader if a node does not respond", () => {
    const { one, served } = twoNodes()
    one.apply(ELECTION)
    expect(served).toEqual([true])
  })

  it("retries a request that may be lost, and ends at its timeout", () => {
    const { one, served } = twoNodes()
    const [question] = one.sent.splice(0)
    one.nowMs = one.watch.nextDeadline()
    one.watch.tick(one.nowMs)
    expect(one.sent).toEqual([question])
    one.nowMs = 2_000
    one.watch.tick(one.nowMs)
    expect(served).toEqual([false])
  })

  it("ends if the topic is deleted", () => {
    const { one, served } = twoNodes()
    one.apply({ _tag: "DeleteTopic", topicId: "orders-id" })
    expect(served).toEqual([true])
  })
})
