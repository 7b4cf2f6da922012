/** Finds the topics that hold a share group's jobs, and the offsets of the jobs that wait. */

import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { askingFirst } from "../admin/AskingFirst.ts"
import { describeConfigs } from "../admin/ConfigAdmin.ts"
import {
  type DescribedGroup,
  groupOffsets,
  groupOffsetsAt,
  listReadableGroups,
  lookUpGroup
} from "../admin/GroupAdmin.ts"
import { ifPermitted } from "../admin/Permitted.ts"
import { shareOffsets } from "../admin/ShareGroupAdmin.ts"
import { ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { visitPages } from "../consume/RangePages.ts"
import { CLOCK_PARTITION, deadLetterTopicOf, retryTopicOf, waitTopicOf } from "./JobTopics.ts"
import { type Range, rangesOf } from "./Pages.ts"
import { topicExists } from "./TopicSetup.ts"

const COUNTED_BYTES_MAX = 16 * 1024 * 1024
const LOOKS_MAX = 5
const LOOK_PAUSE_MS = 30
const READ_UNCOMMITTED = 0

export interface JobGroup {
  readonly name: string
  /** The topics that the group reads, without their retry topics. */
  readonly topics: ReadonlyArray<string>
}

export const notFound = (code: ErrorCode, message: string): ClientError =>
  new ClientError({ kind: "broker", code, message, retriable: false })

export const jobGroupOf = (client: KafkaClient, group: DescribedGroup): Effect.Effect<JobGroup, ClientError> =>
  Effect.map(shareOffsets(client, group.groupId), (offsets) => {
    const all = [...group.subscribed, ...offsets.map(({ topic }) => topic)]
    return { name: group.groupId, topics: withoutRetryTopics(group.groupId, all) }
  })

export function withoutRetryTopics(group: string, topics: ReadonlyArray<string>): ReadonlyArray<string> {
  const all = new Set(topics)
  for (const topic of [...all]) all.delete(retryTopicOf(group, topic))
  return [...all].sort()
}

/** Fails unless `name` is a share group. */
export const findJobGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string
): Effect.fn.Return<JobGroup, ClientError> {
  const group = yield* lookUpGroup(client, name)
  if (group?.type === "share") return yield* jobGroupOf(client, group)
  if (group !== undefined)
    return yield* clientError("unsupported", `Group ${name} is a ${group.type} group. Only a share group has jobs.`)
  const known = (yield* listReadableGroups(client)).groups.map(({ groupId }) => groupId)
  const advice = didYouMean(name, known) || " Use the group of the workers, which is their topic's name by default."
  return yield* notFound(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${name} does not exist.${advice}`)
})

/** Returns the topic in the group's configs, if the client may read those, or else the default. It need not exist. */
export const deadLetterNameOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string
): Effect.fn.Return<string, ClientError> {
  const configs = yield* ifPermitted(
    client,
    onGroup("DESCRIBE_CONFIGS", group),
    describeConfigs(client, { kind: "group", name: group }),
    []
  )
  return (
    configs.find(({ name }) => name === "errors.deadletterqueue.topic.name")?.value?.trim() || deadLetterTopicOf(group)
  )
})

/** Returns the topic that was given, or else the group's dead-letter topic if that exists. */
export const findDeadLetterTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string,
  given: string | undefined
): Effect.fn.Return<string | undefined, ClientError> {
  if (given !== undefined) {
    if (yield* topicExists(client, given)) return given
    return yield* notFound(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `The dead-letter topic ${given} does not exist.`)
  }
  const topic = yield* deadLetterNameOf(client, group)
  return (yield* topicExists(client, topic)) ? topic : undefined
})

export interface Waiting {
  readonly clock: ReadonlyArray<Range>
  readonly jobs: ReadonlyArray<Range>
  /** A job that is being moved can count twice. */
  readonly count: number
  /** The offsets behind open transactions. They are in `count`, but not in `jobs`. */
  readonly undecided: number
}

/**
 * Markers and aborted copies have offsets too, so the jobs are counted by reading them. Beyond a limit, and without the
 * permission to read, each offset counts as a job.
 */
const countJobs = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  ranges: ReadonlyArray<Required<Range>>
): Effect.fn.Return<number, ClientError> {
  let count = ranges.reduce((sum, { from, end }) => sum + Math.max(0, end - from), 0)
  const counting = visitPages(
    client,
    ranges,
    ({ records, end }, { from }) => {
      count -= end - from - records.length
      return "more"
    },
    COUNTED_BYTES_MAX
  )
  if (count > 0) yield* ifPermitted(client, onTopic("READ", topic), counting, false)
  return count
})

/** Reads the bounds of the waiting jobs, and whether a round was under way, whose jobs would count twice. */
const lookAtWaiting = Effect.fnUntraced(function* (client: KafkaClient, topic: string) {
  const moved = (yield* groupOffsets(client, topic)).filter((one) => one.topic === topic)
  const ranges = yield* rangesOf(client, topic)
  const clock = ranges.splice(CLOCK_PARTITION, 1)
  const jobs = ranges.map((range) => ({
    ...range,
    from: Math.max(range.from, moved.find(({ partition }) => partition === range.partition)?.offset ?? 0)
  }))
  // A transaction's offsets can become visible before its copies.
  const whole = yield* rangesOf(client, topic, READ_UNCOMMITTED)
  const undecided = jobs.reduce((sum, { partition, end }) => sum + Math.max(0, (whole[partition]?.end ?? 0) - end), 0)
  const topics = [{ name: topic, partitionIndexes: jobs.map(({ partition }) => partition) }]
  const later = yield* client.at(toGroup(topic), (connection) => groupOffsetsAt(connection, topic, true, topics))
  const isMoving = later.some(
    ({ partition, offset, metadata }) =>
      metadata !== "" || offset !== moved.find((one) => one.partition === partition)?.offset
  )
  return { clock, jobs, undecided, isMoving: isMoving || undecided > 0 }
})

/** Returns the offsets of a wait topic, which need not exist, that are not moved yet. */
export const waitingIn = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<Waiting, ClientError> {
  if (!(yield* topicExists(client, topic))) return { clock: [], jobs: [], count: 0, undecided: 0 }
  let look = yield* lookAtWaiting(client, topic)
  for (let looks = 1; look.isMoving && looks < LOOKS_MAX; looks++)
    look = yield* Effect.delay(lookAtWaiting(client, topic), LOOK_PAUSE_MS)
  const { clock, jobs, undecided } = look
  return { clock, jobs, count: undecided + (yield* countJobs(client, topic, jobs)), undecided }
})

/** Counts the jobs that wait for these job topics or retry topics. A count is optional, so it logs no denial. */
export const countWaiting = (
  client: KafkaClient,
  destinations: ReadonlyArray<string>
): Effect.Effect<number, ClientError> =>
  Effect.map(
    Effect.forEach(destinations, (destination) => askingFirst(waitingIn(client, waitTopicOf(destination))), {
      concurrency: 8
    }),
    (all) => all.reduce((sum, { count }) => sum + count, 0)
  )
