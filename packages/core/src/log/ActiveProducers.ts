/** Chooses the producers that DescribeProducers lists. It only reads a partition's `ProducerState`. */
import { sorting, type Work } from "../base/Work.ts"
import type { ActiveProducer, ProducerState } from "./ProducerState.ts"

/** Returns up to `max` unexpired producers. It prefers those with an open transaction, and then the most recent ones. */
export function* mostActive(state: ProducerState, nowMillis: number, max: number): Work<ReadonlyArray<ActiveProducer>> {
  const isOpen = ({ producerId }: ActiveProducer): boolean => state.transactions.firstOffsetOf(producerId) >= 0
  const compare = (a: ActiveProducer, b: ActiveProducer): number =>
    Number(isOpen(b)) - Number(isOpen(a)) || b.lastAppendMillis - a.lastAppendMillis
  let kept: Array<ActiveProducer> = []
  let last: ActiveProducer | undefined
  const tables = [...state.tables]
  for (const table of tables) {
    for (const producer of state.entries([table])) {
      const isActive = isOpen(producer) || !state.isIdleSince(producer.lastAppendMillis, nowMillis)
      if (isActive && (last === undefined || compare(producer, last) < 0)) kept.push(producer)
    }
    yield
    if (kept.length <= (table === tables.at(-1) ? max : 2 * max)) continue
    kept = (yield* sorting(kept, compare)).slice(0, max)
    last = kept.at(-1)
  }
  return kept
}
