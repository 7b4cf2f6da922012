/** The error with which the queue's calls fail. */
import { recognizeByTag } from "./Tags.ts"

export type QueueErrorCode =
  "BROKER" | "CONFIG" | "CLOSED" | "INVALID_PAYLOAD" | "HANDLER_FAILED" | "REJECTED" | "TIMED_OUT" | "LOCK_LOST"

/** The reason of an error that no request to the broker has caused. */
const OWN_TAGS: Readonly<Record<QueueErrorCode, string>> = {
  BROKER: "broker-unavailable",
  CONFIG: "invalid-config",
  CLOSED: "queue-closed",
  INVALID_PAYLOAD: "invalid-payload",
  HANDLER_FAILED: "handler-failed",
  REJECTED: "job-rejected",
  TIMED_OUT: "job-timed-out",
  LOCK_LOST: "lock-lost"
}

export class QueueError extends Error {
  readonly _tag = "QueueError"
  override readonly name = "QueueError"
  readonly code: QueueErrorCode
  /** Why the call or the job has failed, such as `{ _tag: "password-rejected" }`. */
  readonly reason: { readonly _tag: string; readonly [field: string]: unknown }

  constructor(code: QueueErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause })
    this.code = code
    const { _tag, reason } = Object(cause instanceof Error ? cause : undefined)
    this.reason = _tag === "ClientError" ? reason : { _tag: OWN_TAGS[code] }
  }
}
recognizeByTag(QueueError, "QueueError")
