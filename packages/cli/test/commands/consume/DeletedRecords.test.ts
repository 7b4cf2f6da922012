import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

it("a group whose unread records were deleted gets a reset that works at once, and repeats nothing", async () => {
  const broker = await startEmbedded({ adminPort: 0 })
  onTestFinished(() => broker.close())
  const admin = connectAdmin({ address: broker.admin })
  const run = (line: string) => commandLine(...line.split(" "), "-b", broker.bootstrap)
  const write = (partition: number, ...values: ReadonlyArray<string>) =>
    admin.produce({ topic: "orders", records: values.map((value) => ({ value, partition })) })
  await admin.createTopic({ topic: "orders", partitions: 2 })
  await admin.resetGroup({ group: "billing", topics: [{ topic: "orders" }], to: "earliest" })
  await write(0, "other")
  await write(1, "lost", "lost", "kept")
  await admin.deleteRecords({ topic: "orders", partition: 1, offset: 2 })

  const failed = await run("consume orders --group billing")
  expect(failed).toMatchObject({ code: 1, stdout: "other\n" })
  expect(failed.stderr).toContain("Offsets 0 to 1 were deleted before they were read")
  const [, advice = ""] = /"chronik-effect ([^"]+)"/.exec(failed.stderr) ?? []
  expect(await run(advice)).toMatchObject({ code: 0 })
  expect(await run("consume orders --group billing")).toEqual({ code: 0, stdout: "kept\n", stderr: "" })
})
