/** The programs of docs/admin.md, one after the other, beside a broker. */
import { ok } from "node:assert"
import { startBroker } from "chronik-effect/testing"

const broker = await startBroker({ adminPort: 0, config: { "authorizer.class.name": "standard" } })
process.env.CHRONIK_ADMIN = broker.admin!
const said: Array<unknown> = []
const { log } = console
for (const area of [
  "topics",
  "records",
  "groups",
  "cluster",
  "transactions",
  "access",
  "traces",
  "events",
  "node",
  "effects"
]) {
  const before = said.length
  console.log = (...words: ReadonlyArray<unknown>) => void said.push(words.join(" "))
  await import(`./${area}.js`)
  console.log = log
  ok(said.length > before, `${area} has something to say`)
}
await broker.close()
