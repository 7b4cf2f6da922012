/**
 * Reasons: why something failed, is likely a mistake, or is not known, as plain JSON.
 *
 * Code decides from a reason's tag and fields, and never from its message. Each subject declares a union of its reasons,
 * and one table with their sentences. A sentence names no flag, because each front end adds its own names.
 */

/** Tags are in kebab case, and are public once they are released. */
export type Reason = { readonly _tag: string; readonly [field: string]: unknown }

/** The member of a union of reasons that has this tag. */
export type ReasonOf<R extends Reason, Tag extends R["_tag"]> = Extract<R, { readonly _tag: Tag }>

/** The sentence for each member of a union of reasons. */
export type Sentences<R extends Reason> = { readonly [Tag in R["_tag"]]: (reason: ReasonOf<R, Tag>) => string }

export const sentenceOf = <R extends Reason>(sentences: Sentences<R>, reason: R): string =>
  // TypeScript cannot relate a union's tag to the same member's function.
  (sentences[reason._tag as R["_tag"]] as (reason: R) => string)(reason)

/** Drops undefined fields, and turns infinite numbers into null. An admin call cannot encode either. */
export const plainReason = <R extends Reason>(reason: R): R => JSON.parse(JSON.stringify(reason))

/** Something that the caller of an operation should know, although the operation did not fail. */
export interface Finding<R extends Reason = Reason> {
  /**
   * A `warning` is a likely mistake or a problem, and stops a plan. A `notice` is a fact that is also true of intended
   * changes. An `unknown` is a check that could not be made, or a part that is missing.
   */
  readonly level: "warning" | "notice" | "unknown"
  readonly reason: R
  readonly message: string
}

export const findingOf = <R extends Reason>(
  level: Finding["level"],
  sentences: Sentences<R>,
  reason: NoInfer<R>
): Finding<R> => ({ level, reason: plainReason(reason), message: sentenceOf(sentences, reason) })

/** Returns the messages of one level, for the lists of text that results have beside their findings. */
export const messagesOf = (
  findings: ReadonlyArray<{ readonly level: string; readonly message: string }>,
  level: Finding["level"]
): ReadonlyArray<string> => findings.filter((one) => one.level === level).map(({ message }) => message)
