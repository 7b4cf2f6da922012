/**
 * The measurements of `testkit.ts` that need a new process. It takes the name of one and a checkout, and prints
 * `name=value`.
 */
import { existsSync } from "node:fs"
import { createRequire } from "node:module"
import { join } from "node:path"
import type * as Embedded from "@chronik-effect/embedded/index.ts"
import type * as Testing from "@chronik-effect/testkit/index.ts"

const BROKERS = 100

const [measurement, checkout = "."] = process.argv.slice(2)
const dist = join(checkout, "packages/cli/dist")
const require = createRequire(import.meta.url)

const settledMemory = async (): Promise<NodeJS.MemoryUsage> => {
  for (let round = 0; round < 2; round++) {
    gc?.()
    await new Promise(setImmediate)
  }
  return process.memoryUsage()
}

/** The first start of a broker without the kit. Before the kit existed, `startBroker` was that broker. */
async function plain(): Promise<void> {
  const hasKit = existsSync(join(dist, "embedded.cjs"))
  const beganMs = performance.now()
  const start: typeof Embedded.startEmbedded = hasKit
    ? require(join(dist, "embedded.cjs")).startEmbedded
    : require(join(dist, "testing.cjs")).startBroker
  const broker = await start()
  const startMs = performance.now() - beganMs
  const { rss, heapUsed } = await settledMemory()
  console.log(`startMs=${startMs} residentMb=${rss / 1e6} heapMb=${heapUsed / 1e6}`)
  await broker.close()
}

async function many(): Promise<void> {
  const { startBroker }: typeof Testing = require(join(dist, "testing.cjs"))
  const startOne = async () => {
    const broker = await startBroker({ topics: ["orders"] })
    await broker.produce("orders", { value: "book" })
    return broker
  }
  await (await startOne()).close()
  const before = await settledMemory()
  const handlesBefore = process.getActiveResourcesInfo().length
  const beganMs = performance.now()
  const brokers: Array<Testing.Broker> = []
  while (brokers.length < BROKERS) brokers.push(await startOne())
  const startMs = performance.now() - beganMs
  const { rss, heapUsed } = await settledMemory()
  await Promise.all(brokers.map((broker) => broker.close()))
  await settledMemory()
  const handles = process.getActiveResourcesInfo().length - handlesBefore
  const each = (bytes: number) => bytes / BROKERS / 1e6
  console.log(
    `brokers=${BROKERS} startMs=${startMs} residentMb=${each(rss - before.rss)} ` +
      `heapMb=${each(heapUsed - before.heapUsed)} handles=${handles}`
  )
}

await (measurement === "plain" ? plain() : many())
