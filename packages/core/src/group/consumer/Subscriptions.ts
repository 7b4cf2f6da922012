/**
 * Resolves a group's subscriptions against the existing topics. It evaluates regular expressions, and bumps the group
 * epoch if subscriptions or subscribed topics have changed.
 *
 * Topics are checked when a member sends a heartbeat, not when they change. A topic change then costs only one counter
 * increment, however many groups there are, and members would not learn of the change before their next heartbeat
 * anyway. The group's record stores a hash of the topics at the last check, so no change is missed across a restart.
 *
 * A regular expression is evaluated with the permissions of the member whose heartbeat triggered the check, and matches
 * only topics that this member can describe. As in Kafka, the result belongs to the group: other members with the same
 * expression share it, regardless of their own permissions.
 */
import type { Requester } from "../../security/Authorizer.ts"
import { compare } from "../assignor/Assignor.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import {
  REGEX_PERMISSIONS_INTERVAL_MS,
  REGEX_REFRESH_INTERVAL_MS,
  type TopicsView
} from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { type ConsumerContext, triggered, write } from "./ConsumerContext.ts"

/** The first group epoch. It is not 0, because member epoch 0 means "join". */
const FIRST_EPOCH = 1

/**
 * Writes the records for a subscription change (`changed`) or for topic changes since the last check. Regular
 * expressions are resolved only if a `requester` is given. Classic members pass none, so the group's expressions wait
 * for the next heartbeat of a consumer protocol member.
 */
export const refreshSubscriptions = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  changed: boolean,
  requester?: Requester
): void => {
  const topicsChanged = group.topicsSeen !== context.topicChanges
  if (topicsChanged) group.regexesDueAt = Math.min(group.regexesDueAt, builder.now.timerMs)
  const isDue = requester !== undefined && builder.now.timerMs >= group.regexesDueAt
  if (!changed && !topicsChanged && !isDue && group.epoch > 0) return
  const topics = context.environment.topics()
  deleteUnusedRegexes(context, builder, group)
  const regexesChanged = requester !== undefined && resolveRegexes(context, builder, group, topics, requester, isDue)
  const metadataHash = hashOf(group.subscribedTopics(), topics)
  // After a load or a rollback, check that the target still fits the members, and bump the epoch if not. Records that
  // span several batches can be partially committed, leaving a membership change without its epoch bump.
  const isPartiallyCommitted =
    group.topicsSeen < 0 && group.epoch > 0 && group.epoch === group.targetEpoch && !targetFits(group, topics)
  const hasNewTopics = regexesChanged || metadataHash !== group.metadataHash
  if (!changed && hasNewTopics && group.epoch > 0) triggered(context, group, { kind: "topics-changed" })
  if (changed || hasNewTopics || isPartiallyCommitted) bumpEpoch(context, builder, group, metadataHash)
  else if (group.epoch === 0) writeEpoch(context, builder, group, FIRST_EPOCH, metadataHash)
  group.topicsSeen = context.topicChanges
}

/** Whether the target assigns every subscribed partition, and only to members that subscribe to its topic. */
const targetFits = (group: ConsumerGroup, topics: TopicsView): boolean => {
  let unassigned = 0
  for (const name of group.subscribedTopics()) unassigned += topics.topic(name)?.partitions ?? 0
  for (const [memberId, member] of group.members) {
    const subscribed = new Set(Array.from(group.topicsOf(member), (name) => topics.topic(name)?.topicId))
    for (const [topicId, partitions] of group.targetOf(memberId)) {
      if (!subscribed.has(topicId)) return false
      unassigned -= partitions.length
    }
  }
  return unassigned === 0
}

/** Bumps the group epoch after members have left, regardless of their subscriptions. */
export const bumpForDeparture = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup
): void => {
  deleteUnusedRegexes(context, builder, group)
  bumpEpoch(context, builder, group, hashOf(group.subscribedTopics(), context.environment.topics()))
}

const bumpEpoch = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  metadataHash: number
): void => writeEpoch(context, builder, group, Math.max(group.epoch, FIRST_EPOCH) + 1, metadataHash)

