import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { expect, onTestFinished, test } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

test("a reset without a topic names the partitions with records that it leaves out", async () => {
  const broker = await startEmbedded()
  onTestFinished(() => broker.close())
  const admin = broker.adminClient
  await admin.createTopic({ topic: "thirds", partitions: 3 })
  await admin.produce({ topic: "thirds", records: [0, 1].map((partition) => ({ value: "a", partition })) })
  await admin.resetGroup({ group: "partial", to: "latest", topics: [{ topic: "thirds", partitions: [0] }] })
  const reset = (...more: ReadonlyArray<string>) =>
    commandLine("group", "reset", "partial", "--to-earliest", ...more, "-b", broker.bootstrap)
  expect((await reset()).stderr).toContain(
    "Group partial has no offset in thirds-1, so the reset changes nothing there"
  )
  expect((await reset("--topic", "thirds")).stderr).toBe("")
  const { findings } = await admin.plan({ call: "resetGroup", group: "absent", to: "earliest" })
  expect(findings).toMatchObject([{ level: "notice", reason: { _tag: "no-offsets-to-reset" } }])
})
