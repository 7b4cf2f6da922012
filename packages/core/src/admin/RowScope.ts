/**
 * Limits a change to the topic and the partition of a row, as in `reassign({ ...row, replicas })`. The calls take lists,
 * and would otherwise change everything. Clients do this too, because the schema drops the row's fields.
 */
import * as Predicate from "effect/Predicate"
import { capitalize } from "effect/String"

const withPartitions = (row: unknown): unknown =>
  Predicate.isObject(row) && row.partitions === undefined && typeof row.partition === "number"
    ? { ...row, partitions: [row.partition] }
    : row

export const withRowScope = (call: string, input: unknown): unknown => {
  if (call === "Plan" && Predicate.isObject(input) && input.call !== "plan" && input.call !== "Plan")
    return withRowScope(capitalize(String(input.call)), input)
  if (call === "Reassign") return withPartitions(input)
  if (call !== "ResetGroup" || !Predicate.isObject(input)) return input
  const { topic, partition, topics = typeof topic === "string" ? [{ topic, partition }] : undefined } = input
  return Array.isArray(topics) ? { ...input, topics: topics.map(withPartitions) } : input
}
