/** The base of a library's error classes in an entry point that imports the caller's `effect`. */
import type * as Cause from "effect/Cause"
import * as Data from "effect/Data"

/**
 * Returns a class whose instances have a `_tag` and can be yielded. Unlike `Data.TaggedError`, it has the constructor of
 * `Error`, and adds no `any` to the published types.
 */
export function yieldableError<const Tag extends string>(
  tag: Tag
): Omit<ErrorConstructor, "prototype"> &
  (new (
    message?: string,
    options?: { readonly cause?: unknown }
  ) => Cause.YieldableError & { readonly _tag: Tag; readonly name: Tag }) {
  class Tagged extends Data.Error<{ readonly message: string; readonly cause?: unknown }> {
    readonly _tag = tag
    override readonly name = tag

    constructor(message = "", options?: { readonly cause?: unknown }) {
      super({ message, ...(options?.cause !== undefined && { cause: options.cause }) })
    }
  }
  // `Data.Error` inherits the static members of `Error`, but does not declare them.
  return Tagged as typeof Tagged & ErrorConstructor
}
