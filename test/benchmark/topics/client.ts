/** One library in its own process. It reports the records per second of that process's CPU time, with all its threads. */
import assert from "node:assert/strict"
import { randomUUID } from "node:crypto"
import type { Figures } from "../Rows.ts"
import { LIBRARIES, type Order } from "./Libraries.ts"

export const LOADS = ["single", "batches", "consume", "consume-batches"] as const

export interface Command {
  readonly load: (typeof LOADS)[number]
  readonly topic: string
  readonly bytes: number
  /** A sender stops after `seconds` or `records`, and a consumer after `records`. */
  readonly records: number
  readonly seconds: number
}

const SENDERS = 100
const BATCH_BYTES = 500_000
const BATCH_RECORDS_MAX = 1_000
/** The JSON of an order without its note. */
const FIELD_BYTES = 66

async function serve(name: string, broker: string, project: string): Promise<void> {
  const library = await LIBRARIES[name]!(broker, project)
  process.on("message", async ({ load, topic, bytes, records, seconds }: Command) => {
    const note = Buffer.alloc(bytes - FIELD_BYTES, "lorem ipsum ").toString()
    let [count, stop] = [0, async (): Promise<unknown> => undefined]
    const [startMs, start] = [performance.now(), process.cpuUsage()]
    const isOver = (): boolean =>
      count >= records || (count % 50 === 0 && performance.now() > startMs + 1_000 * seconds)
    const orderOf = (): Order => ({ id: count++, customer: `customer-${count % 5_000}`, amount: 12.5, note })
    if (load === "single") await library.sendEach(topic, SENDERS, () => (isOver() ? undefined : orderOf()))
    else if (load === "batches") {
      const length = Math.min(BATCH_RECORDS_MAX, BATCH_BYTES / bytes)
      while (!isOver()) await library.sendAll(topic, Array.from({ length }, orderOf))
    } else {
      const { promise, resolve } = Promise.withResolvers<void>()
      const one = (order: Order): void => {
        assert(order.note.length === note.length)
        if (++count === records) resolve()
      }
      const all = (orders: ReadonlyArray<Order>): void => orders.forEach(one)
      stop = await library.consume(topic, randomUUID(), load === "consume" ? { one } : { all })
      await promise
    }
    const { user, system } = process.cpuUsage(start)
    const figures: Figures = {
      count,
      perCpu: (1e6 * count) / (user + system),
      rate: (1e3 * count) / (performance.now() - startMs)
    }
    await stop()
    process.send!(figures)
  })
  process.send!({})
}

if (import.meta.main) await serve(process.argv[2]!, process.argv[3]!, process.argv[4]!)
