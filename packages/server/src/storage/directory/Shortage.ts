/** Tells a lack of resources from other errors, by the operating system's error code. */
import { codeOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Effect, Schedule } from "effect"

/** A resource that has run out. That may be temporary, and the data to write is still intact. */
export type Shortage = "space" | "descriptors" | "memory"

const SHORTAGES: ReadonlyMap<string | undefined, Shortage> = new Map([
  ["ENOSPC", "space"],
  ["EDQUOT", "space"],
  // A full disk causes a short write.
  ["ESHORT", "space"],
  ["EMFILE", "descriptors"],
  ["ENFILE", "descriptors"],
  ["ENOMEM", "memory"],
  ["EAGAIN", "memory"]
])

/** Returns what an error's `code` shows to be lacking. An error that wraps another one must keep that code. */
export const shortageOf = (error: unknown): Shortage | undefined => SHORTAGES.get(codeOf(error))

export const isShortage = (error: unknown): boolean => shortageOf(error) !== undefined

/** Repeats the work while a shortage makes it fail, and logs its `consequence` once. */
export const retryDuringShortage = <E extends { readonly message: string }>(
  consequence: string,
  work: Effect.Effect<void, E>
): Effect.Effect<void, E> =>
  Effect.catchIf(work, isShortage, (error) =>
    Effect.andThen(
      Effect.logWarning(`${consequence} ${error.message}`),
      Effect.retry(work, { while: isShortage, schedule: Schedule.spaced("1 second") })
    )
  )
