/** Builds the `clock` of the kit. */
import { checkFields, wrongArgument } from "@chronik-effect/core/testing/Arguments.ts"
import { durationMs } from "@chronik-effect/core/testing/Duration.ts"
import { advanceClock } from "@chronik-effect/server/testing/ClockAdvance.ts"
import type { Harness } from "@chronik-effect/server/testing/Harness.ts"
import { kitCall, timeoutMsOf } from "./Calls.ts"
import type { AdvanceOptions, Clock } from "./Clock.ts"
import type { Duration } from "./Duration.ts"

export const makeClock = (harness: Harness): Clock => ({
  advance: kitCall(harness, (duration: Duration, options: AdvanceOptions = {}) => {
    const ms = durationMs("duration", duration)
    checkFields("the options of advance()", options, ["transactions", "timeout"])
    const { transactions = false } = options
    if (typeof transactions !== "boolean") throw wrongArgument("transactions", "true or false", transactions)
    return advanceClock(harness, { ms, transactions, timeoutMs: timeoutMsOf(options) })
  }),
  get elapsed() {
    return harness.clock.elapsedMs
  }
})
