/**
 * Renders a failure for the log, the dead letter and the test kit. Nothing here throws, whatever a handler has thrown.
 *
 * A cause that is no error is often a whole HTTP response. Only its outer fields are shown, without credentials.
 */
import { inspect } from "node:util"
import { ERROR_LENGTH_MAX } from "@chronik-effect/client/jobs/JobHeaders.ts"

const MESSAGE_LENGTH_MAX = 300
const CAUSES_MAX = 8
const PARTS_MAX = 8
const UNPRINTABLE = "a value that cannot be printed"
const USUAL_FIELD = /^(~.*|_tag|name|message|cause|stack)$/
const SECRET_FIELD =
  /((?:auth|authorization|cookie|token|secret|password|(?:api|access|private|secret)[-_]?key)'?(?::| =>) )(?:(['"`])(?:\\.|(?!\2)[^\\])*\2|\[ [^\]]*])/gi
const SECRET_TEXT = /(\bBearer |:\/\/[^\s/:]*:(?=[^\s/]+@))[\w.~+/=%-]+/g

/** One of the errors with which an attempt has ended. */
export interface Failure {
  readonly thrown: unknown
  /** The spans in which it occurred, as the lines of a stack trace. */
  readonly spans: ReadonlyArray<string>
}

/** Each text fits into a header. */
export interface Rendered {
  /** The messages of all errors and causes. */
  readonly reason: string
  /** Returns their stack traces, spans and fields. It is empty if they have none. */
  readonly trace: () => string
}

/** A getter or a proxy can throw. */
function orElse<A>(read: () => A, fallback: A): A {
  try {
    return read()
  } catch {
    return fallback
  }
}

const shown = (data: unknown, depth: number): string =>
  (typeof data === "string" ? data : inspect(data, { depth, compact: true, breakLength: Number.POSITIVE_INFINITY }))
    .replace(SECRET_FIELD, "$1[redacted]")
    .replace(SECRET_TEXT, "$1[redacted]")

const fieldsOf = (error: unknown): Array<[string, unknown]> =>
  Object.entries(Object(error)).filter(([key, value]) => value !== undefined && !USUAL_FIELD.test(key))

/** Describes whatever a handler throws, without its causes. */
export const reasonOf = (thrown: unknown, depth = 2): string =>
  orElse(() => {
    const { stack, message = typeof stack === "string" ? "" : undefined, name, errors } = Object(thrown)
    if (typeof message !== "string") return shown(thrown, depth)
    if (message !== "") return message
    // Node reports a refused connection as an `AggregateError` without a message. Effect's errors often have only fields.
    if (Array.isArray(errors) && errors.length > 0) return errors.map((one) => reasonOf(one, 1)).join("; ")
    const fields = fieldsOf(thrown)
    return `${name ?? "Error"}${fields.length > 0 ? ` ${shown(Object.fromEntries(fields), depth)}` : ""}`
  }, UNPRINTABLE)

/** Returns a value and its causes, because "fetch failed" alone says little. */
function chainOf(thrown: unknown): ReadonlyArray<unknown> {
  const chain = new Set([thrown])
  for (const at of chain) {
    const cause = orElse(() => Object(at).cause, undefined)
    if (cause !== undefined && cause !== null && chain.size <= CAUSES_MAX) chain.add(cause)
  }
  return [...chain]
}

/** Returns the errors behind the fixed message of a failed `await using` or `Promise.any`. */
const partsOf = (thrown: unknown): ReadonlyArray<unknown> =>
  orElse(() => {
    const error = Object(thrown)
    if (Array.isArray(error.errors) && typeof error.stack === "string") return error.errors.slice(0, PARTS_MAX)
    return "suppressed" in error && "error" in error ? [error.suppressed, error.error] : []
  }, [])

/** Returns the failures, and then the errors that they combine. */
function withParts(failures: ReadonlyArray<Failure>): ReadonlyArray<Failure> {
  const all = [...failures]
  for (const { thrown } of all) {
    const parts = chainOf(thrown).flatMap(partsOf)
    all.push(...parts.slice(0, failures.length + PARTS_MAX - all.length).map((part) => ({ thrown: part, spans: [] })))
  }
  return all
}

type FrameChoice = (frames: ReadonlyArray<string>) => ReadonlyArray<string>

const isOwnFrame = (frame: string): boolean => !/node_modules|\bnode:|<anonymous>\)$/.test(frame)

