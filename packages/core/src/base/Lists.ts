/** Keeps the list's memory: `length = 0` is a call into the runtime and gives it away, so that the next `push` allocates. */
export const empty = (list: Array<unknown>): void => {
  while (list.length > 0) list.pop()
}
