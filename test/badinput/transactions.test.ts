/**
 * Transactions request by request, in v1 and v2 (KIP-890): what read_committed consumers see and when, and the errors
 * for a producer that breaks the rules.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest"
import { type OpenNode, openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic, fetchOne, latestOffset, type Topic } from "../support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../support/raw/TransactionClient.ts"
import { readPartition } from "../support/readPartition.ts"

const IN_TIME = { timeout: 10_000, interval: 5 }

let node: OpenNode
let peer: Peer
beforeAll(async () => {
  node = await openNode({ "transaction.abort.timed.out.transaction.cleanup.interval.ms": "10" })
  peer = await Peer.connect(node.port)
})
afterAll(async () => {
  peer.end()
  expect(node.errors).toEqual([])
  await node[Symbol.asyncDispose]()
})

describe.each([1, 2] as const)("transactions v%i", (generation) => {
  let topic: Topic
  beforeAll(async () => {
    topic = await createTopic(peer, `records-${generation}`, {}, 2)
  })
  const client = (name: string) => new TransactionClient(peer, `${name}-${generation}`, generation)
  const write = async (producer: TransactionClient, value: string, partition = 0): Promise<void> => {
    if (generation === 1) expect(await producer.add(topic, partition)).toBe(ErrorCode.NONE)
    expect(await producer.send(topic, value, partition)).toBe(ErrorCode.NONE)
  }

  test("records become visible in all partitions on commit, and never after an abort", async () => {
    const producer = client("seen")
    expect(await producer.initialize()).toBe(ErrorCode.NONE)
    const epoch = producer.producerEpoch
    await write(producer, "first", 0)
    await write(producer, "second", 1)
    const open = await fetchOne(peer, topic, { isolationLevel: 1 })
    expect(open).toMatchObject({ lastStableOffset: 0, highWatermark: 1 })
    expect(await committedValues(peer, topic, 0)).toEqual([])
    expect(await producer.end(true)).toBe(ErrorCode.NONE)
    expect(producer.producerEpoch).toBe(generation === 2 ? epoch + 1 : epoch)
    await vi.waitFor(async () => {
      expect(await committedValues(peer, topic, 0)).toEqual(["first"])
      expect(await committedValues(peer, topic, 1)).toEqual(["second"])
    }, IN_TIME)

    await write(producer, "never", 0)
    expect(await producer.end(false)).toBe(ErrorCode.NONE)
    await write(producer, "third", 0)
    expect(await producer.end(true)).toBe(ErrorCode.NONE)
    await vi.waitFor(async () => expect(await committedValues(peer, topic, 0)).toEqual(["first", "third"]), IN_TIME)
  })

  test("back-to-back transactions", async () => {
    const producer = client("busy")
    await producer.initialize()
    const before = await latestOffset(peer, topic, 1)
    for (let i = 0; i < 50; i++) {
      await write(producer, `busy ${i}`, 1)
      expect(await producer.end(i % 5 !== 0)).toBe(ErrorCode.NONE)
    }
    const committed = Array.from({ length: 50 }, (_, i) => i).filter((i) => i % 5 !== 0)
    await vi.waitFor(async () => {
      const values = await committedValues(peer, topic, 1)
      expect(values.filter((value) => value.startsWith("busy"))).toEqual(committed.map((i) => `busy ${i}`))
      expect(await latestOffset(peer, topic, 1)).toBe(before + 100)
    }, IN_TIME)
  })

  test("a restarted producer fences its predecessor and aborts its open transaction", async () => {
    const old = client("fenced")
    await old.initialize()
    await write(old, "left open", 0)
    const fresh = client("fenced")
    expect(await fresh.initialize()).toBe(ErrorCode.NONE)
    expect([fresh.producerId, fresh.producerEpoch > old.producerEpoch]).toEqual([old.producerId, true])
    expect(await old.end(true)).toBe(ErrorCode.PRODUCER_FENCED)
    expect(await old.send(topic, "from the dead", 0)).toBe(ErrorCode.INVALID_PRODUCER_EPOCH)
    await write(fresh, "alive", 0)
    expect(await fresh.end(true)).toBe(ErrorCode.NONE)
    await vi.waitFor(async () => {
      const values = await committedValues(peer, topic, 0)
      expect(values).toContain("alive")
      expect(values).not.toContain("left open")
    }, IN_TIME)
  })

  test("a transaction that times out is aborted", async () => {
    const producer = client("slow")
    // Long enough to start the transaction on a busy host.
    await producer.initialize(1_500)
    const before = await latestOffset(peer, topic, 1)
    await write(producer, "too late", 1)
    await vi.waitFor(async () => expect(await latestOffset(peer, topic, 1)).toBe(before + 2), IN_TIME)
    // In v2, a commit after the broker's abort looks like a retried EndTxn with the wrong outcome.
    expect(await producer.end(true)).toBe(generation === 1 ? ErrorCode.PRODUCER_FENCED : ErrorCode.INVALID_TXN_STATE)
    expect(await committedValues(peer, topic, 1)).not.toContain("too late")
  })
})

test("the built-in client of the CLI and the console omits aborted records", async () => {
  const topic = await createTopic(peer, "read-by-ourselves")
  const producer = new TransactionClient(peer, "read by ourselves", 2)
  await producer.initialize()
  for (const [value, committed] of [
    ["first", true],
    ["never", false],
    ["second", true]
  ] as const) {
    expect(await producer.send(topic, value)).toBe(ErrorCode.NONE)
    expect(await producer.end(committed)).toBe(ErrorCode.NONE)
  }
  const read = async () => (await readPartition(`127.0.0.1:${node.port}`, topic.name, 0)).filter(() => true)
  await vi.waitFor(async () => expect(await read()).toEqual(["first", "second"]), IN_TIME)
})

test("a partition that was not added to the transaction rejects the batch", async () => {
  const topic = await createTopic(peer, "unknown-to-the-coordinator")
  const producer = new TransactionClient(peer, "says nothing", 1)
  await producer.initialize()
  expect(await producer.send(topic, "a record")).toBe(ErrorCode.TRANSACTION_ABORTABLE)
  expect(await latestOffset(peer, topic)).toBe(0)
})

test("offsets are added to a transaction by topic name, and in the newest version by topic id", async () => {
  const topic = await createTopic(peer, "offsets-of-transactions", {}, 2)
  const producer = new TransactionClient(peer, "offsets by id", 2)
  await producer.initialize()
  const { transactionalId } = producer
  await peer.call(FindCoordinatorApi, 3, { key: "counting", keyType: 0 })
  const commit = async (
    version: number,
    named: { readonly name?: string; readonly topicId?: string },
    offset: number
  ) => {
    const partitions = [0, 7].map((partitionIndex) => ({
      partitionIndex,
      committedOffset: offset,
      committedMetadata: ""
    }))
    const { producerId, producerEpoch } = producer
    const request = { transactionalId, groupId: "counting", producerId, producerEpoch, memberId: "" }
    const response = await peer.call(TxnOffsetCommitApi, version, { ...request, topics: [{ ...named, partitions }] })
    return response.topics[0]!.partitions.map(({ errorCode }) => errorCode)
  }
  const committed = async () => {
    const request = { groups: [{ groupId: "counting", topics: [{ name: topic.name, partitionIndexes: [0] }] }] }
    return (await peer.call(OffsetFetchApi, 9, request)).groups[0]!.topics[0]!.partitions[0]!.committedOffset
  }
  expect(await commit(5, { name: topic.name }, 3)).toEqual([ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
  expect(await producer.end(true)).toBe(ErrorCode.NONE)
  await vi.waitFor(async () => expect(await committed()).toBe(3), IN_TIME)
  expect(await commit(6, { topicId: topic.topicId }, 4)).toEqual([ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
  const unknown = "AAAAAAAAAAAAAAAAAAAAAQ"
  expect(await commit(6, { topicId: unknown }, 5)).toEqual([ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.UNKNOWN_TOPIC_ID])
  expect(await producer.end(true)).toBe(ErrorCode.NONE)
  await vi.waitFor(async () => expect(await committed()).toBe(4), IN_TIME)
})

test.each([
  [5, ErrorCode.ILLEGAL_GENERATION, ErrorCode.ILLEGAL_GENERATION],
  [6, ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.STALE_MEMBER_EPOCH]
])("TxnOffsetCommit v%i rejects an unknown group and a wrong member epoch", async (version, unknown, stale) => {
  const groupId = `member-epochs-${version}`
  const { name, topicId } = await createTopic(peer, groupId)
  const producer = new TransactionClient(peer, groupId, 2)
  await producer.initialize()
  await peer.call(FindCoordinatorApi, 3, { key: groupId, keyType: 0 })
  const { transactionalId, producerId, producerEpoch } = producer
  const topics = [
    { ...(version < 6 ? { name } : { topicId }), partitions: [{ partitionIndex: 0, committedOffset: 1 }] }
  ]
  const commit = async (generationIdOrMemberEpoch: number, memberId = "m") => {
    const request = { transactionalId, producerId, producerEpoch, groupId, memberId, generationIdOrMemberEpoch, topics }
    return (await peer.call(TxnOffsetCommitApi, version, request)).topics[0]!.partitions[0]!.errorCode
  }
  await vi.waitFor(async () => expect(await commit(1)).toBe(unknown), IN_TIME)
  const join = { groupId, memberId: "m", rebalanceTimeoutMs: 60_000, subscribedTopicNames: [name], topicPartitions: [] }
  const { memberEpoch } = await peer.call(ConsumerGroupHeartbeatApi, 1, join)
  expect([await commit(memberEpoch - 1), await commit(memberEpoch + 1)]).toEqual([stale, stale])
  expect(await commit(memberEpoch, "other")).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  expect(await commit(memberEpoch)).toBe(ErrorCode.NONE)
})

test("an operator's marker with a later epoch does not keep the transaction from ending", async () => {
  const topic = await createTopic(peer, "marked-too-high", {}, 2)
  const producer = new TransactionClient(peer, "marked too high", 1)
  await producer.initialize()
  for (const partition of [0, 1]) {
    expect(await producer.add(topic, partition)).toBe(ErrorCode.NONE)
    expect(await producer.send(topic, `in ${partition}`, partition)).toBe(ErrorCode.NONE)
  }
  const { producerId, producerEpoch } = producer
  const marker = { producerId, producerEpoch: producerEpoch + 1, transactionResult: true, coordinatorEpoch: 0 }
  const topics = [{ name: topic.name, partitionIndexes: [0] }]
  await peer.call(WriteTxnMarkersApi, 1, { markers: [{ ...marker, topics }] })
  expect(await producer.end(true)).toBe(ErrorCode.NONE)
  await vi.waitFor(async () => expect(await committedValues(peer, topic, 1)).toEqual(["in 1"]), IN_TIME)
  // The next producer with this transactional id is not blocked either.
  expect(await new TransactionClient(peer, "marked too high", 1).initialize()).toBe(ErrorCode.NONE)
})

test("a rejected first batch of a transaction is not overtaken by the next batch", async () => {
  const topic = await createTopic(peer, "overtaken")
  const old = new TransactionClient(peer, "overtaken", 1)
  await old.initialize()
  expect(await old.send(topic, "first")).toBe(ErrorCode.TRANSACTION_ABORTABLE)
  await old.add(topic)
  old.skip(topic)
  expect(await old.send(topic, "second")).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  old.skip(topic, -1)
  expect(await old.send(topic, "first")).toBe(ErrorCode.NONE)
  // In v2, the sequences of each epoch start at 0.
  const fresh = new TransactionClient(peer, "begins in its middle", 2)
  await fresh.initialize()
  fresh.skip(topic)
  expect(await fresh.send(topic, "second")).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
})

test("an empty transactional id is INVALID_REQUEST", async () => {
  const producer = new TransactionClient(peer, "", 2)
  expect(await producer.end(true)).toBe(ErrorCode.INVALID_REQUEST)
  expect(await producer.add({ name: "overtaken", topicId: "" })).toBe(ErrorCode.INVALID_REQUEST)
})