/** The frames to keep, from most to fewest. Messages, spans and causes say more than frames do. */
const FRAME_CHOICES: ReadonlyArray<FrameChoice> = [
  (frames) => frames,
  (frames) => frames.filter(isOwnFrame),
  (frames) => frames.filter(isOwnFrame).slice(0, 3),
  (frames) => frames.filter(isOwnFrame).slice(0, 1),
  () => []
]

/** Cuts a long message, and leaves out the frames of Effect's runtime, for which the spans stand. */
function stackLines(stack: string, choose: FrameChoice): ReadonlyArray<string> {
  const start = stack.indexOf("\n    at ")
  // A trace in another format counts as one frame, so it stays whole if it fits.
  if (start < 0) return [choose([stack])[0] ?? stack.slice(0, MESSAGE_LENGTH_MAX)]
  const frames = stack.slice(start + 1).replace(/\n.*~effect\/[\s\S]*|\n.*Generator\.next.*/g, "")
  return [stack.slice(0, Math.min(start, MESSAGE_LENGTH_MAX)), ...choose(frames.split("\n"))]
}

function linesOf(thrown: unknown, depth: number, choose: FrameChoice): ReadonlyArray<string> {
  const { stack, message } = Object(thrown)
  const lines = stackLines(typeof stack === "string" ? stack : reasonOf(thrown, depth), choose)
  const plain = typeof message === "string" ? fieldsOf(thrown).filter(([, value]) => Object(value) !== value) : []
  if (plain.length === 0) return lines
  return [...lines, `    ${shown(Object.fromEntries(plain), 0).slice(0, MESSAGE_LENGTH_MAX)}`]
}

const depthAt = (place: number): number => (place === 0 ? 2 : 1)

function traceOf({ thrown, spans }: Failure, choose: FrameChoice): string {
  const [first, ...causes] = chainOf(thrown).map((one, at) =>
    orElse(() => linesOf(one, depthAt(at), choose), [UNPRINTABLE])
  )
  return [[...first!, ...spans], ...causes].map((lines) => lines.join("\n")).join("\nCaused by: ")
}

/** Gives each text the same share of a header, so that a long one cannot push out the others. */
function inOneHeader(all: ReadonlyArray<string>, separator: string): string {
  const texts = [...new Set(all)].filter((text) => text !== "")
  const whole = texts.join(separator)
  if (whole.length <= ERROR_LENGTH_MAX) return whole
  const share = Math.max(1, (ERROR_LENGTH_MAX + separator.length) / texts.length - separator.length)
  return texts.map((text) => text.slice(0, share)).join(separator)
}

/** Includes the chain of causes. */
export function reasonsOf(thrown: unknown): string {
  // A validator's message already has the list of issues that is its cause.
  const chain = chainOf(thrown).filter((one, at) => at === 0 || !Array.isArray(one))
  return [...new Set(chain.map((one, at) => reasonOf(one, depthAt(at))))].join(": ")
}

/** `failures` are all errors of an attempt, if they are known. `message` stands in for a missing `cause`. */
export function renderFailure(
  { message, cause }: { readonly message: string; readonly cause?: unknown },
  failures: ReadonlyArray<Failure> = []
): Rendered {
  const isListed = cause === undefined || failures.some(({ thrown }) => thrown === cause)
  const all = withParts(isListed ? failures : [{ thrown: cause, spans: [] }, ...failures])
  const first = (cause !== undefined && reasonsOf(cause)) || message
  // An `AggregateError` without a message has already named its parts.
  const named = all
    .flatMap(({ thrown }) => chainOf(thrown))
    .filter((one) => orElse(() => Object(one).message === "", false))
    .flatMap(partsOf)
  const others = all.filter(({ thrown }) => !named.includes(thrown)).map(({ thrown }) => reasonsOf(thrown))
  const trace = (): string => {
    let traces: ReadonlyArray<string> = []
    for (const choose of FRAME_CHOICES) {
      traces = [...new Set(all.map((failure) => traceOf(failure, choose)))]
      if (traces.join("\n").length <= ERROR_LENGTH_MAX) break
    }
    // A log prints the first error's message, and then the trace.
    return traces.length === 1 && traces[0] === reasonOf(all[0]!.thrown) ? "" : inOneHeader(traces, "\n")
  }
  return { reason: inOneHeader([first, ...others], "; "), trace }
}
