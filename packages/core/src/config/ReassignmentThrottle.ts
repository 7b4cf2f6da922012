/**
 * The reassignment throttles, which limit how fast records are copied to new replicas. They have the names that
 * `kafka-reassign-partitions --throttle` sets.
 *
 * As in Kafka, these keys can only be set dynamically, and are not in the list of configs that every broker describes.
 */
import type { BrokerConfig } from "./BrokerConfig.ts"
import { CLUSTER_WIDE, define, integerOf, invalidReason, KAFKA } from "./ConfigDefinition.ts"

export const LEADER_THROTTLED_RATE = define(
  "leader.replication.throttled.rate",
  "long",
  null,
  "The maximum bytes per second that a node sends to replicas being added, across all partitions that it leads.",
  { ...KAFKA, min: 0, ...CLUSTER_WIDE }
)

export const FOLLOWER_THROTTLED_RATE = define(
  "follower.replication.throttled.rate",
  "long",
  null,
  "The maximum bytes per second that a node receives for replicas being added to it, from all leaders combined.",
  { ...KAFKA, min: 0, ...CLUSTER_WIDE }
)

export const THROTTLED_RATES = new Map(
  [LEADER_THROTTLED_RATE, FOLLOWER_THROTTLED_RATE].map((rate) => [rate.name, rate])
)

/**
 * Parses a rate. Returns undefined (no limit) if it is unset or invalid, since stored metadata may hold any text under
 * these keys.
 */
export const rateOf = (text: string | null | undefined): number | undefined =>
  typeof text === "string" && invalidReason(LEADER_THROTTLED_RATE, text) === undefined ? integerOf(text) : undefined

export const reassignmentBytesPerSecond = (broker: BrokerConfig): number | undefined =>
  rateOf(broker.text(LEADER_THROTTLED_RATE.name))
