/** Runs the example programs of docs/admin.md in sequence against one broker. */
import { ok } from "node:assert"
import { startBroker } from "chronik-effect/testing"

const broker = await startBroker({ adminPort: 0, config: { "authorizer.class.name": "standard" } })
process.env.CHRONIK_ADMIN = broker.admin!
const printed: Array<unknown> = []
const { log } = console
for (const area of [
  "topics",
  "errors",
  "cancel",
  "records",
  "bytes",
  "groups",
  "plans",
  "cluster",
  "transactions",
  "access",
  "traces",
  "events",
  "node",
  "effects",
  "rpc"
]) {
  const before = printed.length
  console.log = (...words: ReadonlyArray<unknown>) => void printed.push(words.join(" "))
  await import(`./${area}.js`)
  console.log = log
  ok(printed.length > before, `${area} printed nothing`)
}
await broker.close()
