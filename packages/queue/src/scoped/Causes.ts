/** Keeps the `Cause` of a failed attempt, because the engine's promises carry only one error. */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { isChoice } from "../api/Errors.ts"
import { type Failure, renderFailure } from "../api/Failures.ts"
import type { QueueError as PlainQueueError } from "../api/QueueError.ts"
import type { Job } from "../api/Types.ts"
import { type QueueError, yieldable } from "./Errors.ts"
import { processSpanName, unfinishedSpans } from "./Spans.ts"

/** The keys are the signals of the attempts, which a job's decoder and its copies share. */
const causes: WeakMap<AbortSignal, Cause.Cause<unknown>> = new WeakMap()

/** `Effect.tryPromise` wraps whatever its function throws, which would hide the handler's choice. */
export const unwrapped = (error: unknown): unknown =>
  Cause.isUnknownError(error) && isChoice(error.cause) ? error.cause : error

export const causeOf = (signal: AbortSignal): Cause.Cause<unknown> => causes.get(signal) ?? Cause.empty

export const keepCause = (signal: AbortSignal, cause: Cause.Cause<unknown>): void => void causes.set(signal, cause)

/** Returns the error that decides the job's outcome. */
export const firstErrorOf = (cause: Cause.Cause<unknown>): unknown => unwrapped(Cause.squash(cause))

/** The error itself is not printed, because Effect would print its data at full depth, with any secrets. */
const spansOf = (reason: Cause.Reason<unknown>): ReadonlyArray<string> =>
  Cause.pretty(Cause.annotate(Cause.die(undefined), Cause.reasonAnnotations(reason)))
    .split("\n")
    .slice(1)

export const errorsIn = ({ reasons }: Cause.Cause<unknown>): ReadonlyArray<Failure> =>
  reasons.flatMap((reason) =>
    Cause.isInterruptReason(reason) ? [] : { thrown: firstErrorOf(Cause.fromReasons([reason])), spans: spansOf(reason) }
  )

/** Returns where an attempt was when its time ran out. Its `Cause` has the source lines, but not the spans of child fibers. */
function interruptionsOf(signal: AbortSignal): ReadonlyArray<Failure> {
  const cause = causeOf(signal)
  if (!signal.aborted && !Cause.isTimeoutError(Cause.squash(cause))) return []
  const nameOf = (line = ""): string => line.replace(/^ +at | \(.*\)$/g, "")
  const own = cause.reasons.filter(Cause.isInterruptReason).map(spansOf)
  const located = own.filter(([line]) => line !== undefined && nameOf(line) !== processSpanName(signal))
  const traced = unfinishedSpans(signal)
  const innermost = located.filter(([line]) => !traced.some((names) => names.indexOf(nameOf(line)) > 0))
  const others = traced
    .filter(([name]) => !innermost.some(([line]) => nameOf(line) === name))
    .map((names) => names.map((name) => `    at ${name}`))
  return [...innermost, ...others].map((spans) => ({ thrown: `Interrupted in: ${nameOf(spans[0])}`, spans }))
}

export const failuresOf = (signal: AbortSignal): ReadonlyArray<Failure> => [
  ...errorsIn(causeOf(signal)),
  ...interruptionsOf(signal)
]

/** Converts an error of the engine for a hook. */
export function withJobCause(error: PlainQueueError, job: Job | undefined): QueueError {
  const value = job && causes.get(job.signal)
  const hasErrors = value !== undefined && !Cause.hasInterruptsOnly(value)
  return hasErrors ? Object.defineProperty(yieldable(error), "jobCause", { value }) : yieldable(error)
}

/** Returns what to log after a message: a `Cause` that Effect's loggers print as the dead letter's stack trace. */
function loggedCause(cause: unknown, failures: ReadonlyArray<Failure>): ReadonlyArray<Cause.Cause<never>> {
  const { reason, trace } = renderFailure({ message: "", cause }, failures)
  const stack = trace() || (failures.length === 0 ? "" : `Error: ${reason}`)
  const [name, ...message] = stack.split("\n", 1)[0]!.split(": ")
  return stack === "" ? [] : [Cause.die(Object.assign(new Error(message.join(": ")), { name, stack }))]
}

/** The default of `onError`. An aborted job's errors are logged when its finalizers have ended. */
export function logError({ message, cause }: QueueError, job?: Job): Effect.Effect<void> {
  if (job === undefined) return Effect.logWarning(message)
  const { signal } = job
  const logged = signal.aborted
    ? loggedCause(undefined, interruptionsOf(signal))
    : loggedCause(cause, failuresOf(signal))
  return Effect.logWarning(message, ...logged)
}

export function logFailure(what: string, cause: Cause.Cause<unknown>): Effect.Effect<void> {
  const errors = errorsIn(cause)
  return errors.length === 0
    ? Effect.void
    : Effect.logError(`chronik-effect/queue: ${what}`, ...loggedCause(undefined, errors))
}
