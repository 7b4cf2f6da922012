/** Counts and lists with the correct singular or plural noun. */

/** Returns "1 partition" or "2 partitions". */
export const plural = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`

/** Returns "node 1" or "nodes 1, 2". */
export const nodeList = (nodes: ReadonlyArray<number>): string =>
  `${nodes.length === 1 ? "node" : "nodes"} ${nodes.join(", ")}`

/** Joins the first `max` items, and counts the others. */
export const firstOf = (items: ReadonlyArray<string>, max: number): string =>
  items.slice(0, max).join(", ") + (items.length > max ? ` and ${items.length - max} more` : "")
