/** The library's errors, as errors of the caller's `effect`, which a generator can yield. */
import { yieldableError } from "@chronik-effect/platform/runtime/YieldableError.ts"
import { reasonsOf } from "@chronik-effect/queue/api/Failures.ts"
import { QueueError } from "@chronik-effect/queue/api/QueueError.ts"
import { recognizeByTag } from "@chronik-effect/queue/api/Tags.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Predicate from "effect/Predicate"
import type * as Schema from "effect/Schema"
import type { Problem } from "../api/Engine.ts"
import type { Sent, TopicErrorCode } from "../api/Types.ts"

const OWN_TAGS: Readonly<Record<TopicErrorCode, string>> = {
  BROKER: "broker-unavailable",
  CONFIG: "invalid-config",
  CLOSED: "topics-closed",
  INVALID_PAYLOAD: "invalid-payload",
  RECORDS_DELETED: "records-deleted"
}

/** A call has failed for a reason other than one record's handling. */
export class TopicError extends yieldableError("TopicError") {
  readonly code: TopicErrorCode
  /** Why the call has failed, such as `{ _tag: "password-rejected" }`. */
  readonly reason: { readonly _tag: string; readonly [field: string]: unknown }

  constructor(code: TopicErrorCode, message: string, options: { cause?: unknown; reason?: TopicError["reason"] } = {}) {
    super(message, options)
    this.code = code
    this.reason = options.reason ?? { _tag: OWN_TAGS[code] }
  }
}
recognizeByTag(TopicError, "TopicError")

/** A record does not decode, or its handler has failed. For a batch, the position is that of its first record. */
export class RecordError<out E = never> extends yieldableError("RecordError") {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** How often this consumer has tried the record. */
  readonly attempts: number
  /** All failures and defects of the last attempt. `cause` is only the first of them. */
  readonly recordCause: Cause.Cause<E | Schema.SchemaError>

  constructor(
    { topic, partition, offset }: Sent,
    attempts: number,
    recordCause: Cause.Cause<E | Schema.SchemaError>,
    count = 1
  ) {
    const cause = Cause.squash(recordCause)
    const what = count === 1 ? "Record" : `The batch of ${count} records from`
    super(`${what} ${topic}-${partition}@${offset} (attempt ${attempts}) failed: ${reasonsOf(cause)}`, { cause })
    this.topic = topic
    this.partition = partition
    this.offset = offset
    this.attempts = attempts
    this.recordCause = recordCause
  }
}
recognizeByTag(RecordError, "RecordError")

export const topicErrorOf = ({ code, message, cause, reason }: Problem): TopicError =>
  new TopicError(code, message, { cause, reason })

/** Converts what the engine has thrown. */
export function failureOf(thrown: unknown): Effect.Effect<never, TopicError> {
  if (thrown instanceof TopicError) return Effect.fail(thrown)
  if (thrown instanceof QueueError) return Effect.fail(new TopicError("CONFIG", thrown.message))
  return Predicate.isTagged(thrown, "Problem") ? Effect.fail(topicErrorOf(thrown as Problem)) : Effect.die(thrown)
}

export const attempt = <A>(call: () => Promise<A>): Effect.Effect<A, TopicError> =>
  Effect.catch(Effect.tryPromise(call), ({ cause }) => failureOf(cause))

export const attemptNow = <A>(call: () => A): Effect.Effect<A, TopicError> =>
  Effect.catch(Effect.try(call), ({ cause }) => failureOf(cause))
