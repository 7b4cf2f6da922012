/** The schema registry's names for types and compatibility levels. */

export const SCHEMA_TYPE_NAMES = ["AVRO", "JSON", "PROTOBUF"] as const

export const COMPATIBILITY_LEVELS = [
  "BACKWARD",
  "BACKWARD_TRANSITIVE",
  "FORWARD",
  "FORWARD_TRANSITIVE",
  "FULL",
  "FULL_TRANSITIVE",
  "NONE"
] as const
