/** Builds the `clock` of the kit. */
import { boolean, checkArgument, fields } from "@chronik-effect/core/base/Arguments.ts"
import type { Harness } from "../harness/Harness.ts"
import { advanceClock } from "../operations/ClockAdvance.ts"
import { duration, durationMs } from "../rules/Duration.ts"
import { kitCall, timeoutMsOf } from "./Calls.ts"
import type { AdvanceOptions, Clock } from "./Clock.ts"
import type { Duration } from "./Duration.ts"

const OPTIONS = fields({ transactions: boolean, timeout: duration })

export const makeClock = (harness: Harness): Clock => ({
  advance: kitCall(harness, (time: Duration, options: AdvanceOptions = {}) => {
    checkArgument("advance()", "duration", time, duration)
    checkArgument("advance()", "options", options, OPTIONS)
    return advanceClock(harness, {
      ms: durationMs("duration", time),
      transactions: options.transactions,
      timeoutMs: timeoutMsOf(options)
    })
  }),
  get elapsed() {
    return harness.clock.elapsedMs
  }
})
