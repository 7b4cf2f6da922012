import { expect, it } from "vitest"
import { testCases } from "./Cases.ts"
import { Site } from "./Site.ts"
import { STORAGE_CASES } from "./StorageCases.ts"

testCases(STORAGE_CASES)

it.each(["clock-jumped", "records-held", "compaction-failed"] as const)("%s ends with its topic", async (code) => {
  await using site = new Site()
  await STORAGE_CASES[code](site)
  const { admin } = site.node()
  const codes = async () => (await admin.cluster()).conditions?.map((one) => one.code)
  await expect.poll(codes).toContain(code)
  await admin.deleteTopic({ topic: "orders" })
  await expect.poll(codes).not.toContain(code)
})
