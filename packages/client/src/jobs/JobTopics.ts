/** The names and the layout of the topics in which jobs wait. Workers of all releases must agree on them. */
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { DEAD_LETTER_PREFIX, REDRIVE_PREFIX, RETRY_PREFIX, WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { murmur2 } from "@chronik-effect/core/record/Partitioner.ts"

export const VALID_NAME = /^(?!__)[\w.-]{1,249}$/
const READABLE_LENGTH_MAX = 200

/** Returns what a topic's name keeps of a text. */
export const readableOf = (text: string): string => text.replace(/[^\w.-]/g, "_").slice(0, READABLE_LENGTH_MAX)

/** Makes a valid topic name. The hash tells apart names that are cut, or that differ only in replaced characters. */
export function topicNameOf(prefix: string, ...parts: Array<string>): string {
  const hash = murmur2(utf8Bytes(JSON.stringify(parts))) >>> 0
  return `${readableOf(prefix + parts.join("."))}-${hash.toString(16).padStart(8, "0")}`
}

/** The dead-letter topic of a group that names none. */
export const deadLetterTopicOf = (group: string, prefix = DEAD_LETTER_PREFIX): string =>
  VALID_NAME.test(prefix + group) ? prefix + group : topicNameOf(prefix, group)

/** The topic through which jobs of `topic` return to one group. It has one partition. */
export const retryTopicOf = (group: string, topic: string): string => topicNameOf(RETRY_PREFIX, group, topic)

/** Returns a test that is false for each group that certainly has no retry topic among `topics`. */
export function mayHaveRetryTopic(topics: ReadonlyArray<string>): (group: string) => boolean {
  const stems = new Set(
    topics
      .filter((name) => name.startsWith(RETRY_PREFIX))
      .flatMap((name) => [
        readableOf(name),
        ...Array.from(name.matchAll(/\./g), ({ index }) => name.slice(0, index + 1))
      ])
  )
  return (group) => stems.has(readableOf(`${RETRY_PREFIX}${group}.`))
}

/** Each move of a job needs the name, which is costly to compute. */
let latest: { readonly destination: string; readonly name: string } | undefined

/** The topic in which jobs wait for a job topic or a retry topic. The group of its movers has the same name. */
export function waitTopicOf(destination: string): string {
  if (latest?.destination !== destination) latest = { destination, name: topicNameOf(WAIT_PREFIX, destination) }
  return latest.name
}

/** The topic that stores a group's marks. This is also the transactional id of the group's redrives. */
export const redriveLogOf = (group: string): string => topicNameOf(REDRIVE_PREFIX, group)

/** The partition of a wait topic whose records only tell the time. */
export const CLOCK_PARTITION = 0
/** Jobs with less time left share one partition, so one of them can delay the next by this much. */
export const PRECISION_MS = 250
/** How long a job stays in each partition of a wait topic at most: up to 18 hours. */
export const STAY_MS: ReadonlyArray<number> = [
  0,
  PRECISION_MS,
  ...Array.from({ length: 10 }, (_, power) => PRECISION_MS * 4 ** power)
]

/** Returns the partition with the longest stay that fits. */
export const partitionFor = (remainingMs: number): number =>
  Math.max(
    1,
    STAY_MS.findLastIndex((stayMs) => stayMs <= remainingMs)
  )
