/**
 * Decides which records are unfinished work, and so do not expire by age. The topic config `retention.unfinished` chooses:
 *
 * - `keep`: a record is unfinished until a share group has finished it, and no other group of its topic still needs it.
 *   A group that `share.auto.offset.reset` has started past a record neither needs it nor has finished it.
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
import { hasRole } from "../../model/TopicRoles.ts"
import { keyOf } from "../../share/ShareRequest.ts"

/** Says that a log's records from `offset` on do not expire by age. The other fields are those of `records-held`. */
export interface Hold {
  readonly offset: number
  readonly group: string
  readonly areOffsetsKnown: boolean
  readonly waitsFor?: "group" | "first-group" | "redrive"
}

/** A group has finished a partition's records from `skippedTo` up to `offset`. */
export interface Progress {
  readonly skippedTo: number
  readonly offset: number
}

/** A group's progress, by the `keyOf` each partition. Undefined if it is unknown. */
export type Starts = ReadonlyMap<string, Progress> | undefined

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

/** Returns whether `Readers.byDefault` can hold a topic's records. */
export const keepsByDefault = (topic: Pick<Topic, "configs">): boolean =>
  unfinishedModeOf(topic) === "auto" && !topic.configs.has("retention.ms")

/** Returns a lookup of the group with the lowest `field` in a partition. */
function lowestOf(groups: Groups, field: keyof Progress): (key: string) => Hold | undefined {
  const lowest = new Map<string, Hold>()
  for (const [group, starts] of groups) {
    if (starts === undefined) return () => ({ offset: 0, group, areOffsetsKnown: false })
    for (const [key, { [field]: offset }] of starts)
      if (offset < (lowest.get(key)?.offset ?? Number.POSITIVE_INFINITY))
        lowest.set(key, { offset, group, areOffsetsKnown: true })
  }
  return (key) => lowest.get(key)
}

export function holdsOf({
  all,
  byDefault,
  letterOwners
}: Readers): (topic: Topic, partition: number, startOffset: number) => Hold | undefined {
  const groups = all ?? new Map([["", undefined]])
  const slowest = lowestOf(groups, "offset")
  const earliest = lowestOf(groups, "skippedTo")
  const slowestByDefault = lowestOf(byDefault, "offset")
  return (topic, partition, startOffset) => {
    const key = keyOf({ topicId: topic.topicId, partition })
    const mode = unfinishedModeOf(topic)
    if (mode === "expire") return undefined
    if (mode === "auto") return topic.configs.has("retention.ms") ? undefined : slowestByDefault(key)
    const reader = slowest(key)
    if (isDeadLetterTopic(topic) && reader?.areOffsetsKnown !== false) {
      const offset = all?.get(lettersGroupOf(topic.name))?.get(key)?.offset ?? 0
      const owners = letterOwners.get(topic.name)
      const group = owners?.length === 1 ? owners[0]! : ""
      if (offset <= (reader?.offset ?? offset)) return { offset, group, areOffsetsKnown: true, waitsFor: "redrive" }
    }
    const first = earliest(key)
    // A group can skip only the probes of its retry topic, because it gets no retry until it has started there.
    const isSkipped = first !== undefined && first.offset > startOffset && !hasRole(topic.name, "retry")
    return reader === undefined || isSkipped
      ? { offset: 0, group: first?.group ?? "", areOffsetsKnown: true, waitsFor: "first-group" }
      : { ...reader, waitsFor: "group" }
  }
}
