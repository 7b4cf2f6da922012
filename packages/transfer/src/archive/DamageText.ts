/** Describes damaged ranges with the topics of a catalog. */
import type { Catalog, LogName } from "@chronik-effect/core/archive/Catalog.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { SKIP_DAMAGED } from "@chronik-effect/core/config/TopicConfig.ts"

const SHOWN_MAX = 5

type Topics = Catalog["state"]["topics"]
const topicsById = new WeakMap<Topics, ReadonlyMap<string, Topics[number]>>()

export const topicOf = ({ state: { topics } }: Catalog, { topicId }: LogName): Topics[number] | undefined =>
  topicsById.getOrInsertComputed(topics, () => new Map(topics.map((one) => [one.topicId, one]))).get(topicId)

export const rangeText = (topic: string, partition: number, from: number, end: number): string =>
  `${topic}-${partition} (offsets ${from} to ${end - 1})`

export const listText = (all: ReadonlyArray<string>): string => {
  const items = [...new Set(all)]
  return (
    items.slice(0, SHOWN_MAX).join(", ") + (items.length > SHOWN_MAX ? ` and ${items.length - SHOWN_MAX} more` : "")
  )
}

/** Returns whether an operator has accepted the loss of the log's unreadable records. */
export const skipsDamage = (catalog: Catalog, log: LogName): boolean =>
  booleanOf(topicOf(catalog, log)?.configs[SKIP_DAMAGED] ?? "false")