const writeEpoch = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  epoch: number,
  metadataHash: number
): void => {
  write(context, builder, { _tag: "ConsumerGroupMetadata", groupId: group.groupId, value: { epoch, metadataHash } })
}

const deleteUnusedRegexes = (context: ConsumerContext, builder: GroupDecisionBuilder, group: ConsumerGroup): void => {
  for (const regularExpression of [...group.regexes.keys()]) {
    if (group.subscribedRegexes.has(regularExpression)) continue
    write(context, builder, {
      _tag: "ConsumerGroupRegularExpression",
      groupId: group.groupId,
      regularExpression,
      value: null
    })
  }
}

/**
 * Resolves new regular expressions, and existing ones if a refresh is due. Refreshes are rate-limited because they scan
 * every topic. Returns true if any expression matches different topics than before.
 */
const resolveRegexes = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  topics: TopicsView,
  requester: Requester,
  isDue: boolean
): boolean => {
  let regexesChanged = false
  if (isDue) {
    group.regexesDueAt =
      group.subscribedRegexes.size === 0
        ? Number.POSITIVE_INFINITY
        : builder.now.timerMs + REGEX_PERMISSIONS_INTERVAL_MS
  }
  for (const regex of group.subscribedRegexes.keys()) {
    const before = group.regexes.get(regex)
    if (before !== undefined) {
      if (!isDue) continue
      const age = builder.now.stampMs - before.timestamp
      if (age >= 0 && age < REGEX_REFRESH_INTERVAL_MS) {
        group.regexesDueAt = Math.min(group.regexesDueAt, builder.now.timerMs + REGEX_REFRESH_INTERVAL_MS - age)
        continue
      }
    }
    const matching = matchingTopics(context, topics, regex, requester)
    if (before !== undefined && sameNames(before.topics, matching)) continue
    if (!context.memory.admitsMatches(group, regex, matching)) {
      group.regexesDueAt = Math.min(group.regexesDueAt, builder.now.timerMs + REGEX_REFRESH_INTERVAL_MS)
      continue
    }
    regexesChanged = true
    write(context, builder, {
      _tag: "ConsumerGroupRegularExpression",
      groupId: group.groupId,
      regularExpression: regex,
      value: { topics: matching, version: topics.version, timestamp: builder.now.stampMs }
    })
  }
  return regexesChanged
}

/** Returns the matching topics that the client can describe. As in Kafka, this includes internal topics. */
const matchingTopics = (
  { environment }: ConsumerContext,
  topics: TopicsView,
  regex: string,
  requester: Requester
): ReadonlyArray<string> => {
  const compiled = environment.compileRegex(regex)
  // Match nothing if the expression does not compile. It was valid when it was accepted, but another broker may have
  // accepted syntax that this broker does not support.
  if ("reason" in compiled) return []
  const matching: Array<string> = []
  for (const name of topics.names()) {
    if (compiled.matches(name) && environment.mayDescribe(requester, name)) matching.push(name)
  }
  return matching.sort(compare)
}

const sameNames = (a: ReadonlyArray<string>, b: ReadonlyArray<string>): boolean =>
  a.length === b.length && a.every((name, i) => name === b[i])

/**
 * Hashes the subscribed topics to 52 bits (a safe integer). It is a sum, so topic order does not matter, and it is 0 if
 * none of the topics exists.
 */
export const hashOf = (subscribed: Iterable<string>, topics: TopicsView): number =>
  hashOfTexts(
    [...subscribed].flatMap((name) => {
      const topic = topics.topic(name)
      return topic === undefined ? [] : `${topic.topicId}/${topic.partitions}/${name}`
    })
  )

/** Returns a 52-bit hash that does not depend on the order of the texts. */
export const hashOfTexts = (texts: ReadonlyArray<string>): number => {
  let high = 0
  let low = 0
  for (const text of texts) {
    high = (high + hash32(text, 0x9747_b28c)) >>> 0
    low = (low + hash32(text, 0x811c_9dc5)) >>> 0
  }
  return (high & 0xf_ffff) * 0x1_0000_0000 + low
}

/** FNV-1a over UTF-16 code units, with a finalizer so that every input bit affects every output bit. */
const hash32 = (text: string, seed: number): number => {
  let hash = seed
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x0100_0193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
