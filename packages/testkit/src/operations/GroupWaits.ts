/** Waits until a group is ready for records, or has processed them. */

import { type DescribedGroup, lookUpGroup, membersOf } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { Deliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { RETRY_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { Effect } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { withClient } from "../harness/KitClient.ts"
import type { Claims } from "../rules/Claims.ts"
import { commitBeyondEnd, lostRecords, misspelledTopic, skippedRecords } from "./GroupMistakes.ts"
import { noSuchGroup, sharePositions, totalDeliveries, totalLag, viewGroup } from "./Groups.ts"
import { afterProducing } from "./Producing.ts"
import { partitionsOf } from "./Ranges.ts"
import { dueDelayedJobs, pendingRetries, skipBackoff } from "./Retries.ts"
import { atMost, counted } from "./Text.ts"
import { lookUpTopic } from "./Topics.ts"
import { type Outcome, waitFor } from "./Wait.ts"

const NO_PARTITIONS = "The group has no partitions. Does its topic exist?"

/** Returns a sentence that says why the wait goes on, or undefined if it is over. */
type Obstacle = (client: KafkaClient) => Effect.Effect<string | undefined, ClientError>

const waitWhile = (harness: Harness, group: string, what: string, timeoutMs: number | undefined, obstacle: Obstacle) =>
  waitFor<void>(harness, {
    what: `group "${group}" to ${what}`,
    group,
    timeoutMs,
    check: () =>
      Effect.map(
        withClient(harness, obstacle),
        (saw): Outcome<void> => (saw === undefined ? { value: undefined } : { saw })
      )
  })

/** Waits for a stable group whose members have fetched all their partitions. Default for `members`: at least one. */
export const waitUntilReady = (harness: Harness, id: string, members?: number, timeoutMs?: number): Promise<void> =>
  waitWhile(
    harness,
    id,
    members === undefined ? "be ready" : `be ready with ${counted(members, "member")}`,
    timeoutMs,
    Effect.fnUntraced(function* (client) {
      const group = yield* lookUpGroup(client, id)
      if (group === undefined) return yield* noSuchGroup(client, id)
      const count = group.members.length
      if (group.state !== "Stable" || count !== (members ?? count)) {
        return `The group is ${group.state}, with ${counted(count, "member")}.`
      }
      if (group.members.every(({ assignment }) => assignment.length === 0)) return NO_PARTITIONS
      const assigned = new Set(group.members.flatMap(({ assignment }) => assignment.map(({ topic }) => topic)))
      for (const topic of group.subscribed) {
        if (assigned.has(topic) || (yield* lookUpTopic(client, topic)) === undefined) continue
        return `The group is Stable, but no member is assigned topic "${topic}". Create it before the consumer starts.`
      }
      if (group.type === "share") return yield* missingStarts(client, harness, group)
      return (
        (yield* missingOwner(client, harness.claims, group)) ?? (yield* missingFetches(client, harness.claims, group))
      )
    })
  )

/** Waits until a group is in a rebalance. A rebalance that no member holds up may be over before a check sees it. */
export const waitUntilRebalancing = (harness: Harness, id: string, timeoutMs?: number): Promise<void> =>
  waitWhile(
    harness,
    id,
    "rebalance",
    timeoutMs,
    Effect.fnUntraced(function* (client) {
      const group = yield* lookUpGroup(client, id)
      if (group === undefined) return yield* noSuchGroup(client, id)
      if (group.type === "share")
        throw new Error(`Share group "${id}" never rebalances. Use waitUntilReady({ members }).`)
      return group.state === "Stable" || group.state === "Empty" ? `The group is ${group.state}.` : undefined
    })
  )

/** The first fetch of any member fixes where the whole share group starts in a partition. */
const missingStarts = Effect.fnUntraced(function* (client: KafkaClient, harness: Harness, group: DescribedGroup) {
  const names = (yield* sharePositions(client, harness, group))
    .filter(
      ({ topic, committed }) =>
        committed === null && group.subscribed.includes(topic) && !topic.startsWith(RETRY_PREFIX)
    )
    .map(({ topic, partition }) => `${topic}-${partition}`)
  if (names.length === 0) return undefined
  return `The group is Stable, but has not fetched ${atMost(5, names).join(", ")}. Is the consumer running?`
})

/** Between the two rounds of a cooperative rebalance, the group is Stable, but a partition that moves has no owner. */
const missingOwner = Effect.fnUntraced(function* (client: KafkaClient, claims: Claims, group: DescribedGroup) {
  const membersAt = membersOf(group)
  for (const topic of group.subscribed) {
    const metadata = yield* lookUpTopic(client, topic)
    if (metadata === undefined) continue
    for (const partition of partitionsOf(metadata)) {
      // A custom assignor may leave a partition out for good.
      if (claims.lowestFetch(group.groupId, metadata.topicId, partition) === undefined) continue
      if (membersAt({ topic, partition }).length === 0)
        return `The group is Stable, but ${topic}-${partition} has no new owner yet.`
    }
  }
  return undefined
})

const missingFetches = Effect.fnUntraced(function* (client: KafkaClient, claims: Claims, group: DescribedGroup) {
  const { groupId, members } = group
  // These members joined before this broker started, on the same data directory.
  if (!claims.groups().has(groupId)) {
    for (const { memberId, clientId, assignment } of members) claims.assigned(groupId, memberId, clientId, assignment)
  }
  const statuses = () =>
    members.flatMap((member) =>
      member.assignment.map((one) => ({
        name: `${one.topic}-${one.partition}`,
        ...claims.status(groupId, member, one)
      }))
    )
  // A member that was evicted or has expired never said that it left.
  for (const rival of new Set(statuses().flatMap(({ rivals }) => rivals))) {
    const other = yield* lookUpGroup(client, rival.group)
    if (!other?.members.some(({ memberId }) => memberId === rival.id)) claims.left(rival.group, rival.id)
  }
  const missing = statuses().filter(({ hasFetched }) => !hasFetched)
  if (missing.length === 0) return undefined
  const names = atMost(
    5,
    missing.map(({ name }) => name)
  ).join(", ")
  const [rival] = missing.flatMap(({ rivals }) => rivals)
  return rival === undefined
    ? `The group is Stable, but has not fetched ${names} since the assignment. Is the consumer running, and not paused?`
    : `Group "${rival.group}" reads ${names} with the same client id, and only one of the two has fetched since the ` +
        "assignment. Give each consumer its own client id."
})

function rejectedCommit({ requests }: Harness, group: string): string | undefined {
  const errors = requests.find({ api: "OffsetCommit", group, outcome: "answered" }).at(-1)?.errors ?? []
  if (errors.length === 0) return undefined
  return ` Its last commit was rejected with ${errors.join(", ")}. Some clients commit again only after another record.`
}

/**
 * Waits until a group has partitions, and has read and committed their records. `topic` selects one of its topics.
 * Returns a warning if the group has skipped records, but probably on purpose.
 */
export async function waitUntilCaughtUp(
  harness: Harness,
  id: string,
  topic?: string,
  timeoutMs?: number
): Promise<string | undefined> {
  const produced = afterProducing(harness)
  let warning: string | undefined
  await waitWhile(
    harness,
    id,
    topic === undefined ? "catch up" : `catch up with topic "${topic}"`,
    timeoutMs,
    Effect.fnUntraced(function* (client) {
      yield* Effect.promise(() => produced)
      const whole = yield* viewGroup(client, harness, id)
      if (whole === undefined) return yield* noSuchGroup(client, id)
      const { group } = whole
      const positions = whole.positions.filter(
        (one) => topic === undefined || one.topic === topic || one.topic === retryTopicOf(id, topic)
      )
      if (positions.length === 0 && whole.positions.length > 0) {
        return `The group reads only ${atMost(5, [...new Set(whole.positions.map((one) => `"${one.topic}"`))]).join(", ")}.`
      }
      const view = { group, positions }
      // The wait goes on, because a consumer of a recreated topic replaces its old offset.
      const beyond = commitBeyondEnd(view)
      if (beyond !== undefined) return beyond
      const lost = yield* lostRecords(client, harness, view)
      if (lost?.isSuspicious) return lost.message
      const lag = totalLag(view)
      const hint =
        group.type !== "share" && positions.every(({ committed }) => committed === null)
          ? " The group has not committed any offset. If it commits on a timer, shorten that with clientSettings."
          : ""
      if (lag > 0)
        return `Its lag is ${counted(lag, "record")}.${lost === undefined ? (rejectedCommit(harness, id) ?? hint) : ` ${lost.message}`}`
      const due = yield* dueDelayedJobs(client, view)
      if (due > 0) return `It has yet to get ${counted(due, "due delayed job")}. Keep a worker running.`
      const retries = yield* pendingRetries(client, view)
      if (retries > 0) {
        yield* skipBackoff(client, harness, view)
        return `It has ${counted(retries, "job")} waiting for a retry. Keep a worker running, and advance the clock with clock.advance().`
      }
      const pending = group.type === "share" ? totalDeliveries(view).deadLettersPending : 0
      if (pending > 0) {
        return (
          `It has ${counted(pending, "pending dead letter")}. Does its dead-letter topic exist, with ` +
          "errors.deadletterqueue.group.enable=true?"
        )
      }
      // During a rebalance, the group may be about to get a topic for which it has no offsets yet.
      if (group.state !== "Stable" && group.state !== "Empty") return `The group is ${group.state}.`
      if (positions.length === 0) return NO_PARTITIONS
      const skip = yield* skippedRecords(client, harness, view)
      // The wait goes on, because the consumer may be about to seek to the records that it has skipped.
      if (skip?.isSuspicious) return skip.message
      warning = (lost ?? skip)?.message
      return yield* misspelledTopic(client, harness, view)
    })
  )
  return warning
}

/** Waits until a share group has exactly these counts. */
export function waitForDeliveries(
  harness: Harness,
  id: string,
  wanted: Partial<Deliveries>,
  timeoutMs?: number
): Promise<void> {
  const names = (Object.keys(wanted) as Array<keyof Deliveries>).filter((name) => wanted[name] !== undefined)
  if (names.length === 0) throw new TypeError("waitForDeliveries() needs at least one count, such as { inFlight: 1 }.")
  const textOf = (counts: Partial<Deliveries>): string => names.map((name) => `${name} ${counts[name]}`).join(", ")
  return waitWhile(
    harness,
    id,
    `have ${textOf(wanted)}`,
    timeoutMs,
    Effect.fnUntraced(function* (client) {
      const view = yield* viewGroup(client, harness, id)
      if (view === undefined) return yield* noSuchGroup(client, id)
      const counts = { deleted: 0, ...totalDeliveries(view) }
      if (names.every((name) => counts[name] === wanted[name])) return undefined
      yield* skipBackoff(client, harness, view)
      return `It has ${textOf(counts)}.`
    })
  )
}
