/** Wording that the kit's messages share. */

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`

/** Returns the first `max` items, and one more that counts the rest. */
export const atMost = (max: number, items: ReadonlyArray<string>): ReadonlyArray<string> =>
  items.length <= max ? items : [...items.slice(0, max), `and ${items.length - max} more`]
