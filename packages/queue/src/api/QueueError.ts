/** The error with which the queue's calls fail. */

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

  constructor(code: QueueErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause })
    this.code = code
  }
}
