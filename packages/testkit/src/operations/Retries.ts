/** What the kit's waits do about jobs in wait topics, which their group does not read. */
import { END, readOffsets } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import {
  countWaiting,
  findDeadLetterTopic,
  type Waiting,
  waitingIn,
  withoutRetryTopics
} from "@chronik-effect/client/jobs/GroupTopics.ts"
import { splitWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { scan } from "@chronik-effect/client/jobs/Pages.ts"
import { WaitTimes } from "@chronik-effect/client/jobs/WaitTimes.ts"
import { Clock, Effect } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { appendSkip, awaitsMover, workerGroups } from "./ClockJobs.ts"
import { type GroupView, lagsAt, retryTopicsOf, totalLag, viewGroup } from "./Groups.ts"
import { lookUpTopic } from "./Topics.ts"

/** Returns the time at which each job's wait ends. */
const endsOf = Effect.fnUntraced(function* (client: KafkaClient, { clock, jobs }: Waiting) {
  const times = new WaitTimes()
  const ends: Array<number> = []
  yield* scan(client, clock, (record) => times.add(record))
  yield* scan(client, jobs, (record) => ends.push(times.endOf(splitWait(record).wait)))
  return ends
})

/** Counts the due jobs that a view's lag lacks: those that await their move, and those that were moved since the view was taken. */
export const dueDelayedJobs = Effect.fnUntraced(function* (client: KafkaClient, { group, positions }: GroupView) {
  let count = 0
  for (const topic of withoutRetryTopics(
    group.groupId,
    group.type === "share" ? positions.map((one) => one.topic) : []
  )) {
    const waiting = yield* waitingIn(client, waitTopicOf(topic))
    if (waiting.clock.length === 0) continue
    const nowMs = yield* Clock.currentTimeMillis
    count += (yield* endsOf(client, waiting)).filter((endMs) => endMs <= nowMs).length
    const viewed = positions.flatMap((one) => (one.topic === topic ? { ...one, offset: one.end } : []))
    for (const { lag } of yield* lagsAt(client, viewed)) count += lag
  }
  return count
})

/** Counts the retries that a view's lag lacks: those that wait, and those that were moved since the view was taken. */
export const pendingRetries = Effect.fnUntraced(function* (client: KafkaClient, view: GroupView) {
  const topics = retryTopicsOf(view)
  let count = yield* countWaiting(client, topics)
  for (const topic of topics) {
    if ((yield* lookUpTopic(client, topic)) === undefined) continue
    const viewedEnd = view.positions.find((one) => one.topic === topic)?.end ?? 0
    count += (yield* lagsAt(client, [{ topic, partition: 0, offset: viewedEnd }]))[0]!.lag
  }
  return count
})

/** Ends the backoff of an idle group's retries, unless the test has taken control of time by advancing the clock. */
export const skipBackoff = Effect.fnUntraced(function* (
  client: KafkaClient,
  harness: Harness,
  view: GroupView
): Effect.fn.Return<void, ClientError> {
  if (harness.clock.elapsedMs > 0 || totalLag(view) > 0) return
  for (const topic of retryTopicsOf(view)) {
    const name = waitTopicOf(topic)
    const waiting = yield* waitingIn(client, name)
    if (waiting.count === 0 || view.group.members.length === 0 || !(yield* awaitsMover(client, harness, name))) continue
    const ends = yield* endsOf(client, waiting)
    const nowMs = yield* Clock.currentTimeMillis
    // A retry that is due, or that has run since the view was taken, may end the caller's wait.
    if (ends.length === 0 || ends.some((endMs) => endMs <= nowMs)) continue
    const [log] = yield* readOffsets(client, [{ topic, partition: 0 }], { end: END })
    if (log!.end !== view.positions.find((one) => one.topic === topic)?.end) continue
    yield* appendSkip(client, name, ends.reduce((a, b) => Math.max(a, b)) - nowMs + 1)
    harness.skippedBackoffs++
  }
})

/** Returns the groups whose running workers write their dead letters to a topic. */
export const deadLetterSources = Effect.fnUntraced(function* (client: KafkaClient, harness: Harness, topic: string) {
  const views: Array<GroupView> = []
  for (const group of workerGroups(harness)) {
    if ((yield* findDeadLetterTopic(client, group, undefined)) !== topic) continue
    const view = yield* viewGroup(client, harness, group)
    if (view !== undefined) views.push(view)
  }
  return views
})
