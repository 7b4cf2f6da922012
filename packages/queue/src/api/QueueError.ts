/** The error with which the queue's calls fail. */
import { recognizeByTag } from "./Tags.ts"

export type QueueErrorCode =
  | "BROKER"
  | "CONFIG"
  | "CLOSED"
  | "INVALID_PAYLOAD"
  | "HANDLER_FAILED"
  | "REJECTED"
  | "TIMED_OUT"
  | "LOCK_LOST"

export class QueueError extends Error {
  readonly _tag = "QueueError"
  override readonly name = "QueueError"
  readonly code: QueueErrorCode
  /** Why a request to the broker has failed, such as `{ _tag: "password-rejected" }`. Other errors have none. */
  declare readonly reason?: { readonly _tag: string; readonly [field: string]: unknown }

  constructor(code: QueueErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause })
    this.code = code
    const { _tag, reason } = Object(cause instanceof Error ? cause : undefined)
    if (_tag === "ClientError") this.reason = reason
  }
}
recognizeByTag(QueueError, "QueueError")
