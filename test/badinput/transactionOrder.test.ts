/**
 * Out-of-order and non-transactional batches around the start of a transaction. They must not keep the transaction from
 * ending, or reorder its batches.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, beforeAll, expect, test } from "vitest"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, produce, produceRequest, sequenced, type Topic } from "../support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../support/raw/TransactionClient.ts"

let broker: EmbeddedBroker
let peer: Peer

beforeAll(async () => {
  broker = await startEmbedded()
  peer = await Peer.connect(broker.port)
})

afterAll(async () => {
  peer[Symbol.dispose]()
  await broker.close()
})

const sendAt = async (client: TransactionClient, topic: Topic, baseSequence: number): Promise<ErrorCode> => {
  const { producerId, producerEpoch, transactionalId } = client
  const batch = batchOf([`${baseSequence}`], { producerId, producerEpoch, baseSequence, transactional: true })
  const response = await peer.call(ProduceApi, 12, { ...produceRequest(topic, batch), transactionalId })
  return response.responses[0]!.partitionResponses[0]!.errorCode as ErrorCode
}

test("the second batch of a transaction cannot start it", async () => {
  const topic = await createTopic(peer, "second-first")
  const client = new TransactionClient(peer, "second-first", 2)
  await client.initialize()
  expect(await sendAt(client, topic, 1)).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  for (const sequence of [0, 1]) expect(await sendAt(client, topic, sequence)).toBe(ErrorCode.NONE)
  expect(await client.end(true)).toBe(ErrorCode.NONE)
  await expect.poll(() => committedValues(peer, topic)).toEqual(["0", "1"])
})

test("a non-transactional batch with any epoch is rejected during a transaction, which still commits", async () => {
  const topic = await createTopic(peer, "plain-between")
  const client = new TransactionClient(peer, "plain-between", 2)
  await client.initialize()
  expect(await client.send(topic, "kept")).toBe(ErrorCode.NONE)
  const { producerId, producerEpoch } = client
  expect((await produce(peer, topic, sequenced(producerId, 1, 1, producerEpoch))).errorCode).toBe(
    ErrorCode.INVALID_TXN_STATE
  )
  expect((await produce(peer, topic, sequenced(producerId, 0, 1, producerEpoch + 1))).errorCode).toBe(
    ErrorCode.INVALID_TXN_STATE
  )
  expect(await client.end(true)).toBe(ErrorCode.NONE)
  await expect.poll(() => committedValues(peer, topic)).toEqual(["kept"])
})
