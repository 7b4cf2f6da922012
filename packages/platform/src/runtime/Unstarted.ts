/** Recognizes a handler's result that only describes its work. */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"

const GENERATORS = ["Generator", "AsyncGenerator"]

export const isUnstarted = (result: unknown): boolean =>
  (Effect.isEffect(result) && !Exit.isExit(result)) || GENERATORS.includes(Object(result)[Symbol.toStringTag])
