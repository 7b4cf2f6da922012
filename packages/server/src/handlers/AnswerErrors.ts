/**
 * Finds error codes in a response of any API. Depending on the API, a code is at the top level or in a list of topics,
 * partitions or other entries.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"

/** How many entries of a list are scanned. */
const LOOKED_AT_MAX = 100
/** How deep nested lists are scanned: topics, then partitions. */
const DEPTH = 2

/** Returns the first error code that matches the predicate, or NONE. */
export const firstErrorIn = (
  answer: unknown,
  fits: (errorCode: number) => boolean = () => true,
  depth = DEPTH
): number => {
  if (typeof answer !== "object" || answer === null) return ErrorCode.NONE
  const { errorCode } = answer as { readonly errorCode?: unknown }
  if (typeof errorCode === "number" && errorCode !== ErrorCode.NONE && fits(errorCode)) return errorCode
  for (const field of depth === 0 ? [] : Object.values(answer)) {
    if (!Array.isArray(field)) continue
    for (let i = 0; i < Math.min(field.length, LOOKED_AT_MAX); i++) {
      const found = firstErrorIn(field[i], fits, depth - 1)
      if (found !== ErrorCode.NONE) return found
    }
  }
  return ErrorCode.NONE
}
