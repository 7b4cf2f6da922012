import { connectQueue, RejectJob } from "chronik-effect/queue"
import { startBroker } from "chronik-effect/testing"

const broker = await startBroker() // In production, run `chronik-effect serve` instead.
const queue = await connectQueue({ brokers: broker.brokers })

for (const to of ["alice@example.com", "busy@example.com", "invalid"]) await queue.send("emails", { to })

await queue.work<{ to: string }>(
  "emails",
  async ({ value: { to }, attempt }) => {
    if (!to.includes("@")) throw new RejectJob("The address is invalid.") // No further attempt.
    if (to.startsWith("busy") && attempt < 3) throw new Error("The mailbox is busy.") // Another attempt.
    console.log(`Sent to ${to} in attempt ${attempt}.`)
  },
  { group: "mailer", concurrency: 10, retry: { delaysMs: [100, 500] }, onError: (error) => console.log(error.message) }
)

await broker.group("mailer").waitUntilCaughtUp()
const dead = Promise.withResolvers()
await queue.work("dlq.mailer", (job) => dead.resolve(job.value))
console.log("Dead letter:", await dead.promise)

await queue.close()
await broker.close()
