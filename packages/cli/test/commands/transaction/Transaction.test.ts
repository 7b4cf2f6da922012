import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, beforeAll, expect, test } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { createTopic, fetchOne, type Topic } from "../../../../../test/support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../../../../../test/support/raw/TransactionClient.ts"

let broker: EmbeddedBroker
let peer: Peer
let topic: Topic
let at: ReadonlyArray<string>

beforeAll(async () => {
  // Without verification, a transactional batch is accepted without its coordinator knowing, so the transaction can
  // hang.
  broker = await startEmbedded({ config: { "transaction.partition.verification.enable": "false" } })
  at = ["--bootstrap-server", broker.bootstrap]
  peer = await Peer.connect(Number(broker.bootstrap.split(":")[1]))
  topic = await createTopic(peer, "booked")
})
afterAll(async () => {
  peer.end()
  await broker.close()
})

test("transaction list and describe show open transactions and their partitions", async () => {
  expect((await commandLine("transaction", "list", ...at)).stdout).toBe("There are no transactional IDs.\n")
  const producer = new TransactionClient(peer, "teller", 2)
  await producer.initialize()
  expect(await producer.send(topic, "a record")).toBe(ErrorCode.NONE)
  const listed = await commandLine("transaction", "list", ...at)
  expect(rowsOf(listed.stdout)[1]).toEqual(["teller", "Ongoing", String(producer.producerId)])
  const described = await commandLine("transaction", "describe", "teller", ...at)
  expect(described.stdout).toContain(`Transactional ID teller  Ongoing  producer ${producer.producerId}, epoch 0`)
  expect(described.stdout).toMatch(/^booked +0$/m)
  const found = await commandLine("transaction", "find-hanging", "--older-than", "0", ...at)
  expect(found.stdout).toBe("No transaction has been hanging for 0 minutes or longer.\n")
  const preview = await commandLine("transaction", "abort", "booked", "0", "0", "--dry-run", ...at)
  expect(preview.stderr).toContain("warning: The transaction is not hanging")
  const change = { call: "abortTransaction", topic: "booked", partition: 0, offset: 0 } as const
  await expect(broker.adminClient.plan(change)).rejects.toThrow("is not hanging")
  await expect(broker.adminClient.applyPlan({ id: "by hand", change, basis: {} })).rejects.toThrow("is not hanging")
  expect(await producer.end(true)).toBe(ErrorCode.NONE)
  const unknown = await commandLine("transaction", "describe", "nobody", ...at)
  expect([unknown.code, unknown.stderr]).toEqual([1, expect.stringContaining("TRANSACTIONAL_ID_NOT_FOUND")])
})

test("a hanging transaction is found, and the printed command aborts it", async () => {
  const lost = await createTopic(peer, "lost")
  const producer = new TransactionClient(peer, "says nothing", 1)
  await producer.initialize()
  expect(await producer.send(lost, "a record")).toBe(ErrorCode.NONE)
  const found = await commandLine("transaction", "find-hanging", "--older-than", "0", ...at)
  expect(found.stdout).toContain("  chronik-effect transaction abort lost 0 0\n")
  const wrong = await commandLine("transaction", "abort", "lost", "0", "7", ...at)
  expect(wrong.stderr).toContain("No open transaction starts at offset 7 of lost-0. Open transactions start at: 0.")
  const ended = await commandLine("transaction", "abort", "lost", "0", "0", ...at)
  expect(ended).toEqual({
    code: 0,
    stdout: "Aborted the transaction at offset 0 of lost-0.\n",
    stderr: expect.stringMatching(/^The transaction .* will be aborted.*\n$/)
  })
  expect(await fetchOne(peer, lost, { isolationLevel: 1 })).toMatchObject({ lastStableOffset: 2, highWatermark: 2 })
})

async function begin(id: string, generation: 1 | 2): Promise<readonly [TransactionClient, Topic]> {
  const own = await createTopic(peer, id)
  const producer = new TransactionClient(peer, id, generation)
  await producer.initialize(900_000)
  if (generation === 1) await producer.add(own)
  expect(await producer.send(own, "a record")).toBe(ErrorCode.NONE)
  return [producer, own]
}

test.for([1, 2] as const)(
  "an open transaction of protocol %i is aborted by its ID, and cannot commit",
  async (generation) => {
    const id = `crashed${generation}`
    const [producer, own] = await begin(id, generation)
    const preview = await commandLine("transaction", "abort", id, "--dry-run", ...at)
    expect(preview.stdout).toContain("If its producer is still running, it will be fenced")
    expect(preview.stdout).toContain(`Its records in ${id}-0, from offset 0, will be discarded.`)
    expect(await fetchOne(peer, own, { isolationLevel: 1 })).toMatchObject({ lastStableOffset: 0, highWatermark: 1 })
    const ended = await commandLine("transaction", "abort", id, ...at)
    expect([ended.code, ended.stdout]).toEqual([0, `Aborted the transaction of "${id}".\n`])
    expect(await fetchOne(peer, own, { isolationLevel: 1 })).toMatchObject({ lastStableOffset: 2, highWatermark: 2 })
    expect(await producer.end(true)).not.toBe(ErrorCode.NONE)
    expect(await committedValues(peer, own)).toEqual([])
    const again = await commandLine("transaction", "abort", id, ...at)
    expect([again.code, again.stderr]).toEqual([1, expect.stringContaining("its state is CompleteAbort")])
  }
)

test("aborting creates no ID, and rejects a place without its offset", async () => {
  const unknown = await commandLine("transaction", "abort", "misspelled", ...at)
  expect([unknown.code, unknown.stderr]).toEqual([1, expect.stringContaining("TRANSACTIONAL_ID_NOT_FOUND")])
  expect(unknown.stderr).toContain("transaction list")
  const pinned = broker.adminClient.terminateTransaction({ transactionalId: "misspelled", startedAtMs: 1 })
  await expect(pinned).rejects.toMatchObject({ _tag: "NotFound" })
  expect((await commandLine("transaction", "list", ...at)).stdout).not.toContain("misspelled")
  const partial = await commandLine("transaction", "abort", "booked", "0", ...at)
  expect([partial.code, partial.stderr]).toEqual([2, expect.stringContaining("The offset is missing")])
})

test("a plan aborts neither a transaction that has committed, nor a later one", async () => {
  const [producer, own] = await begin("busy", 1)
  const admin = broker.adminClient
  const plan = await admin.plan({ call: "terminateTransaction", transactionalId: "busy" })
  const pinned = {
    transactionalId: "busy",
    startedAtMs: (await admin.transaction({ transactionalId: "busy" })).startedAtMs!
  }
  expect(await producer.end(true)).toBe(ErrorCode.NONE)
  await expect(admin.terminateTransaction(pinned)).rejects.toThrow("its producer has committed it")
  await producer.add(own)
  await producer.send(own, "a later record")
  await expect(admin.applyPlan(plan)).rejects.toThrow("its producer has started another")
  await expect(admin.terminateTransaction(pinned)).rejects.toThrow("has ended already. Nothing was changed.")
  expect(await producer.end(true)).toBe(ErrorCode.NONE)
  await expect.poll(() => committedValues(peer, own)).toEqual(["a record", "a later record"])
})
