/**
 * The names that Kafka, the schema registry, the mirror and the job queue give their own topics. A role says what a topic
 * is for. Only its configs say how long its records are kept.
 */

export const OFFSETS_TOPIC = "__consumer_offsets"
export const TRANSACTIONS_TOPIC = "__transaction_state"
const SHARE_STATE_TOPIC = "__share_group_state"
export const SCHEMAS_TOPIC = "_schemas"
export const MIRROR_TOPIC = "_mirror"
/** The mirror checks its permissions with this name, and never creates the topic. */
export const MIRROR_CHECK_TOPIC = "_mirror-check"

/** Jobs return to one group through such a topic. */
export const RETRY_PREFIX = "queue.retry."
/** Delayed jobs and retries wait in such a topic. The group that moves them has the same name. */
export const WAIT_PREFIX = "queue.wait."
/** Such a topic marks a group's dead letters as redriven or discarded. */
export const REDRIVE_PREFIX = "queue.redriven."
/** The first word of a key in such a topic, if its record is a claim to a turn. */
export const CLAIM_KEY = "claim"
/** Only a default, so it gives no role: a group's config names its dead-letter topic. */
export const DEAD_LETTER_PREFIX = "dlq."

export type TopicRole = "offsets" | "transactions" | "share-state" | "schemas" | "mirror" | "retry" | "wait" | "redrive"

const NAMES: ReadonlyMap<string, TopicRole> = new Map([
  [OFFSETS_TOPIC, "offsets"],
  [TRANSACTIONS_TOPIC, "transactions"],
  [SHARE_STATE_TOPIC, "share-state"],
  [SCHEMAS_TOPIC, "schemas"],
  [MIRROR_TOPIC, "mirror"],
  [MIRROR_CHECK_TOPIC, "mirror"]
])

const PREFIXES: ReadonlyArray<readonly [prefix: string, role: TopicRole]> = [
  [RETRY_PREFIX, "retry"],
  [WAIT_PREFIX, "wait"],
  [REDRIVE_PREFIX, "redrive"]
]

/** Returns undefined for a topic that a user has named. */
export const roleOf = (topic: string): TopicRole | undefined =>
  NAMES.get(topic) ?? PREFIXES.find(([prefix]) => topic.startsWith(prefix))?.[1]

export const hasRole = (topic: string, ...roles: ReadonlyArray<TopicRole>): boolean =>
  roles.some((role) => role === roleOf(topic))
