/** An empty list of CAs is an error. It never stands for the public CAs. */
import { mkdtempDisposableSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, expect, it } from "vitest"
import { commandLine } from "../support/CommandLine.ts"

const folder = mkdtempDisposableSync(join(tmpdir(), "chronik-trust-"))
const broker = await startBroker({ adminPort: 0 })
afterAll(async () => {
  await broker.close()
  folder.remove()
})
const [empty, properties] = [join(folder.path, "empty.pem"), join(folder.path, "client.properties")]
writeFileSync(empty, "")
writeFileSync(properties, `security.protocol=SSL\nssl.truststore.location=${empty}\n`)

it.each([
  ["topic list --tls-ca", [empty, "-b", broker.bootstrap]],
  ["topic list --command-config", [properties, "-b", broker.bootstrap]],
  ["fibers --tls-ca", [empty, "--admin", broker.admin!]],
  ["schema import --from-tls-ca", [empty, "--from", `https://${broker.admin}`, "-b", broker.bootstrap]]
])("%s rejects an empty file", async (line, rest) => {
  const printed = await commandLine(...line.split(" "), ...rest)
  expect(printed).toMatchObject({ code: 2, stderr: expect.stringMatching(/no PEM certificate|not a PEM file/) })
})

it.each([[""], [Buffer.alloc(0)], [[]]])("the queue rejects the CAs %j", async (ca) => {
  await expect(async () => connectQueue({ brokers: [broker.bootstrap], tls: { ca } })).rejects.toThrow(/PEM|tls\.ca/)
})
