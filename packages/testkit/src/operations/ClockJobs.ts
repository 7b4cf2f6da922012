/** Takes the job queue through skipped time. A skip is a record in the wait topic, so it reaches other processes too. */

import { groupOffsets, lookUpGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { listTransactions } from "@chronik-effect/client/admin/TransactionAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { waitingIn } from "@chronik-effect/client/jobs/GroupTopics.ts"
import { skipRecord } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { CLOCK_PARTITION, retryTopicOf, STAY_MS, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Effect } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { withClient } from "../harness/KitClient.ts"
import { queueMembers, storingRequests } from "../harness/QueueClients.ts"
import { totalLag, viewGroup } from "./Groups.ts"
import { type Outcome, waitFor } from "./Wait.ts"

const POLL_MS = 10
/** Counting polls instead of time gives a worker on a busy host longer. */
const IDLE_POLLS_MAX = 20
const SETTLE_MS_MAX = 2_000

export const workerGroups = (harness: Harness): ReadonlyArray<string> =>
  [...new Set(queueMembers(harness).values())].filter((group) => !group.startsWith(WAIT_PREFIX))

/**
 * Lets workers finish their jobs for as long as they make progress. A test advances as soon as it has seen a handler
 * fail, which would otherwise expire the job's lock, and miss the retry that is still being stored.
 */
export async function settleJobs(harness: Harness): Promise<void> {
  if (workerGroups(harness).length === 0) return
  const settle = Effect.fnUntraced(function* (client: KafkaClient) {
    for (let idle = 0, before = ""; idle < IDLE_POLLS_MAX; idle++) {
      const views = yield* Effect.forEach(workerGroups(harness), (group) => viewGroup(client, harness, group))
      if (views.every((view) => view === undefined || totalLag(view) === 0)) return
      const storing = storingRequests(harness)
      const state = JSON.stringify([views, storing.map(({ id }) => id)])
      if (state !== before || storing.some(({ outcome }) => outcome === "pending")) idle = 0
      before = state
      yield* Effect.sleep(POLL_MS)
    }
  })
  // A worker makes no progress without its coordinator and its leaders.
  const settled = Effect.catchIf(
    withClient(harness, settle),
    ({ retriable }) => retriable,
    () => Effect.void
  )
  await Effect.runPromise(Effect.timeoutOption(settled, SETTLE_MS_MAX))
}

/** Shortens the waits in a wait topic, and returns the offset of the skip. */
export const appendSkip = Effect.fnUntraced(function* (client: KafkaClient, topic: string, ms: number) {
  const producer = new BatchingProducer(client, client.scope)
  const { offset } = yield* producer.send(topic, skipRecord(ms), { partition: CLOCK_PARTITION, create: false })
  // A wait that begins in the skip's millisecond would be shortened too.
  yield* Effect.sleep(2)
  return offset
})

/** Returns whether a connected client moves the topic's jobs, or will. It evicts killed movers, which would delay that. */
export const awaitsMover = Effect.fnUntraced(function* (client: KafkaClient, harness: Harness, topic: string) {
  const { members = [] } = (yield* lookUpGroup(client, topic)) ?? {}
  const connected = queueMembers(harness)
  const gone = members.filter(({ memberId }) => !connected.has(memberId)).map(({ memberId }) => ({ memberId }))
  if (gone.length > 0)
    yield* client.at(toGroup(topic), (connection) =>
      connection.request(LeaveGroupApi, { groupId: topic, members: gone })
    )
  if (members.length > gone.length) return true
  for (const group of workerGroups(harness)) {
    const { subscribed = [] } = (yield* lookUpGroup(client, group)) ?? {}
    if (subscribed.flatMap((one) => [one, retryTopicOf(group, one)]).some((one) => waitTopicOf(one) === topic))
      return true
  }
  return false
})

/** A mover commits past a skip once it has moved all jobs that the skip made due. Their markers can follow later. */
const isMoved = Effect.fnUntraced(function* (client: KafkaClient, topic: string, skip: number) {
  const offsets = yield* groupOffsets(client, topic)
  if (!offsets.some(({ partition, offset }) => partition === CLOCK_PARTITION && offset > skip)) return false
  const all = yield* listTransactions(client)
  return !all.some((one) => one.transactionalId === topic && one.transactionState === "PrepareCommit")
})

/** Shortens all waits. Resolves once the running workers have moved the jobs that became due. */
export async function skipWaits(harness: Harness, ms: number, timeoutMs: number | undefined): Promise<void> {
  const topics = (await harness.run(MetadataStore.useSync((metadata) => [...metadata.image().topics()]))).filter(
    ({ name, partitions }) => name.startsWith(WAIT_PREFIX) && partitions.length === STAY_MS.length
  )
  if (topics.length === 0) return
  const skips = new Map<string, number | undefined>()
  const check = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<Outcome<void>, ClientError> {
    for (const { name } of topics) {
      if (skips.has(name)) continue
      skips.set(name, (yield* waitingIn(client, name)).count > 0 ? yield* appendSkip(client, name, ms) : undefined)
    }
    for (const [name, skip] of skips) {
      if (skip === undefined || (yield* isMoved(client, name, skip)) || !(yield* awaitsMover(client, harness, name)))
        continue
      return {
        saw: `No worker has moved those in "${name}". Is a worker paused, held by a fault, or missing a permission?`
      }
    }
    return { value: undefined }
  })
  await waitFor(harness, { what: "the jobs that are due", timeoutMs, check: () => withClient(harness, check) })
}
