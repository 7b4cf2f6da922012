/** What the order service does with one record. This file does not depend on a Kafka client. */

export interface Order {
  readonly id: string
  readonly quantity: number
}

export interface ServiceOptions {
  readonly brokers: Array<string>
  /** The name of this instance. It is the Kafka client id, and it appears on each invoice. */
  readonly name: string
  /** Asks another service for the order's total. This can take long. */
  readonly priceOf: (order: Order) => Promise<number>
  /** The ids of the orders that have an invoice. All instances share them. */
  readonly billed: { has(id: string): boolean; add(id: string): void }
}

export interface Service {
  stop(): Promise<void>
}

export type Send = (
  topic: string,
  message: { key?: string; value: string; headers?: Record<string, string> }
) => Promise<unknown>

function parseOrder(text: string): Order | Error {
  try {
    const { id, quantity } = JSON.parse(text)
    if (typeof id !== "string" || !/^[\w-]{1,64}$/.test(id)) return new Error("The id is invalid")
    if (!Number.isInteger(quantity) || quantity < 1) return new Error("The quantity is invalid")
    return { id, quantity }
  } catch (cause) {
    return new Error("The value is not a JSON object", { cause })
  }
}

/** Bills one order. If this rejects, the caller must not commit the record's offset. */
export async function bill(text: string, send: Send, { name, priceOf, billed }: ServiceOptions): Promise<void> {
  const order = parseOrder(text)
  if (order instanceof Error) {
    // No retry can repair this record, and it would block its partition.
    await send("dead-letters", { value: text, headers: { reason: order.message } })
    return
  }

  const total = await priceOf(order)
  // Kafka delivers a record at least once. Check after the slow call: another instance may have taken over meanwhile.
  if (billed.has(order.id)) return
  await send("invoices", { key: order.id, value: JSON.stringify({ total }), headers: { by: name } })
  billed.add(order.id)
}
