/** Wording that the kit's messages share. */
import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`

const withoutNumbering = (name: string): string => name.replace(/[-_.]?v?\d+|[-_.][a-zA-Z]$|(?<=[a-z])[A-Z]$/g, "")

/** Whether two names differ by a typo. Numbered names, such as `orders-2` or `topic-b`, differ on purpose. */
export const isTypoOf = (written: string, known: string): boolean =>
  withoutNumbering(written) !== withoutNumbering(known) && nearMiss(written, [known]) !== undefined

/** Returns the first `max` items, and one more that counts the rest. */
export const atMost = (max: number, items: ReadonlyArray<string>): ReadonlyArray<string> =>
  items.length <= max ? items : [...items.slice(0, max), `and ${items.length - max} more`]
