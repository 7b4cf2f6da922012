/** Runs one instance of the order service. */
import { hostname } from "node:os"
import { BilledOrders } from "./BilledOrders.ts"
import { startService } from "./kafkajs.ts"

const { KAFKA_BROKERS = "127.0.0.1:9092", INSTANCE = hostname(), BILLED_DIRECTORY = "billed" } = process.env

const service = await startService({
  brokers: KAFKA_BROKERS.split(","),
  name: INSTANCE,
  priceOf: async (order) => order.quantity * 10,
  billed: new BilledOrders(BILLED_DIRECTORY)
})
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, service.stop)
// Tells a parent process, such as a process manager or a test.
process.send?.("ready")
