import { rmSync } from "node:fs"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"

it("a backup has what a compacted partition has received during its copy", async () => {
  await using broker = await startBroker()
  await broker.adminClient.createTopic({ topic: "t", partitions: 2, configs: { "cleanup.policy": "compact" } })
  const directory = temporaryDirectory()
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await broker.produce("t", { key: "a", value: "planned", partition: 0 })
  using gate = broker.faults.on("Fetch").hold()
  const backup = commandLine("backup", directory, "-b", broker.bootstrap)
  await gate.waitUntilHeld()
  for (const partition of [0, 1]) await broker.produce("t", { key: "b", value: `late ${partition}`, partition })
  gate.open()
  expect(await backup).toMatchObject({ code: 0 })
  await using target = await startBroker()
  expect(await commandLine("restore", directory, "-b", target.bootstrap)).toMatchObject({ code: 0 })
  expect((await commandLine("consume", "t", "-b", target.bootstrap)).stdout).toBe("planned\nlate 0\nlate 1\n")
})
