/** A single node's segment files are damaged or deleted by hand. What do clients see, and what can the operator do? */

import { globSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { afterAll, beforeAll, expect, test, vi } from "vitest"
import { BrokerProcess, freePort } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { findCoordinator } from "../support/raw/GroupClient.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchesIn, batchOf, createTopic, fetchOne, produce, type Topic } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"

const WAITED = { timeout: 30_000, interval: 20 }
/** Enough offsets for one commit to have the partition of `__consumer_offsets` flushed to a file. */
const PARTITIONS = Array.from({ length: 40 }, (_, partitionIndex) => partitionIndex)

let broker: BrokerProcess
let peer: Peer
let topic: Topic

const files = (pattern: string) => globSync(join(broker.dataDir, "topics", pattern)).sort()

const cli = async (...words: ReadonlyArray<string>) => {
  const { code, stdout, stderr } = await commandLine(...words, "-b", broker.bootstrap)
  return { code, text: stdout + stderr }
}

const commit = (groupId: string, indexes: ReadonlyArray<number>, committedMetadata: string) =>
  vi.waitFor(async () => {
    const partitions = indexes.map((partitionIndex) => ({ partitionIndex, committedOffset: 1, committedMetadata }))
    const request = { groupId, generationIdOrMemberEpoch: -1, memberId: "", topics: [{ name: "orders", partitions }] }
    expect((await peer.call(OffsetCommitApi, 8, request)).topics[0]!.partitions[0]!.errorCode).toBe(0)
  }, WAITED)

const restart = async (meanwhile: () => unknown = () => {}) => {
  peer[Symbol.dispose]()
  await broker.end("SIGTERM")
  await meanwhile()
  await broker.start()
  peer = await Peer.connect(broker.port)
}

beforeAll(async () => {
  const settings = ["--admin-port", String(await freePort())]
  broker = await BrokerProcess.make({ args: [...settings, "--set", "log.cleaner.enable=false"] })
  await broker.start()
  peer = await Peer.connect(broker.port)
  topic = await createTopic(peer, "orders", { "segment.bytes": "1048576" }, 40)
  for (let i = 0; i < 3; i++) await produce(peer, topic, batchOf(["x".repeat(600_000)]))
  await findCoordinator(peer)
  await commit("billing", [0], "doomed")
  await commit("billing", PARTITIONS.slice(1), "x".repeat(4_000))
  await commit("billing", [1], "")
  await commit("shipping", [0], "")
  await restart()
  // The flusher saves the index once the file is listed.
  await vi.waitFor(() => expect(files("__consumer_offsets-*/*.index")).toHaveLength(1), WAITED)
  await restart(() => {
    const [path] = files("__consumer_offsets-*/*.log")
    writeFileSync(path!, readFileSync(path!, "latin1").replace("doomed", "domed!"), "latin1")
    rmSync(files("orders-0.*/*.log")[0]!)
  })
})
afterAll(async () => {
  peer[Symbol.dispose]()
  await broker.dispose()
})

test("a reader from the beginning skips the deleted oldest file, and a reader of its offsets gets an error", async () => {
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, timestamp: -2 }] }]
  const { offset } = (await peer.call(ListOffsetsApi, 4, { replicaId: -1, topics })).topics[0]!.partitions[0]!
  expect([offset, batchesIn(await fetchOne(peer, topic, { offset: 1 })).length > 0]).toEqual([1, true])
  expect((await fetchOne(peer, topic)).errorCode).toBe(ErrorCode.CORRUPT_MESSAGE)
  expect(broker.output).not.toMatch(/fetch.* failed/)
})

test("a damaged offsets partition hides only its own groups, and loses only its damaged commit in a repair", async () => {
  const partition = /offsets-(\d+)/.exec(files("__consumer_offsets-*/*.log")[0]!)![1]!
  const reset = (...more: ReadonlyArray<string>) =>
    cli("cluster", "reset-partition", "__consumer_offsets", "--partition", partition, ...more)
  // Older clients recognize a repair by the first sentence.
  expect(await reset()).toEqual({
    code: 0,
    text: expect.stringMatching(/\d: The only replica is damaged\. .*offsets 0 to 0 are lost.*Nothing has changed/s)
  })
  expect(await cli("group", "list")).toEqual({ code: 1, text: expect.stringMatching(/shipping.*cannot be listed/s) })
  expect(await reset("--execute")).toEqual({ code: 0, text: expect.stringContaining("has been repaired") })
  await vi.waitFor(async () => {
    const groups = [{ groupId: "billing", topics: [{ name: "orders", partitionIndexes: [0, 1] }] }]
    const { topics } = (await peer.call(OffsetFetchApi, 8, { groups, requireStable: false })).groups[0]!
    expect(topics[0]?.partitions.map(({ committedOffset }) => committedOffset)).toEqual([-1, 1])
  }, WAITED)
  expect(await reset("--execute")).toEqual({ code: 1, text: expect.stringContaining("the partition is not lost") })
})

/** Leaves a transaction open, and destroys the coordinator's record of it. Returns the coordinator's partition. */
const loseOpenTransaction = async (ledger: Topic): Promise<number> => {
  const producer = new TransactionClient(peer, "teller", 1)
  await producer.initialize(900_000)
  await producer.add(ledger)
  expect(await producer.send(ledger, "never committed")).toBe(ErrorCode.NONE)
  const logOf = () => files("__transaction_state-*/*.log")[0]!
  await restart(async () => {
    // This moves the coordinator's few records from the WAL to a file.
    const { dataDir } = broker
    await commandLine("salvage", "--data-dir", dataDir, "--to", `${dataDir}.new`)
    rmSync(dataDir, { recursive: true })
    renameSync(`${dataDir}.new`, dataDir)
    writeFileSync(logOf(), readFileSync(logOf(), "latin1").replace(ledger.name, ledger.name.toUpperCase()), "latin1")
  })
  return Number(/state-(\d+)/.exec(logOf())![1])
}

test("a transaction that a repair has lost does not become part of the producer's next one", async () => {
  const ledger = await createTopic(peer, "ledger")
  const partition = String(await loseOpenTransaction(ledger))
  const repair = await cli("cluster", "reset-partition", "__transaction_state", "--partition", partition, "--execute")
  expect(repair).toEqual({ code: 0, text: expect.stringContaining("transaction find-hanging --older-than 0") })
  expect((await cli("transaction", "find-hanging", "--older-than", "0")).text).toContain("transaction abort ledger 0 0")
  const producer = new TransactionClient(peer, "teller", 1)
  expect([await producer.initialize(), await producer.add(ledger)]).toEqual([ErrorCode.NONE, ErrorCode.NONE])
  expect(await producer.send(ledger, "new")).toBe(ErrorCode.INVALID_TXN_STATE)
  expect((await cli("transaction", "abort", "ledger", "0", "0", "--yes")).code).toBe(0)
  expect([await producer.send(ledger, "new"), await producer.end(true)]).toEqual([ErrorCode.NONE, ErrorCode.NONE])
  const fetchCommitted = () => fetchOne(peer, ledger, { isolationLevel: 1 })
  await expect.poll(fetchCommitted).toMatchObject({ lastStableOffset: 4, abortedTransactions: [{ firstOffset: 0 }] })
})
