/** Runs the program of docs/getting-started.md twice. The other tutorials use the same loop. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { copyFileSync, mkdtempDisposableSync, symlinkSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { createInterface } from "node:readline"
import { expect, onTestFinished, test } from "vitest"
import { startBroker } from "../src/index.ts"

const REPOSITORY = resolve(import.meta.dirname, "../../..")
const ORDERS = Array.from({ length: 600 }, (_, at) => ({ partition: at % 4, key: `customer-${at}`, value: "book" }))

function startInstance(cwd: string, bootstrap: string) {
  const child = spawn(process.execPath, ["client.mjs", bootstrap], { cwd, stdio: ["ignore", "pipe", "inherit"] })
  onTestFinished(() => void child.kill("SIGKILL"))
  const closed = once(child, "close")
  const customers: Array<string> = []
  createInterface(child.stdout).on("line", (line) => customers.push(...(line.match(/^customer-\d+/) ?? [])))
  return { customers, stop: () => child.kill("SIGINT") && closed }
}

test("a second instance takes over in the middle of a backlog, and no order is handled twice", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-tutorial-"))
  symlinkSync(join(REPOSITORY, "node_modules"), join(folder.path, "node_modules"))
  copyFileSync(join(REPOSITORY, "test/install/projects/client/client.mjs"), join(folder.path, "client.mjs"))
  copyFileSync(join(REPOSITORY, "examples/src/eachMessage.ts"), join(folder.path, "eachMessage.mts"))
  await using broker = await startBroker({ topics: [{ name: "orders", partitions: 4 }], waitTimeout: "1 minute" })
  const billing = broker.group("billing")
  await broker.produce("orders", ORDERS)

  // The first instance fetches the whole backlog. Slow commits keep most of it unhandled until the rebalance is over.
  const slow = broker.faults.on("OffsetCommit").delay("200 ms")
  const first = startInstance(folder.path, broker.bootstrap)
  await slow.waitForHits(1)
  const second = startInstance(folder.path, broker.bootstrap)
  await billing.waitUntilReady({ members: 2 })
  slow.remove()
  await billing.waitUntilCaughtUp()

  expect(await Promise.all([first.stop(), second.stop()])).toEqual([
    [0, null],
    [0, null]
  ])
  expect((await billing.describe()).members).toEqual([])
  expect([...first.customers, ...second.customers].sort()).toEqual(ORDERS.map(({ key }) => key).sort())
  expect(Math.min(first.customers.length, second.customers.length)).toBeGreaterThan(0)
})
