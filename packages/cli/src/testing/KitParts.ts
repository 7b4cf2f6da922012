/** Puts the parts of the kit together. */
import type { Harness } from "@chronik-effect/server/testing/Harness.ts"
import { makeClock } from "./ClockCalls.ts"
import type { Kit } from "./Kit.ts"

export const makeKit = (harness: Harness): Kit => ({
  clock: makeClock(harness),
  brokers: harness.nodes.flatMap(({ running }) => running?.bootstrap ?? [])
})
