/**
 * Differences in share groups.
 */
import type { Difference } from "../Compare.ts"
import type { Rule } from "../Rule.ts"

interface Acquired {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

const ACQUIRED = "responses.partitions.acquiredRecords"

/** Lists each acquired offset with its delivery count. */
const deliveries = (ranges: unknown): ReadonlyArray<readonly [offset: number, count: number]> =>
  (ranges as ReadonlyArray<Acquired>).flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
    Array.from({ length: lastOffset - firstOffset + 1 }, (_, i) => [firstOffset + i, deliveryCount] as const)
  )

/** Returns whether both brokers acquired the same records, and only divided them into different ranges. */
export const isRegrouped = ({ path, kafka, ours }: Difference): boolean =>
  path === ACQUIRED && deliveries(kafka).join() === deliveries(ours).join()

export const shareGroupRules: ReadonlyArray<Rule> = []
