/**
 * Empties a list but keeps its capacity. `length = 0` calls into the runtime and frees the storage, so the next `push`
 * would allocate.
 */
export const clearList = (list: Array<unknown>): void => {
  while (list.length > 0) list.pop()
}
