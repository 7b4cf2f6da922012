/**
 * Work that grows with the cluster, written as a generator that yields after each step. A step should take well under
 * a millisecond. `platform/runtime/Slices.ts` runs such work between the node's other tasks.
 *
 * **Gotchas** Anything can change at a `yield`. Work must read immutable data, or check its state again in each step.
 */
export type Work<A> = Generator<undefined, A, undefined>

/** Runs all steps now. Use it where no client waits, such as at startup. */
export const atOnce = <A>(work: Work<A>): A => {
  let step = work.next()
  while (step.done !== true) step = work.next()
  return step.value
}

/** Visits one item per step. */
export function* visiting<A>(items: Iterable<A>, visit: (item: A) => unknown): Work<void> {
  for (const item of items) {
    visit(item)
    yield
  }
}

/** Like `filter`. */
export function* filtering<A>(items: Iterable<A>, matches: (item: A) => boolean): Work<Array<A>> {
  const found: Array<A> = []
  yield* visiting(items, (item) => matches(item) && found.push(item))
  return found
}

/** Like `Map.groupBy`. */
export function* grouping<Key, A>(items: Iterable<A>, keyOf: (item: A) => Key): Work<Map<Key, Array<A>>> {
  const groups = new Map<Key, Array<A>>()
  yield* visiting(items, (item) => {
    const key = keyOf(item)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [item])
    else group.push(item)
  })
  return groups
}

const SORTED_PER_STEP = 256

/** Like `toSorted`: a stable merge sort. */
export function* sorting<A>(items: ReadonlyArray<A>, compare: (a: A, b: A) => number): Work<Array<A>> {
  if (items.length <= SORTED_PER_STEP) return items.toSorted(compare)
  const left = yield* sorting(items.slice(0, items.length >> 1), compare)
  const right = yield* sorting(items.slice(left.length), compare)
  const merged: Array<A> = []
  for (let l = 0, r = 0; merged.length < items.length;) {
    if (merged.length % SORTED_PER_STEP === 0) yield
    const isLeft = r === right.length || (l < left.length && compare(left[l]!, right[r]!) <= 0)
    merged.push(isLeft ? left[l++]! : right[r++]!)
  }
  return merged
}
