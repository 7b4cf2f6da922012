import { rmSync } from "node:fs"
import { runWithFiles } from "@chronik-effect/platform/input/FileAccess.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { writeManifest } from "../../src/backup/Manifest.ts"
import { completeManifest } from "../../src/backup/Verify.ts"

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

it("a resumed backup continues its partitions together", async () => {
  const partitions = 30
  await using broker = await startBroker({ topics: [{ name: "t", partitions }] })
  const directory = temporaryDirectory()
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const fill = (value: string) =>
    broker.adminClient.produce({
      topic: "t",
      records: Array.from({ length: partitions }, (_, partition) => ({ partition, value }))
    })
  await fill("first")
  expect(await commandLine("backup", directory, "-b", broker.bootstrap)).toMatchObject({ code: 0 })
  // This is the state just before the last step.
  const manifest = await runWithFiles(completeManifest(directory))
  await runWithFiles(writeManifest(directory, { ...manifest, complete: false }))
  await fill("second")
  const fetches = () => broker.requests().filter(({ api }) => api === "Fetch").length
  const before = fetches()
  expect(await commandLine("backup", directory, "-b", broker.bootstrap)).toMatchObject({ code: 0 })
  // The first fetch is for the planned ranges, which the files have in part.
  expect(fetches() - before).toBeLessThanOrEqual(2)
  await using target = await startBroker()
  expect(await commandLine("restore", directory, "-b", target.bootstrap)).toMatchObject({ code: 0 })
  expect((await commandLine("consume", "t", "-b", target.bootstrap)).stdout).toBe("first\nsecond\n".repeat(partitions))
})
