/** Runs the client program of docs/getting-started.md until it prints the record that it produced. */
import { ok } from "node:assert"
import { spawn } from "node:child_process"
import { copyFileSync } from "node:fs"
import { createInterface } from "node:readline"
import { startBroker } from "chronik-effect/testing"

copyFileSync("node_modules/chronik-effect/examples/src/eachMessage.ts", "eachMessage.mts")
const broker = await startBroker({ topics: ["orders"] })
const client = spawn(process.execPath, ["client.mjs", broker.bootstrap], { stdio: ["ignore", "pipe", "inherit"] })
let isPrinted = false
for await (const line of createInterface({ input: client.stdout })) {
  if (line !== "carol ordered a chair") continue
  isPrinted = true
  client.kill()
}
await broker.close()
ok(isPrinted, "client.mjs exited without printing its record")
