/**
 * The errors of admin calls. Each message is written for the user.
 */
import * as Schema from "effect/Schema"

/** The request is invalid. Retrying does not help. */
export class InvalidInput extends Schema.TaggedError<InvalidInput>()("InvalidInput", { message: Schema.String }) {}

/** The named resource does not exist. */
export class NotFound extends Schema.TaggedError<NotFound>()("NotFound", { message: Schema.String }) {}

/** The node cannot serve the call now: it is starting, stopping, or disconnected from its cluster. */
export class Unavailable extends Schema.TaggedError<Unavailable>()("Unavailable", { message: Schema.String }) {}

export const AdminError: Schema.Union<[typeof InvalidInput, typeof NotFound, typeof Unavailable]> = Schema.Union([
  InvalidInput,
  NotFound,
  Unavailable
])
export type AdminError = typeof AdminError.Type
