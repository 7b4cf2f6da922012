import { openFilesMax } from "@chronik-effect/platform/runtime/Host.ts"
import { expect, it } from "vitest"
import { shareDescriptors } from "../../../src/io/process/Descriptors.ts"

it("connections, files of partitions and the rest of the process fit into its limit together", () => {
  for (const limit of [128, 200, 256, 1024, 4096, 65_536, 1_048_576]) {
    const { connections, segmentFiles } = shareDescriptors(limit)!
    expect(connections + segmentFiles).toBeLessThanOrEqual(limit - 80)
    expect(connections).toBeGreaterThan(limit > 1000 ? limit / 3 : 10)
    expect(segmentFiles).toBeLessThanOrEqual(512)
  }
  expect(shareDescriptors(undefined)).toBeUndefined()
})

it.runIf(process.platform === "linux")("the limit of this process is known", () => {
  expect(openFilesMax()).toBeGreaterThan(20)
})
