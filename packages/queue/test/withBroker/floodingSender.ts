/** Sends jobs until one is rejected, and prints that error. Exits with 0 once the others and a burst are stored. */
import { setTimeout } from "node:timers/promises"
import { connectQueue } from "../../src/index.ts"

const [address, delayMs] = process.argv.slice(2)
const queue = await connectQueue({ brokers: [address!], requestTimeoutMs: 600_000 })
const send = () => queue.send("jobs", "a", { delayMs: Number(delayMs) })
const pending: Array<Promise<unknown>> = []
const errors: Array<Error> = []
while (errors.length === 0) {
  for (let sent = 0; sent < 500; sent++) pending.push(send().catch((error) => errors.push(error)))
  await setTimeout(20)
}
console.log(errors[0]!.message)
await Promise.all(pending.splice(0))
await Promise.all(Array.from({ length: 40_000 }, send))
await queue.close()
process.exitCode = errors.every(({ message }) => message.includes("was not stored")) ? 0 : 1
