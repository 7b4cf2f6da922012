/** Admin calls for the configs of topics, brokers and groups. Configs have Kafka's names. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import * as SchemaGetter from "effect/SchemaGetter"
import { ResourceError } from "./AdminErrors.ts"
import { lenientLiterals, openLiterals } from "./Literals.ts"

const resource = {
  kind: Schema.Literals(["topic", "broker", "group"]),
  /** The topic or group name, the broker id, or "" for the cluster-wide broker defaults. */
  name: Schema.String
}

/** The types of configs, by Kafka's `ConfigType` id. */
export const CONFIG_TYPES = [
  "unknown",
  "boolean",
  "string",
  "int",
  "short",
  "long",
  "double",
  "list",
  "class",
  "password"
] as const

const Scalar = Schema.Union([Schema.String, Schema.Finite, Schema.Boolean])

/**
 * Config values by name. Numbers and booleans mean the same as their text. A batch size above the broker's limit is
 * lowered to it, with a warning in the node's log.
 */
export const ConfigsAsked = Schema.Record(
  Schema.String,
  // A client sends text, which nodes of every release accept.
  Scalar.pipe(Schema.decode({ decode: SchemaGetter.passthrough(), encode: SchemaGetter.transform(String) }))
)

export const ConfigValue = Schema.Struct({
  name: Schema.String,
  /** Null if the config is sensitive or has no value. */
  value: Schema.NullOr(Schema.String),
  source: lenientLiterals(["topic", "broker", "all brokers", "node settings", "group", "default"]),
  type: openLiterals(CONFIG_TYPES),
  readOnly: Schema.Boolean,
  doc: Schema.NullOr(Schema.String)
})

/** Returns the configs of a topic, broker or group, with the source of each value. */
export const Configs = Rpc.make("Configs", {
  payload: resource,
  success: Schema.Array(ConfigValue),
  error: ResourceError
})

/** Changes the configs of a topic, broker or group atomically. `reset` lists configs to return to their defaults. */
export const AlterConfigs = Rpc.make("AlterConfigs", {
  payload: {
    ...resource,
    set: Schema.optional(ConfigsAsked),
    /** The configs to return to their defaults. */
    reset: Schema.optional(Schema.Array(Schema.String))
  },
  error: ResourceError
})
