/** Validates a job before it is sent. A synchronous schema runs without a promise, so that jobs keep their order. */

import { reasonOf } from "../api/Failures.ts"
import { isSameValue } from "../api/Host.ts"
import { QueueError } from "../api/QueueError.ts"
import { payloadOf } from "../api/Records.ts"
import type { StandardSchema } from "../api/Types.ts"
import { defaultsOf, INVALID, type Validations } from "./Defaults.ts"
import type { Prepare } from "./Sender.ts"

const ISSUES_MAX = 10
const RECHECK_MS = 20

const warned = new Set<string>()

type Eventually<A> = A | Promise<A>
type Validated<T> = Awaited<ReturnType<StandardSchema<unknown, T>["~standard"]["validate"]>>

/** Throws the issues, if there are any. */
export function outputOf<T>(result: Validated<T>): T {
  if (!result.issues) return result.value
  const lines = result.issues.slice(0, ISSUES_MAX).map(({ message, path = [] }) => {
    const keys = Array.from(path, (part) => String(typeof part === "object" ? part.key : part))
    return keys.length === 0 ? message : `${keys.join(".")}: ${message}`
  })
  throw new Error(lines.join("; "), { cause: result.issues })
}

/** Returns the schema's output, or that of `onInvalid`. Each call parses the JSON, because a schema may change its input. */
function validated(
  schema: StandardSchema<unknown, unknown>,
  json: string,
  onInvalid: (cause: unknown) => unknown
): unknown {
  try {
    const result = schema["~standard"].validate(JSON.parse(json))
    return "then" in result ? Promise.resolve(result).then(outputOf).catch(onInvalid) : outputOf(result)
  } catch (cause) {
    return onInvalid(cause)
  }
}

const andThen = <A, B>(value: Eventually<A>, next: (value: A) => Eventually<B>): Eventually<B> =>
  value instanceof Promise ? value.then(next) : next(value)

/** Checks what a worker will read. A `Date`, for example, is a string by then. */
export function preparerOf(
  topic: string,
  schema: StandardSchema<unknown, unknown> = { "~standard": { validate: (value) => ({ value }) } }
): Prepare {
  const defaults = defaultsOf(schema)
  let isRechecked = false
  const refuse = (cause: unknown): never => {
    const message = `Cannot send to ${topic}, because the job's JSON is invalid: ${reasonOf(cause)}`
    throw new QueueError("INVALID_PAYLOAD", message, cause)
  }
  const warn = (): void => {
    if (warned.has(topic)) return
    warned.add(topic)
    process.emitWarning(
      `chronik-effect/queue: send(): the schema of ${topic} gives the same job different values, so each attempt may get ` +
        "another one. Pass random values and times to send(), or use job.id and job.timestamp."
    )
  }
  const again = (json: string): unknown => validated(schema, json, () => INVALID)
  const run = <A>(steps: Validations<A>, output?: unknown): Eventually<A> => {
    for (let step = steps.next(output); ;) {
      if (step.done) return step.value
      const next = again(step.value)
      if (next instanceof Promise) return next.then((later) => run(steps, later))
      step = steps.next(next)
    }
  }
  function* fill(json: string, output: unknown): Validations<Uint8Array | undefined> {
    const stable = yield* defaults.stableJson(json, output)
    if (stable === undefined) warn()
    else if (!isRechecked && !isSameValue(JSON.parse(stable), output)) {
      isRechecked = true
      // A value that comes from the clock looks constant within a millisecond.
      setTimeout(
        () => andThen(again(stable), (later) => later === INVALID || isSameValue(later, output) || warn()),
        RECHECK_MS
      ).unref()
    }
    return stable === undefined || stable === json ? undefined : Buffer.from(stable)
  }
  const textOf = (payload: Uint8Array | null): string => {
    try {
      return String(payloadOf(payload, "text"))
    } catch (cause) {
      return refuse(cause)
    }
  }
  return (payload) => {
    const json = textOf(payload)
    return andThen(validated(schema, json, refuse), (output) => run(fill(json, output)))
  }
}
