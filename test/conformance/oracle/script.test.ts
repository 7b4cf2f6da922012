/**
 * Checks that the script of the differential test is deterministic. Two new chronik-effect brokers must return
 * identical responses, so a difference from Apache Kafka is never caused by timing.
 */
import { expect, test } from "vitest"
import { startOurs } from "./Brokers.ts"
import { Findings } from "./Findings.ts"
import { renderReport } from "./Report.ts"
import { runSeed } from "./Script.ts"

const REQUESTS = 800

test("two chronik-effect brokers return the same responses", { timeout: 120_000 }, async () => {
  const [one, other] = await Promise.all([startOurs(1), startOurs(1)])
  const findings = new Findings()
  try {
    await runSeed({
      seed: 42,
      tag: "",
      requests: REQUESTS,
      only: undefined,
      kafka: one.side,
      ours: other.side,
      findings,
      say: () => {}
    })
  } finally {
    await Promise.all([one.end(), other.end()])
  }
  expect(findings.requests).toBeGreaterThanOrEqual(REQUESTS)
  const report = renderReport(findings, { seeds: 1, only: undefined })
  expect(findings.unexplained.size, report).toBe(0)
  expect(findings.roundTrips.broken, report).toEqual([])
})
