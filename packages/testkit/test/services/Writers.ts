/** Services that copy orders to `invoices`, and write the wrong thing or mishandle a failed write. */
import avro from "avsc"
import type { KafkaMessage, Message, Producer, ProducerConfig } from "kafkajs"
import { consume, invoice, producerOf, type Service } from "./Service.ts"

type Handle = (order: KafkaMessage, producer: Producer, bug: boolean) => Promise<unknown>

const handling =
  (handle: Handle, config: (bug: boolean) => ProducerConfig = () => ({})): Service =>
  async (environment) => {
    const { bug } = environment
    const producer = await producerOf(environment, config(bug))
    await consume(environment, () => ({
      eachMessage: async ({ message }) => void (await handle(message, producer, bug))
    }))
  }

const changing = (change: (order: KafkaMessage, bug: boolean) => Partial<Message>): Service =>
  handling((order, producer, bug) => invoice(producer, { ...order, ...change(order, bug) }))

const parse = ({ value }: KafkaMessage): Record<string, unknown> => JSON.parse(String(value))

export const wrongKey = changing((order, bug) => ({ key: bug ? String(parse(order).item) : order.key }))

export const quotedKey = changing(({ key }, bug) => ({ key: bug ? JSON.stringify(String(key)) : key }))

export const doubleJson = changing((order, bug) => ({
  value: JSON.stringify(bug ? String(order.value) : parse(order))
}))

export const latin1 = changing(({ value }, bug) => ({ value: Buffer.from(String(value), bug ? "latin1" : "utf8") }))

export const byteOrderMark = changing(({ value }, bug) => ({ value: `${bug ? "\uFEFF" : ""}${value}` }))

export const bytesAsText = changing(({ value }, bug) => ({ value: bug ? String(value) : value }))

export const tombstoneAsText = changing((order, bug) => ({
  value: order.value === null && !bug ? null : JSON.stringify(parse(order))
}))

export const droppedHeaders = changing(({ headers }, bug) => ({ headers: { ...(bug ? {} : headers), by: "billing" } }))

export const leakedCard = changing((order, bug) => ({
  value: JSON.stringify({ ...parse(order), [bug ? "cardNumber" : "card"]: undefined })
}))

export const INVOICE_SCHEMA = '{"type":"record","name":"Invoice","fields":[{"name":"item","type":"string"}]}'
const FIRST_SCHEMA = Buffer.of(0, 0, 0, 0, 1)

export const noSerializer = changing((order, bug) => ({
  value: bug
    ? order.value
    : Buffer.concat([FIRST_SCHEMA, avro.Type.forSchema(JSON.parse(INVOICE_SCHEMA)).toBuffer(parse(order))])
}))

export const wrongTopic = handling((order, producer, bug) =>
  producer.send({ topic: bug ? "invoice" : "invoices", messages: [order] })
)

export const noValidation = handling(async (order, producer, bug) => {
  const { quantity } = parse(order)
  if (bug ? quantity : Number(quantity) > 0) await invoice(producer, order)
})

export const droppedPoison = handling(async (order, producer, bug) => {
  if (String(order.value).startsWith("{")) await invoice(producer, order)
  else if (!bug) await producer.send({ topic: "dead-letters", messages: [{ value: order.value }] })
})

export const swallowedError = handling((order, producer, bug) =>
  invoice(producer, order).catch((error: unknown) => (bug ? error : invoice(producer, order)))
)

export const givesUp = handling(
  (order, producer) =>
    invoice(producer, order).catch(() => producer.send({ topic: "dead-letters", messages: [{ value: order.value }] })),
  (bug) => (bug ? { retry: { retries: 0 } } : {})
)

export const notIdempotent = handling(
  (order, producer) => invoice(producer, order),
  (bug) => ({ idempotent: !bug })
)

export const leaderOnlyAcks = handling(({ value }, producer, bug) =>
  producer.send({ topic: "invoices", acks: bug ? 1 : -1, messages: [{ value }] })
)

export const openTransaction = handling(
  async (order, producer, bug) => {
    const transaction = await producer.transaction()
    await invoice(transaction, order)
    if (!bug) await transaction.commit()
  },
  () => ({ transactionalId: "billing" })
)
