import { expect, it, vi } from "vitest"
import { Site } from "../support/Site.ts"
import { testCases } from "./Cases.ts"
import { STORAGE_CASES } from "./StorageCases.ts"

testCases(STORAGE_CASES)

const deleteTopic = (site: Site) => site.node().admin.deleteTopic({ topic: "orders" })
const configure = (set: Record<string, string>) => (site: Site) =>
  site.node().admin.alterConfigs({ kind: "topic", name: "orders", set })

it.each([
  ["clock-jumped", "its topic is deleted", deleteTopic],
  ["clock-jumped", "the clock is corrected", () => vi.restoreAllMocks()],
  ["records-held", "its topic is deleted", deleteTopic],
  ["records-held", "its group is deleted", (site: Site) => site.node().admin.deleteGroup({ group: "workers" })],
  ["records-held", "the topic gets a retention", configure({ "retention.ms": "7d" })],
  ["flush-paused", "its topic is deleted", deleteTopic],
  ["compaction-failed", "its topic is deleted", deleteTopic],
  ["compaction-failed", "the topic is no longer compacted", configure({ "cleanup.policy": "delete" })]
] as const)("%s also ends when %s", async (code, _, end) => {
  await using site = new Site()
  await STORAGE_CASES[code](site)
  const found = async () => (await site.node().admin.cluster()).conditions?.filter((one) => one.code === code)
  await expect.poll(found).toMatchObject([{ reason: code === "records-held" ? { areOffsetsKnown: true } : {} }])
  await end(site)
  await expect.poll(found).toEqual([])
})
