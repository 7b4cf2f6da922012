/**
 * Finds error codes in a response of any API. Depending on the API, a code is at the top level or in a list of topics,
 * partitions or other entries.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"

/** How many entries of a list are scanned. */
const SCANNED_MAX = 100
/** How deep nested lists are scanned: topics, then partitions. */
const DEPTH = 2

interface Failure {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

type Matches = (errorCode: number) => boolean

/** Returns the first part of a response with an error code that matches the predicate. */
export const firstFailureIn = (response: unknown, matches?: Matches, depth = DEPTH): Failure | undefined => {
  if (typeof response !== "object" || response === null) return undefined
  const { errorCode } = response as { readonly errorCode?: unknown }
  if (typeof errorCode === "number" && errorCode !== ErrorCode.NONE && (matches?.(errorCode) ?? true))
    return response as Failure
  for (const field of depth === 0 ? [] : Object.values(response)) {
    if (!Array.isArray(field)) continue
    for (let i = 0; i < Math.min(field.length, SCANNED_MAX); i++) {
      const found = firstFailureIn(field[i], matches, depth - 1)
      if (found !== undefined) return found
    }
  }
  return undefined
}

/** Returns the first error code that matches the predicate, or NONE. */
export const firstErrorIn = (response: unknown, matches?: Matches): number =>
  firstFailureIn(response, matches)?.errorCode ?? ErrorCode.NONE
