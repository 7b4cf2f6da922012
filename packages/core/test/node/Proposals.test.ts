import { describe, expect, it } from "vitest"
import { BLOCKED_MS_MAX } from "../../src/node/IncomingProposals.ts"
import { SPARE_MS } from "../../src/node/Pacing.ts"
import { GROWTH_BYTES_MAX } from "../../src/node/ReplicaSender.ts"
import { defaultReplicaOptions } from "../../src/replication/Assignment.ts"
import type { Proposal, ProposalAcknowledgement } from "../../src/replication/Proposal.ts"
import { exchange, type Message, Node } from "./MemoryNodes.ts"

const { highWatermarkDelayMs, inflightBytesMax, loadBatchesMin, retryMs } = defaultReplicaOptions

/** Node 1 leads partitions 0 to 2 with both followers, and partition 3 with node 3 only. All logs are empty and verified. */
const steady = () => {
  const nodes = [new Node(1), new Node(2), new Node(3)] as const
  const [leader, two, three] = nodes
  const all = [1, 2, 3]
  for (const node of nodes) node.createTopic([all, all, all, [1, 3]])
  leader.nowMs = 1_000
  exchange(nodes)
  const propose = (...partitions: ReadonlyArray<number>) => {
    for (const partition of partitions) leader.append(partition)
    return leader.sync() as [Proposal<string>, Proposal<string>]
  }
  return { nodes, leader, two, three, propose }
}

const committed = (node: Node) => [0, 1, 2].map((partition) => node.hosted(partition).shell.highWatermark)

const summary = (messages: ReadonlyArray<Message>) =>
  messages.map((one) =>
    one._tag === "ProposalAcknowledgement" ? `${one.first}..${one.end}` : `${one._tag} to ${one.to.node}`
  )

describe("in the steady state", () => {
  it("one proposal and one acknowledgement per follower commit all partitions, after the follower's sync", () => {
    const { leader, two, propose } = steady()
    const sent = propose(0, 1, 2, 0)
    expect(summary(sent)).toEqual(["Proposal to 2", "Proposal to 3"])
    expect(two.receive(sent[0])).toEqual([])
    const responses = two.sync()
    expect([summary(responses), committed(leader)]).toEqual([["0..3"], [0, 0, 0]])
    leader.receive(...responses)
    expect([committed(leader), leader.leases]).toEqual([[2, 1, 1], 0])
    expect(two.hosted().shell.batches).toEqual(leader.hosted().shell.batches)
  })

  it("one acknowledgement covers the proposals of one sync", () => {
    const { two, propose } = steady()
    expect(summary(two.sync(propose(0, 1)[0], propose(0)[0]))).toEqual(["0..3"])
  })

  it("high watermarks travel in a proposal too, even beside other traffic, and then nothing is sent", () => {
    const { nodes, leader, two, propose } = steady()
    exchange(nodes, ...propose(0, 1))
    leader.nowMs += highWatermarkDelayMs
    const sent = leader.sync()
    expect(summary(sent)).toEqual(["Proposal to 2", "Proposal to 3"])
    exchange(nodes, ...sent, ...propose(2))
    expect([committed(two), two.hosted().replica.heldByAll]).toEqual([[1, 1, 0], 1])
    leader.nowMs += highWatermarkDelayMs
    exchange(nodes)
    leader.nowMs += 100 * retryMs
    expect([exchange(nodes), leader.hostedReplicas.nextDeadline()]).toEqual([[], Number.POSITIVE_INFINITY])
  })

  it("a split proposal keeps its memory until its last part is sent", () => {
    const { leader } = steady()
    leader.unsent = []
    for (let i = 0; i < 3; i++) leader.append(3, 200_000)
    leader.sync()
    for (const sent of leader.unsent) {
      expect(leader.leases).toBe(3)
      sent()
    }
    expect([leader.unsent.length, leader.leases]).toEqual([2, 0])
  })

  it("a large proposal is split, and its parts are numbered consecutively", () => {
    const { leader, two } = steady()
    for (const partition of [0, 0, 0, 1]) leader.append(partition, 200_000)
    const sent = leader.sync().filter(({ to }) => to.node === 2)
    expect([sent.length, leader.leases, summary(two.sync(...sent))]).toEqual([3, 0, ["0..3"]])
  })
})

