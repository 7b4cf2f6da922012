import type { Order } from "../src/billing.ts"

/** Stands in for the pricing service. It lets a test stop the handler at a chosen order, which replaces a sleep. */
export class Pricing {
  /** The order id of each call. An id appears twice if Kafka has delivered its record twice. */
  readonly calls: Array<string> = []
  readonly #holds = new Map<string, () => Promise<void>>()

  readonly priceOf = async (order: Order): Promise<number> => {
    this.calls.push(order.id)
    const hold = this.#holds.get(order.id)
    this.#holds.delete(order.id)
    await hold?.()
    return order.quantity * 10
  }

  /** Holds the next call for this order until `release()`, or until the end of the `using` block. */
  hold(id: string): { reached: Promise<void>; release: () => void } & Disposable {
    const reached = Promise.withResolvers<void>()
    const released = Promise.withResolvers<void>()
    this.#holds.set(id, () => {
      reached.resolve()
      return released.promise
    })
    return { reached: reached.promise, release: released.resolve, [Symbol.dispose]: released.resolve }
  }
}
