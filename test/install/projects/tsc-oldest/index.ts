import { startBroker } from "chronik-effect/testing"

export { connectAdmin } from "chronik-effect/admin/promises"
export { connectQueue } from "chronik-effect/queue"
export { withBroker } from "chronik-effect/testing/jest"

export async function main(): Promise<void> {
  const broker = await startBroker()
  broker.faults.on("Produce", { where: ({ request }) => request.acks === 1 })
  // @ts-expect-error: only a Produce request has this field
  broker.faults.on("Fetch", { where: ({ request }) => request.acks === 1 })
  await broker[Symbol.asyncDispose]()
}
