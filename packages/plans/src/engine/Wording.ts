/** The counts and lists in the sentences of plans. */

export const digits = (count: number): string => String(count).replace(/\B(?=(\d{3})+$)/g, ",")

/** Returns a count with its noun, such as "1,200 records". */
export const counted = (count: number, noun: string): string => `${digits(count)} ${noun}${count === 1 ? "" : "s"}`

/** Returns a difference of offsets, some of which may have no record, such as "up to 12 records". */
export const upTo = (count: number, noun: string): string => `${count > 0 ? "up to " : ""}${counted(count, noun)}`

const LISTED_MAX = 10

/** Joins the first items, and counts the others. */
export const listed = (items: ReadonlyArray<string>): string =>
  items.slice(0, LISTED_MAX).join(", ") +
  (items.length > LISTED_MAX ? ` and ${digits(items.length - LISTED_MAX)} more` : "")
