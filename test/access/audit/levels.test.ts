/** No log level turns off the audit log, in any mode of `serve`. */
import { expect, it } from "vitest"
import { BrokerProcess } from "../../support/BrokerProcess.ts"
import { commandLine } from "../../support/CommandLine.ts"
import { freePort } from "../../support/Ports.ts"

it.each([
  ["a single node", async () => "--ephemeral"],
  ["a cluster's node", async () => `--ephemeral --node-id 1 --peer 1@127.0.0.1:${await freePort()}`],
  ["a test broker", async () => "--testing"]
])("%s logs a change at the log level warn", async (_, modeOf) => {
  const port = await freePort()
  const args = `--admin-port 0 --log-level warn --set audit.log.enable=true ${await modeOf()}`.split(" ")
  await using node = await BrokerProcess.start({ port, args })
  await expect.poll(() => node.output).toContain(`127.0.0.1:${port}`)
  expect(await commandLine("topic", "create", "orders", "-b", `127.0.0.1:${port}`)).toMatchObject({ code: 0 })
  await expect.poll(() => node.output).toMatch(/audit: .*CreateTopics.*orders/)
})
