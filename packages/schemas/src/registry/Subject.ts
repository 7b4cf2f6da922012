/**
 * Subject names. `:.staging:orders-value` is the subject `orders-value` in the context `.staging`, and `:.staging:` is
 * the context itself. Each context has its own ids. A subject of the default context, `.`, is stored without a prefix.
 */
import { Code, fail } from "./RegistryError.ts"

export const DEFAULT_CONTEXT = "."
export const GLOBAL_SCOPE = ":.__GLOBAL:"
export const SUBJECT_CHARACTERS_MAX = 1_000

const QUALIFIED = /^:(\.[^:]*)(?::|$)(.*)$/s

export const contextOf = (subject: string): string =>
  (subject[0] === ":" && QUALIFIED.exec(subject)?.[1]) || DEFAULT_CONTEXT

/** Returns the subject without its context. */
export const localName = (subject: string): string => QUALIFIED.exec(subject)?.[2] ?? subject

/** Returns the stored name of a subject. `context` applies if the subject names none. */
export const qualify = (subject: string, context = DEFAULT_CONTEXT): string => {
  if (subject[0] !== ":" && context === DEFAULT_CONTEXT) return subject
  const [, own = context, name = subject] = QUALIFIED.exec(subject) ?? []
  return own === DEFAULT_CONTEXT && !QUALIFIED.test(name) ? name : `:${own}:${name}`
}

/** Rejects a name under which nothing may be stored. */
export const checkSubject = (subject: string): void => {
  if (subject.length <= SUBJECT_CHARACTERS_MAX && !/[\p{Cc}\p{Cs}]|^:\*:/u.test(subject)) return
  fail(
    Code.INVALID_SUBJECT,
    `A subject may have at most ${SUBJECT_CHARACTERS_MAX} characters and no control characters, and cannot start with ":*:".`
  )
}

/** Returns the scope of a setting. Null is the whole registry, which newer clients call `:.__GLOBAL:`. */
export const scopeNamed = (subject: string): string | null =>
  subject === "" || subject === GLOBAL_SCOPE ? null : subject
