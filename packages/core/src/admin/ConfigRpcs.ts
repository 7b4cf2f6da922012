/** Admin calls for the configs of topics, brokers and groups. Configs have Kafka's names. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

const resource = {
  kind: Schema.Literals(["topic", "broker", "group"]),
  /** The topic or group name, the broker id, or "" for the cluster-wide broker defaults. */
  name: Schema.String
}

export const ConfigValue = Schema.Struct({
  name: Schema.String,
  /** Null if the config is sensitive or has no value. */
  value: Schema.NullOr(Schema.String),
  source: Schema.Literals(["topic", "broker", "all brokers", "node settings", "group", "default"]),
  type: Schema.String,
  readOnly: Schema.Boolean,
  doc: Schema.NullOr(Schema.String)
})

export const Configs = Rpc.make("Configs", {
  payload: resource,
  success: Schema.Array(ConfigValue),
  error: AdminError
})

/** Changes configs atomically. */
export const AlterConfigs = Rpc.make("AlterConfigs", {
  payload: {
    ...resource,
    set: Schema.optional(Schema.Record(Schema.String, Schema.String)),
    /** The configs to return to their defaults. */
    reset: Schema.optional(Schema.Array(Schema.String))
  },
  error: AdminError
})