describe("rule 39: a follower gets append requests", () => {
  it("after a broken connection, which also releases the waiting entries", () => {
    const { nodes, leader, three } = steady()
    leader.append()
    leader.hostedReplicas.senderTo(3).disconnected()
    expect(leader.leases).toBe(1)
    expect(summary(exchange(nodes))).not.toContain("Proposal to 3")
    expect(three.hosted().replica.logEndOffset).toBe(1)
  })

  it("for a batch that is not in memory", () => {
    const { leader } = steady()
    leader.append(0, 1, false)
    expect(summary(leader.sync())).toEqual(["Frame to 2", "Frame to 3"])
  })

  it("only until a lost proposal at the byte limit is repaired", () => {
    const { nodes, leader, propose } = steady()
    leader.append(0, inflightBytesMax)
    leader.sync()
    leader.nowMs += retryMs
    exchange(nodes)
    expect(summary(propose(1))).toEqual(["Proposal to 2", "Proposal to 3"])
  })

  it("until it has a new log start", () => {
    const { nodes, leader, two, propose } = steady()
    exchange(nodes, ...propose(0))
    const inFlight = propose(0)
    leader.hosted().replica.startAt(leader.nowMs, 1)
    const sent = propose(0)
    expect(summary(sent)).toEqual(["Frame to 2", "Frame to 3"])
    exchange(nodes, ...inFlight, ...sent)
    expect([two.hosted().replica.logStartOffset, summary(propose(0))]).toEqual([1, ["Proposal to 2", "Proposal to 3"]])
  })

  it("while too many proposed bytes are unacknowledged", () => {
    const { nodes, leader, propose } = steady()
    leader.append(0, inflightBytesMax)
    const sent = propose(1)
    expect(summary(sent)).toEqual(["Proposal to 2", "Frame to 2", "Proposal to 3", "Frame to 3"])
    exchange(nodes, ...sent)
    expect(summary(propose(1))).toEqual(["Proposal to 2", "Proposal to 3"])
  })
})

describe("rule 40: an entry is not appended directly", () => {
  it("after a gap, and its neighbors are acknowledged around it", () => {
    const { nodes, leader, two, propose } = steady()
    propose(1)
    const responses = two.sync(propose(0, 1, 2)[0])
    expect(summary(responses)).toEqual(["Mismatch to 1", "1..2", "3..4"])
    const probes = leader.receive(...responses)
    expect(committed(leader)).toEqual([1, 0, 1])
    exchange(nodes, ...probes)
    expect(committed(leader)).toEqual([1, 2, 1])
  })

  it("twice", () => {
    const { two, propose } = steady()
    const [proposal] = propose(0)
    two.sync(proposal)
    expect([summary(two.sync(proposal)), two.hosted().shell.batches.length]).toEqual([["Acknowledgement to 1"], 1])
  })

  it("after a promise", () => {
    const { two, propose } = steady()
    two.hostedReplicas.promise("T", 0, 1, () => {})
    expect(summary(two.sync(propose(0, 1)[0]))).toEqual(["Refusal to 1", "1..2"])
  })

  it.each([
    ["from another replica", { from: { node: 1, directoryId: "other" } }, {}],
    ["for another directory", { to: { node: 2, directoryId: "other" } }, {}],
    ["of a later session", {}, { session: 1 }],
    ["of a later epoch", {}, { epoch: 1 }],
    ["whose batches reach beyond its end", {}, { endOffset: 0 }]
  ])("%s", (_, envelope, entry) => {
    const { two, propose } = steady()
    const [proposal] = propose(0)
    const responses = two.sync({ ...proposal, ...envelope, entries: [{ ...proposal.entries[0]!, ...entry }] })
    expect([responses, two.hosted().shell.batches]).toEqual([[], []])
  })
})

describe("rule 41: an acknowledgement", () => {
  it("does not cover a lost proposal, which is repaired after a timeout", () => {
    const { nodes, leader, two, propose } = steady()
    propose(0)
    leader.receive(...two.sync(propose(1)[0]))
    expect(committed(leader)).toEqual([0, 1, 0])
    leader.nowMs += retryMs
    exchange(nodes)
    expect(committed(leader)).toEqual([1, 1, 0])
  })

  it("that is late because of a slow disk does not make the leader send the records again", () => {
    const { leader, two, propose } = steady()
    two.receive(propose(0)[0])
    leader.nowMs += retryMs
    const [probe] = leader.receive()
    expect(two.receive(probe!)).toEqual([])
    expect([leader.receive(...two.sync()), committed(leader)]).toEqual([[], [1, 0, 0]])
  })

  it("leaves out a replica that has promised or failed before the sync", () => {
    const { two, propose } = steady()
    two.receive(propose(0, 1, 2)[0])
    two.hostedReplicas.promise("T", 0, 1, () => {})
    two.hostedReplicas.fail(two.hosted(2), { kind: "damaged", reason: "a wrong checksum" })
    expect(summary(two.sync())).toEqual(["1..2"])
  })

  it("of entries that were never sent fails an assertion, and commits nothing", () => {
    const { leader, two, propose } = steady()
    const response = two.sync(propose(0)[0])[0] as ProposalAcknowledgement
    expect(() => leader.receive({ ...response, end: response.end + 1 })).toThrow("only entries that were sent")
    expect(committed(leader)).toEqual([0, 0, 0])
  })

  it.each([
    ["skips a write that others have overtaken", true, ["1..2"]],
    ["waits for a disk that is slow for all", false, []]
  ])("%s", (_, isOvertaken, early) => {
    const { two, propose } = steady()
    two.receive(propose(0, 1)[0])
    if (isOvertaken) two.hostedReplicas.durable(two.hosted(1), two.hosted(1).shell.written)
    expect(two.receive()).toEqual([])
    two.nowMs += BLOCKED_MS_MAX
    expect(summary(two.receive())).toEqual(early)
    expect(summary(two.sync())).toEqual(isOvertaken ? [] : ["0..2"])
  })

  it("does not join the ranges of two processes", () => {
    const { two, propose } = steady()
    expect(summary(two.sync(propose(0)[0], { ...propose(1)[0], incarnation: 2 }))).toEqual(["0..1", "1..2"])
  })

  it.each([{ incarnation: 2 }, { to: { node: 1, directoryId: "other" } }, { from: { node: 2, directoryId: "other" } }])(
    "does not count with %j",
    (change) => {
      const { leader, two, propose } = steady()
      leader.receive({ ...(two.sync(propose(0)[0])[0] as ProposalAcknowledgement), ...change })
      expect(committed(leader)).toEqual([0, 0, 0])
    }
  )
})

