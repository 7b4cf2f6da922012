/** The backoff between the attempts of a call. */
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { ClientError } from "./ClientError.ts"

const RETRY_FIRST_MS = 20
const RETRY_MS_MAX = 500
const NOTIFY_AFTER_MS = 1_000

/** The pause of a loop that never gives up. */
export const backoffMs = (failures: number): number => Math.min(50 * 2 ** failures, 2_000)

/** Ends retries before the timeout, for a caller that has other work and tries again later. */
export const RetryMsMax: Context.Reference<number> = Context.Reference("chronik/client/RetryMsMax", {
  defaultValue: () => Number.POSITIVE_INFINITY
})

/** Ends instead of a pause that would last beyond the timeout. It calls `onWaiting` at most once. */
const retries = (
  startMs: number,
  timeoutMs: number,
  onWaiting: ((error: ClientError) => void) | undefined
): Schedule.Schedule<unknown, ClientError> => {
  let notified = false
  return Schedule.min([Schedule.exponential(RETRY_FIRST_MS), Schedule.spaced(RETRY_MS_MAX)]).pipe(
    Schedule.setInputType<ClientError>(),
    // The schedule's own `now` is the wall clock.
    Schedule.while(({ input, duration }) =>
      Effect.flatMap(monotonicMs, (now) =>
        RetryMsMax.useSync(
          (msMax) => input.retriable && now + Duration.toMillis(duration) <= startMs + Math.min(timeoutMs, msMax)
        )
      )
    ),
    Schedule.tap(({ input }) =>
      Effect.map(monotonicMs, (now) => {
        if (notified || now - startMs < NOTIFY_AFTER_MS) return
        notified = true
        onWaiting?.(input)
      })
    )
  )
}

/** Retries after retriable errors, with exponential backoff, until `timeoutMs` has passed. */
export const retrying = <A, R>(
  timeoutMs: number,
  attempt: (tries: number) => Effect.Effect<A, ClientError, R>,
  onWaiting?: (error: ClientError) => void
): Effect.Effect<A, ClientError, R> =>
  Effect.flatMap(monotonicMs, (startMs) =>
    // Producers and consumers call this too, so only a request that has failed pays for a schedule.
    Effect.catch(attempt(0), (first) =>
      Effect.retry(
        Schedule.CurrentMetadata.use(({ attempt: tries }) => (tries === 0 ? Effect.fail(first) : attempt(tries))),
        retries(startMs, timeoutMs, onWaiting)
      )
    )
  )
