import { expect, it } from "vitest"
import { splitWait, withWait } from "../../src/jobs/JobHeaders.ts"
import { sizeOf } from "../../src/produce/BatchingProducer.ts"

const content = { key: null, value: Uint8Array.of(1), headers: [] }

it.each([1, 16_000, 400 * 86_400_000])("a job that waits again for %i ms keeps its size", (delayMs) => {
  const wait = { delayMs, sinceMs: 1_800_000_000_000 }
  const copy = withWait(content, wait)
  expect(sizeOf(copy)).toBe(sizeOf(withWait(content, { delayMs: 1, sinceMs: 0 })))
  expect(splitWait({ ...copy, offset: 0, timestamp: 5 })).toEqual({ content, wait })
})
