/**
 * Decides which records are unfinished work, and so do not expire by age. The topic config `retention.unfinished` chooses:
 *
 * - `keep`: a record is unfinished until at least one share group reads its topic, and all such groups have finished it.
 *   In a dead-letter topic, one of them must be the group of `lettersGroupOf`, which follows redrives and discards.
 * - `expire`: no record is.
 * - `auto`: unless a retention time is set, the groups that start at the earliest offset keep what they have not finished.
 *
 * A group whose offsets are unknown may need any record.
 */
import { UNFINISHED } from "../../config/TopicConfig.ts"
import type { TopicImage } from "../../metadata/MetadataImage.ts"
import { isDeadLetterTopic } from "../../metadata/WantedReplicas.ts"
import { lettersGroupOf } from "../../model/LettersGroup.ts"
import { keyOf } from "../../share/ShareRequest.ts"

/** Says that a log's records from `offset` on do not expire by age. The other fields are those of `records-held`. */
export interface Hold {
  readonly offset: number
  readonly group: string
  readonly areOffsetsKnown: boolean
  readonly waitsFor?: "group" | "first-group" | "redrive"
}

/** A group's first unfinished offsets, by the `keyOf` each partition. Undefined if they are unknown. */
export type Starts = ReadonlyMap<string, number> | undefined

export type Groups = ReadonlyMap<string, Starts>

export interface Readers {
  /** All share groups. Undefined if some may be missing. */
  readonly all: Groups | undefined
  /** The groups that keep records with `auto`. */
  readonly byDefault: Groups
  /** The groups whose configs name a dead-letter topic, by that topic. They only appear in the remedy. */
  readonly letterOwners: ReadonlyMap<string, ReadonlyArray<string>>
}

type Topic = Pick<TopicImage, "name" | "topicId" | "configs">

export const unfinishedModeOf = ({ configs }: Pick<Topic, "configs">): string =>
  configs.get(UNFINISHED)?.trim() ?? "auto"

/** Returns a lookup of the group that is furthest behind in a partition. */
function slowestOf(groups: Groups): (key: string) => Hold | undefined {
  const lowest = new Map<string, Hold>()
  for (const [group, starts] of groups) {
    if (starts === undefined) return () => ({ offset: 0, group, areOffsetsKnown: false })
    for (const [key, offset] of starts)
      if (offset < (lowest.get(key)?.offset ?? Number.POSITIVE_INFINITY))
        lowest.set(key, { offset, group, areOffsetsKnown: true })
  }
  return (key) => lowest.get(key)
}

export function holdsOf({
  all,
  byDefault,
  letterOwners
}: Readers): (topic: Topic, partition: number) => Hold | undefined {
  const slowest = slowestOf(all ?? new Map([["", undefined]]))
  const slowestByDefault = slowestOf(byDefault)
  return (topic, partition) => {
    const key = keyOf({ topicId: topic.topicId, partition })
    const mode = unfinishedModeOf(topic)
    if (mode === "expire") return undefined
    if (mode === "auto") return topic.configs.has("retention.ms") ? undefined : slowestByDefault(key)
    const reader = slowest(key)
    if (isDeadLetterTopic(topic) && reader?.areOffsetsKnown !== false) {
      const offset = all?.get(lettersGroupOf(topic.name))?.get(key) ?? 0
      const owners = letterOwners.get(topic.name)
      const group = owners?.length === 1 ? owners[0]! : ""
      if (offset <= (reader?.offset ?? offset)) return { offset, group, areOffsetsKnown: true, waitsFor: "redrive" }
    }
    return reader === undefined
      ? { offset: 0, group: "", areOffsetsKnown: true, waitsFor: "first-group" }
      : { ...reader, waitsFor: "group" }
  }
}
