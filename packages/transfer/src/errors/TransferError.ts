/** An expected failure of a backup, a restore or a mirror. Its message says what failed, why, and what to do. */

import type { Reason } from "@chronik-effect/core/model/Reason.ts"
import * as Data from "effect/Data"

export class TransferError extends Data.TaggedError("TransferError")<{
  readonly message: string
  /** The lines of the message. A line break within one of them is data, such as part of a name. */
  readonly lines: ReadonlyArray<string>
  readonly cause?: unknown
  readonly reason?: Reason
}> {
  constructor(message: string | ReadonlyArray<string>, options?: ErrorOptions & { readonly reason?: Reason }) {
    const lines = [message].flat()
    super({ ...options, message: lines.join("\n"), lines })
  }
}
