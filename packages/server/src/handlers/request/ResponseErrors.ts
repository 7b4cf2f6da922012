/**
 * Finds error codes in a response of any API. Depending on the API, a code is at the top level or in a list of topics,
 * partitions or other entries.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"

/** How many entries of a list are scanned. */
const SCANNED_MAX = 100
/** How deep nested lists are scanned: topics, then partitions. */
const DEPTH = 2

/** Returns the first error code that matches the predicate, or NONE. */
export const firstErrorIn = (
  response: unknown,
  matches: (errorCode: number) => boolean = () => true,
  depth = DEPTH
): number => {
  if (typeof response !== "object" || response === null) return ErrorCode.NONE
  const { errorCode } = response as { readonly errorCode?: unknown }
  if (typeof errorCode === "number" && errorCode !== ErrorCode.NONE && matches(errorCode)) return errorCode
  for (const field of depth === 0 ? [] : Object.values(response)) {
    if (!Array.isArray(field)) continue
    for (let i = 0; i < Math.min(field.length, SCANNED_MAX); i++) {
      const found = firstErrorIn(field[i], matches, depth - 1)
      if (found !== ErrorCode.NONE) return found
    }
  }
  return ErrorCode.NONE
}
