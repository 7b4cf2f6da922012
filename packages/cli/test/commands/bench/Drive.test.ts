/** Runs the load generator for one second of virtual time, with responses and records that come late or never. */
import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import * as Effect from "effect/Effect"
import { afterEach, expect, it, vi } from "vitest"
import type { Parsed } from "../../../src/args/Command.ts"
import { BatchSource } from "../../../src/commands/bench/Content.ts"
import { type Arrivals, drive } from "../../../src/commands/bench/Drive.ts"
import { Ledger } from "../../../src/commands/bench/Ledger.ts"
import { Meter } from "../../../src/commands/bench/Meter.ts"
import { readPlan } from "../../../src/commands/bench/Plan.ts"
import type { Sink } from "../../../src/commands/bench/SharedProducer.ts"

afterEach(() => vi.useRealTimers())

const RECEIPT = { baseOffset: -1 }

/** Answers every batch two seconds after the start, unless `send` replaces that. */
async function measure(rate: number | undefined, send?: Sink["send"], arrivals?: Arrivals) {
  vi.useFakeTimers()
  const stall = new Promise<typeof RECEIPT>((resolve) => setTimeout(resolve, 2_000, RECEIPT))
  // The plan reads only the flags, and the generator only asks whether the connection is open.
  const flags: Parsed["flags"] = new Map([["record-size", ["64"]]])
  const connection = { isOpen: true } as Connection
  const source = new BatchSource(readPlan({ flags } as Parsed), 1, 0, 1)
  const sink: Sink = { connection, send: send ?? ((_, appended) => void stall.then(appended)) }
  const [ledger, meter] = [new Ledger(1, false), new Meter(performance.now(), 0, 1_000)]
  const lanes = [{ index: ledger.openLane(0), partition: 0, sink, source }]
  const running = Effect.runPromise(drive({ lanes, meter, ledger, rate, withoutAcks: false, arrivals }))
  await vi.advanceTimersByTimeAsync(60_000)
  await running
  return { ...meter.result(performance.now()), problems: [...meter.problems], confirmed: ledger.confirmedTotal }
}

const failed = (errors: number, reason: string) => ({ errors, problems: [[expect.stringContaining(reason), errors]] })

it("counts the records that the in-flight limit kept from being sent", async () => {
  expect(await measure(128_000)).toMatchObject({ confirmed: 100_000, ...failed(28_000, "Lower --rate") })
})

it("reports the latency of a stall that outlasts the measurement", async () => {
  expect(await measure(100)).toMatchObject({ confirmed: 100, errors: 0, latency: { maxMs: expect.closeTo(2_000, -1) } })
})

it.each([undefined, 100])("counts a record that the consumer never receives, at the rate %s", async (rate) => {
  const result = await measure(rate, (_, appended) => void setTimeout(appended, 5, RECEIPT), {
    expect: (_, sequence, arrived) => sequence === 7 || arrived()
  })
  expect(result).toMatchObject(failed(1, "did not reach the consumer"))
})

it("counts a request without a response once, although its connection closes later", async () => {
  const result = await measure(10, (_, __, fail) => void setTimeout(fail, 40_000, clientError("closed", "Closed.")))
  expect(result).toMatchObject(failed(10, "got no response"))
})
