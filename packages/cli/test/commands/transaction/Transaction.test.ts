import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, beforeAll, expect, test } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { createTopic, fetchOne, type Topic } from "../../../../../test/support/raw/Requests.ts"
import { TransactionClient } from "../../../../../test/support/raw/TransactionClient.ts"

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
