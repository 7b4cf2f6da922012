/** Broker configs for share groups (KIP-932) and their dead-letter topics (KIP-1191). */
import {
  CLUSTER_WIDE,
  type ConfigDefinition,
  type DefinitionOptions,
  define,
  KAFKA,
  noEffect,
  type Origin
} from "./ConfigDefinition.ts"

type Value = readonly [fallback: number, options: DefinitionOptions]

/** A setting that a group can override, between a minimum and a maximum that are broker configs too. */
interface BoundedSetting {
  readonly key: string
  readonly documentation: string
  readonly origin: Origin
  readonly value: Value
  readonly min: Value
  readonly max: Value
}

export const BOUNDED_SHARE_SETTINGS: ReadonlyArray<BoundedSetting> = [
  {
    key: "heartbeat.interval.ms",
    documentation: "The heartbeat interval for members of a share group.",
    origin: KAFKA,
    value: [5000, { min: 1 }],
    min: [5000, { min: 1 }],
    max: [15_000, { min: 1 }]
  },
  {
    key: "session.timeout.ms",
    documentation: "A member of a share group is removed if it sends no heartbeat for this long.",
    origin: KAFKA,
    value: [45_000, { min: 1 }],
    min: [45_000, { min: 1 }],
    max: [60_000, { min: 1 }]
  },
  {
    key: "assignment.interval.ms",
    documentation: "The minimum time between two computations of a share group's assignment, unless a member joins.",
    origin: KAFKA,
    value: [1000, { min: 0, ...CLUSTER_WIDE }],
    min: [0, { min: 0 }],
    max: [15_000, { min: 0 }]
  },
  {
    key: "record.lock.duration.ms",
    documentation: "How long a member of a share group can hold a record before the record is delivered again.",
    origin: KAFKA,
    value: [30_000, { min: 1000, max: 3_600_000 }],
    min: [15_000, { min: 1000, max: 30_000 }],
    max: [60_000, { min: 30_000, max: 3_600_000 }]
  },
  {
    key: "delivery.count.limit",
    documentation: "The maximum number of times that a record is delivered to a share group.",
    origin: KAFKA,
    value: [5, { min: 2, max: 10 }],
    min: [2, { min: 2, max: 5 }],
    max: [10, { min: 5, max: 25 }]
  },
  {
    key: "partition.max.record.locks",
    documentation: "The maximum number of records that a share group can have in flight per partition.",
    origin: KAFKA,
    value: [2000, { min: 100, max: 10_000 }],
    min: [100, { min: 100, max: 2000 }],
    max: [4000, { min: 2000, max: 10_000 }]
  }
]

const integer = (key: string, [fallback, options]: Value, documentation: string, origin: Origin): ConfigDefinition =>
  define(`group.share.${key}`, "int", fallback, documentation, { ...origin, ...options })

export const SHARE_GROUP_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  ...BOUNDED_SHARE_SETTINGS.flatMap(({ key, documentation, origin, value, min, max }) => [
    integer(key, value, `${documentation} A group can override it with share.${key}.`, origin),
    integer(`min.${key}`, min, `The minimum value of a group's share.${key}.`, origin),
    integer(`max.${key}`, max, `The maximum value of a group's share.${key}.`, origin)
  ]),
  integer("max.size", [200, { min: 1, max: 1000 }], "The maximum number of members in a share group.", KAFKA),
  integer("max.share.sessions", [2000, { min: 1 }], "The maximum number of share sessions per node.", KAFKA),
  define("group.share.assignors", "list", "simple", noEffect("Share groups always use the simple assignor."), KAFKA),
  define(
    "errors.deadletterqueue.topic.name.prefix",
    "string",
    "dlq.",
    "The prefix that the name of a share group's dead-letter topic must have.",
    { ...KAFKA, ...CLUSTER_WIDE }
  ),
  define(
    "errors.deadletterqueue.auto.create.topics.enable",
    "boolean",
    false,
    "Whether to create a share group's dead-letter topic if it does not exist.",
    { ...KAFKA, ...CLUSTER_WIDE }
  )
]
