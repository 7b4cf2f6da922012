import { mkdtemp, rm } from "node:fs/promises"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { startBroker } from "chronik-effect/testing"

export default async function setup() {
  const directory = await mkdtemp(join(tmpdir(), "orders-"))
  const broker = await startBroker({ topics: ["orders"] })
  await broker.produce("orders", [{ value: "book" }, { value: "pen" }])
  await broker.save(directory)
  await broker.close()
  process.env.ORDERS_FIXTURE = directory
  return () => rm(directory, { recursive: true })
}
