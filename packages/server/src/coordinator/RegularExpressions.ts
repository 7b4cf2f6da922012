/**
 * Compiles the regular expressions that clients send. As in Kafka's coordinator, they use RE2 syntax and match in
 * linear time.
 *
 * JavaScript's own engine is not an option for untrusted patterns, because it can be made to run for hours. This module
 * uses the `re2js` library instead. The library is loaded on first use, so a node whose groups subscribe only by name
 * never loads it. The group state machine needs `compile` to be synchronous, so callers must await `load` first.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Effect } from "effect"
import type { RE2JS } from "re2js"

export interface Matcher {
  /** Whether the whole text matches. */
  readonly matches: (text: string) => boolean
}

/**
 * The maximum pattern length. No realistic topic pattern is longer, and the time and memory for compiling grow with the
 * length.
 */
const PATTERN_LENGTH_MAX = 4_096

export interface RegularExpressions {
  /**
   * Loads the library, after which `compile` can be called. A missing library means a broken installation and is a
   * defect.
   */
  readonly load: Effect.Effect<void>
  /** Compiles a pattern. `reason` says why it is invalid. */
  readonly compile: (pattern: string) => Matcher | { readonly reason: string }
}

export const makeRegularExpressions = (): RegularExpressions => {
  let library: typeof RE2JS | undefined
  const loadLibrary = Effect.map(
    Effect.promise(() => import("re2js")),
    (loaded) => {
      library = loaded.RE2JS
    }
  )
  return {
    load: Effect.suspend(() => (library === undefined ? loadLibrary : Effect.void)),
    compile: (pattern) => {
      assert(library !== undefined, "the regular expression library must be loaded before it is used")
      return compile(library, pattern)
    }
  }
}

const compile = (library: typeof RE2JS, pattern: string): Matcher | { readonly reason: string } => {
  if (pattern.length > PATTERN_LENGTH_MAX) return { reason: `it is longer than ${PATTERN_LENGTH_MAX} characters` }
  try {
    const compiled = library.compile(pattern)
    return { matches: (text) => compiled.matches(text) }
  } catch (error) {
    // The library's own errors describe an invalid pattern. Any other error is a bug, here or in the library.
    if (!(error instanceof Error) || !error.name.startsWith("RE2JS")) throw error
    // The message looks like "error parsing regexp: missing closing ): `(`". Kafka reports only the middle part.
    return { reason: error.message.replace(/^error parsing regexp: /, "").replace(/: `[\s\S]*`$/, "") }
  }
}
