/**
 * The limits on copying records to new replicas, under the names that `kafka-reassign-partitions --throttle` sets.
 *
 * As in Kafka the keys are set at run time only, and are not among those that every broker lists.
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

export const INTAKE_RATE = define(
  "follower.replication.throttled.rate",
  "long",
  null,
  "Bytes a second that are copied to the replicas that are being added to a node, from all their leaders together.",
  { min: 0, ...CLUSTER_WIDE }
)

export const MOVE_RATES = new Map([MOVE_RATE, INTAKE_RATE].map((rate) => [rate.name, rate]))

/** Undefined: no limit. Stored metadata may hold any text under these keys. */
export const rateOf = (text: string | null | undefined): number | undefined =>
  typeof text === "string" && invalidReason(MOVE_RATE, text) === undefined ? integerOf(text) : undefined

export const moveBytesPerSecond = (broker: BrokerConfig): number | undefined => rateOf(broker.text(MOVE_RATE.name))