describe("the slower follower", () => {
  const afterLoad = (batches = loadBatchesMin) => {
    const cluster = steady()
    exchange(cluster.nodes, ...cluster.propose(...new Array<number>(batches).fill(0)))
    return cluster
  }

  it("gets every proposal at once under a light load", () => {
    expect(summary(afterLoad(loadBatchesMin - 1).propose(0))).toEqual(["Proposal to 2", "Proposal to 3"])
  })

  it("is spare under load, and takes over when the other one stalls", () => {
    const { leader, three, propose } = afterLoad()
    expect(summary(propose(...new Array<number>(loadBatchesMin).fill(1)))).toEqual(["Proposal to 2"])
    expect(leader.hostedReplicas.senderTo(3).isHeldAsSpare).toBe(true)
    leader.nowMs += SPARE_MS
    expect(leader.hostedReplicas.nextDeadline()).toBe(leader.nowMs)
    leader.receive(...three.sync(...leader.receive()))
    expect(leader.hostedReplicas.senderTo(3).isHeldAsSpare).toBe(false)
    expect(committed(leader)[1]).toBe(loadBatchesMin)
    expect(summary(propose(1))).toContain("Proposal to 3")
  })

  it("does not wait if a partition has no quorum without it", () => {
    expect(summary(afterLoad().propose(3))).toEqual(["Proposal to 3"])
    const { leader, propose } = afterLoad()
    leader.hostedReplicas.senderTo(2).disconnected()
    expect(summary(propose(0))).toContain("Proposal to 3")
  })

  it.each([
    ["has no quorum without it", 3, ["Proposal to 3"]],
    ["commits without it", 1, []]
  ])("becomes spare unless it is needed, if a waiting batch %s", (_, partition, sent) => {
    const { leader, two, three, propose } = afterLoad(1)
    const [toTwo, toThree] = propose(...new Array<number>(loadBatchesMin).fill(0))
    leader.receive(...two.sync(toTwo))
    expect(summary(propose(partition))).not.toContain("Proposal to 3")
    expect(summary(leader.receive(...three.sync(toThree)))).toEqual(sent)
  })

  it("does not wait if it is the target of a leadership transfer", () => {
    const { nodes, leader, propose } = afterLoad()
    exchange(nodes, ...propose(0))
    leader.hostedReplicas.transfer("T", 0, 0, 3)
    expect(summary(leader.receive())).toEqual(["Proposal to 3"])
  })

  it("does not become spare during a leadership transfer to it", () => {
    const { nodes, leader, three, propose } = afterLoad(1)
    const [toTwo, toThree] = propose(...new Array<number>(loadBatchesMin).fill(0))
    exchange(nodes, toTwo, ...propose(0))
    leader.hostedReplicas.transfer("T", 0, 0, 3)
    expect(summary(leader.receive(...three.sync(toThree)))).toEqual(["Proposal to 3"])
  })

  it("gets the high watermark of an entry's last append", () => {
    const { nodes, leader, three, propose } = afterLoad()
    for (let i = 0; i < 3; i++) exchange(nodes, ...propose(1))
    leader.nowMs += SPARE_MS
    exchange(nodes)
    expect(committed(three)[1]).toBe(2)
  })

  it("does not wait with a large proposal", () => {
    const { leader } = afterLoad()
    leader.append(0, GROWTH_BYTES_MAX)
    expect(summary(leader.sync())).toEqual(["Proposal to 2", "Proposal to 3"])
  })
})
