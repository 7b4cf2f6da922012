/** Builds and reports the errors of a queue. */

import { ClientError, lacksOf } from "@chronik-effect/client/connection/ClientError.ts"
import {
  type Doing,
  isDenial,
  taskAdvice,
  withoutGrant,
  withTaskAdvice
} from "@chronik-effect/client/jobs/TaskAdvice.ts"
import { escapedText } from "@chronik-effect/core/base/Escapes.ts"
import { reasonOf, renderFailure } from "./Failures.ts"
import { QueueError, type QueueErrorCode } from "./QueueError.ts"
import type { Job } from "./Types.ts"

/** For a denial, `advised` adds the command. */
export const configError = (problem: string, cause: ClientError, advice?: string): QueueError =>
  new QueueError("CONFIG", `${problem}. ${withoutGrant(cause)}${advice ? ` ${advice}.` : ""}`, cause)

export const queueErrorOf = (error: ClientError | QueueError): QueueError =>
  error instanceof QueueError ? error : new QueueError("BROKER", error.message, error)

/** Adds the command that grants the whole task, if the error is a denial or a warning about one. */
export function advised(doing: Doing, error: ClientError | QueueError): ClientError | QueueError {
  if (error instanceof ClientError) return withTaskAdvice(doing, error)
  const { code, message, cause } = error
  if (code !== "CONFIG" || !(cause instanceof ClientError && isDenial(cause))) return error
  return new QueueError(code, `${message} ${taskAdvice(doing, lacksOf(cause))}`, cause)
}

export const jobError = (job: Job, code: QueueErrorCode, what: string, cause?: unknown): QueueError => {
  const reason = cause === undefined ? "." : `: ${reasonOf(cause)}`
  return new QueueError(
    code,
    `Job ${job.topic}-${job.partition}@${job.offset} (attempt ${job.attempt}) ${what}${reason}`,
    cause
  )
}

/** The default of `onError`. */
export function print(error: QueueError, job?: Job): void {
  const trace = job !== undefined && error.code !== "LOCK_LOST" ? renderFailure(error).trace() : ""
  printText([job === undefined ? error.message : `${error.message} [job ${job.id}]`, trace].join("\n").trimEnd())
}

export const printText = (text: string): void => console.error("chronik-effect/queue:", escapedText(text))
