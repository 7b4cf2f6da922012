/** Finds aborted transactions in the catalog, without a request to the store. */
import { indexAfter } from "./Catalog.ts"
import type { AbortedTransaction, Extent } from "./Format.ts"

/** Returns the aborted transactions that overlap a range. One whose marker is in no extent counts as aborted. */
export const abortedBetween = (
  extents: ReadonlyArray<Extent>,
  from: number,
  to: number
): ReadonlyArray<AbortedTransaction> => {
  const found: Array<AbortedTransaction> = []
  for (let index = indexAfter(extents, from); index < extents.length; index++) {
    const { aborted = [], open = [], endOffset } = extents[index]!
    for (const one of aborted) if (one.firstOffset < to && one.lastOffset >= from) found.push(one)
    const undecided = open.filter(({ firstOffset }) => firstOffset < to)
    if (endOffset >= to && undecided.length === 0) break
    if (index === extents.length - 1)
      for (const one of undecided) found.push({ ...one, lastOffset: Number.MAX_SAFE_INTEGER })
  }
  return found.sort((a, b) => a.firstOffset - b.firstOffset)
}

/**
 * Orders aborted transactions by their first batch in a response that starts at `from`. KafkaJS takes one of them from
 * the list per record, so in any other order it can deliver aborted records. `firstBatches` has each producer's offset.
 */
export const inResponseOrder = (
  aborted: ReadonlyArray<AbortedTransaction>,
  from: number,
  firstBatches: ReadonlyMap<number, number>
): ReadonlyArray<AbortedTransaction> => {
  const appearanceOf = ({ producerId, firstOffset }: AbortedTransaction): number =>
    firstOffset >= from ? firstOffset : (firstBatches.get(producerId) ?? Number.MAX_SAFE_INTEGER)
  return aborted.toSorted((a, b) => appearanceOf(a) - appearanceOf(b))
}
