/** A consumer outlasts any outage, and warns while it waits. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"

const PAUSE_MS = 500

export const waitingText = (place: string, { message }: ClientError): string =>
  `Still waiting to read ${place}. ${message}`

/** `call` must retry by itself, so that there is one warning per timeout. */
export const patiently = <A>(
  call: Effect.Effect<A, ClientError>,
  topic: string,
  onWarning: (message: string) => void
): Effect.Effect<A, ClientError> =>
  call.pipe(
    Effect.tapError((error) => Effect.sync(() => error.retriable && onWarning(waitingText(topic, error)))),
    Effect.retry({ schedule: Schedule.spaced(PAUSE_MS), while: ({ retriable }) => retriable })
  )
