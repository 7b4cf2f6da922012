/**
 * Decodes the JSON in an item of DescribeGroupStates. A newer node may add fields and tags, so a client checks only the
 * fields by which it sorts and names an item, and keeps the others.
 */
import { isObject } from "effect/Predicate"
import type { Cause } from "../conditions/GroupConditions.ts"
import type { GroupPartitionState } from "../model/GroupPartitionState.ts"
import type { StatePosition } from "./TopicLags.ts"

const hasTag = (value: unknown): boolean => isObject(value) && typeof value._tag === "string"

const isPosition = (item: unknown): item is StatePosition =>
  isObject(item) && typeof item.topic === "string" && typeof item.partition === "number" && hasTag(item.state)

const isCause = (item: unknown): item is Cause =>
  isObject(item) && typeof item.forMs === "number" && hasTag(item.reason)

/** Returns undefined for another kind of item. Without a commit, a coordinator of 0.2.0 repeats `lagMax` as `lag`. */
export function positionIn(json: string): StatePosition | undefined {
  const item: unknown = JSON.parse(json)
  if (!isPosition(item)) return undefined
  return item.lagMax === undefined ? item : { ...item, lag: undefined }
}

/** Returns undefined for another kind of item. */
export function causeIn(json: string): Cause | undefined {
  const item: unknown = JSON.parse(json)
  return isCause(item) ? item : undefined
}

/** Whether an item names the producer of an open transaction. An item of an unknown kind may do so. */
export function mayNameProducer(json: string): boolean {
  const item: unknown = JSON.parse(json)
  const hasProducer = (state: GroupPartitionState): boolean => "producerId" in state
  if (isPosition(item)) return hasProducer(item.state)
  if (isCause(item)) return "state" in item.reason && hasProducer(item.reason.state)
  return true
}
