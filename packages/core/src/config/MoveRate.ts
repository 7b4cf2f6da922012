/**
 * The limit on copying records to new replicas, under the name that `kafka-reassign-partitions --throttle` sets.
 *
 * As in Kafka the key is set at run time only, and is not among those that every broker lists.
 */
import type { BrokerConfig } from "./BrokerConfig.ts"
import { CLUSTER_WIDE, define, integerOf, invalidReason } from "./ConfigDefinition.ts"

export const MOVE_RATE = define(
  "leader.replication.throttled.rate",
  "long",
  null,
  "Bytes a second that a node copies to replicas that are being added, over all partitions that it leads.",
  { min: 0, ...CLUSTER_WIDE }
)

/** Undefined: no limit. Stored metadata may hold any text under this key. */
export const moveBytesPerSecond = (broker: BrokerConfig): number | undefined => {
  const text = broker.text(MOVE_RATE.name)
  return typeof text === "string" && invalidReason(MOVE_RATE, text) === undefined ? integerOf(text) : undefined
}
