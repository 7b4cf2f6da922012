/** Runs one instance of the order service. `KAFKA_CLIENT` is `platformatic`, `confluent` or `kafkajs`. */
import { hostname } from "node:os"
import { BilledOrders } from "./BilledOrders.ts"

const { KAFKA_BROKERS = "127.0.0.1:9092", INSTANCE = hostname(), BILLED_DIRECTORY = "billed" } = process.env
const { KAFKA_CLIENT = "platformatic" } = process.env
const { startService }: typeof import("./platformatic.ts") = await import(`./${KAFKA_CLIENT}.ts`)

const service = await startService({
  brokers: KAFKA_BROKERS.split(","),
  name: INSTANCE,
  priceOf: async (order) => order.quantity * 10,
  billed: new BilledOrders(BILLED_DIRECTORY)
})
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, service.stop)
// Tells a parent process, such as a process manager or a test.
process.send?.("ready")
