/** The monotonic part of Effect's clock, for timeouts. Its values mean nothing to another process, so never store one. */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"

/** Returns whole milliseconds. */
export const monotonicMsOf = (clock: Clock.Clock): number => Number(clock.monotonicTimeNanosUnsafe() / 1_000_000n)

export const monotonicMs: Effect.Effect<number> = Clock.clockWith((clock) => Effect.succeed(monotonicMsOf(clock)))
