/** No log level turns off the audit log, in any mode of `serve`. */
import { spawn } from "node:child_process"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../support/CommandLine.ts"
import { LAUNCHER } from "../../support/Launcher.ts"
import { freePort } from "../../support/Ports.ts"

it.each([
  ["a single node", async () => "--ephemeral"],
  ["a cluster's node", async () => `--ephemeral --node-id 1 --peer 1@127.0.0.1:${await freePort()}`],
  ["a test broker", async () => "--testing"]
])("%s logs a change at the log level warn", async (_, modeOf) => {
  const port = await freePort()
  const line = `serve --kafka-port ${port} --admin-port 0 --log-level warn --set audit.log.enable=true ${await modeOf()}`
  const node = spawn(process.execPath, [LAUNCHER, ...line.split(" ")])
  onTestFinished(() => void node.kill("SIGKILL"))
  let output = ""
  for (const stream of [node.stdout, node.stderr])
    stream.on("data", (text) => {
      output += text
    })
  await expect.poll(() => output).toContain(`127.0.0.1:${port}`)
  expect(await commandLine("topic", "create", "orders", "-b", `127.0.0.1:${port}`)).toMatchObject({ code: 0 })
  await expect.poll(() => output).toMatch(/audit: .*CreateTopics.*orders/)
})
