/** Builds and reports the errors of a queue. */

import { inspect } from "node:util"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { escapedText } from "@chronik-effect/core/base/Escapes.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { QueueError, type QueueErrorCode } from "./QueueError.ts"
import { runningHeaders } from "./Records.ts"
import type { Job } from "./Types.ts"

const STACK_MESSAGE_LENGTH_MAX = 300
const ONE_LINE = { breakLength: Number.POSITIVE_INFINITY }

export const configError = (problem: string, cause: ClientError, advice: string): QueueError =>
  new QueueError("CONFIG", `${problem}. ${endSentence(cause.message)} ${advice}.`, cause)

export const queueErrorOf = (error: ClientError | QueueError): QueueError =>
  error instanceof QueueError ? error : new QueueError("BROKER", error.message, error)

/** Describes whatever a handler throws. */
export function reasonOf(thrown: unknown): string {
  try {
    if (typeof thrown === "string") return thrown
    const { message, name, errors } = Object(thrown)
    if (typeof message !== "string") return inspect(thrown, ONE_LINE)
    if (message !== "") return message
    // Node reports a refused connection as an `AggregateError` without a message. Effect's errors often have only fields.
    if (Array.isArray(errors) && errors.length > 0) return errors.map(reasonOf).join("; ")
    const fields = Object.entries(Object(thrown)).filter(([key]) => !["_tag", "name", "message", "cause"].includes(key))
    return `${name ?? "Error"}${fields.length > 0 ? ` ${inspect(Object.fromEntries(fields), ONE_LINE)}` : ""}`
  } catch {
    return "a value that cannot be printed"
  }
}

export const jobError = (job: Job, code: QueueErrorCode, what: string, cause?: unknown): QueueError => {
  const reason = cause === undefined ? "." : `: ${reasonOf(cause)}`
  return new QueueError(
    code,
    `Job ${job.topic}-${job.partition}@${job.offset} (attempt ${job.attempt}) ${what}${reason}`,
    cause
  )
}

export const print = ({ code, message, cause }: QueueError): void =>
  console.error("chronik-effect/queue:", escapedText(message), ...(code === "HANDLER_FAILED" ? ["\n", cause] : []))

/** Calls a hook without waiting for it. Its failure must not affect a job. */
export const callHook = (name: string, hook: () => unknown): void =>
  void runningHeaders
    .run(undefined, async () => hook())
    .catch((cause) => console.error(`chronik-effect/queue: ${name} failed:`, cause))

/** The text that a retry or a dead letter keeps. It includes causes, because "fetch failed" alone says little. */
export function storedReasonOf({ message, cause }: QueueError): string {
  const reasons = [cause === undefined ? "" : reasonOf(cause)]
  for (let at = cause; at instanceof Error && at.cause instanceof Error && reasons.length < 4; at = at.cause)
    reasons.push(reasonOf(at.cause))
  return [...new Set(reasons)].join(": ") || message
}

/** Returns the stack traces of what a handler has thrown and of its causes. Long messages are cut to keep the frames. */
export function stackOf({ cause }: QueueError): string {
  const stacks: Array<string> = []
  try {
    for (let at = Object(cause); typeof at.stack === "string" && stacks.length < 4; at = Object(at.cause)) {
      const stack: string = at.stack
      const frames = Math.max(0, stack.indexOf("\n    at "))
      stacks.push(stack.slice(0, Math.min(frames, STACK_MESSAGE_LENGTH_MAX)) + stack.slice(frames))
    }
  } catch {
    stacks.push("a value that cannot be printed")
  }
  return stacks.join("\nCaused by: ")
}
