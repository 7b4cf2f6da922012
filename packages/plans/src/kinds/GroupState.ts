/** What the plans for a group have in common: its members, its waiting jobs and the facts about its offsets. */
import { lookUpGroup, type TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { countWaiting, jobGroupOf } from "@chronik-effect/queue/topics/GroupTopics.ts"
import { retryTopicOf, WAIT_PREFIX } from "@chronik-effect/queue/topics/JobTopics.ts"
import * as Effect from "effect/Effect"
import { type Basis, counted, fingerprint, type Look } from "../engine/Plan.ts"

export interface GroupState {
  /** "none" if the group does not exist, and undefined if that is unknown. */
  readonly type: string | undefined
  readonly members: number
  readonly subscribed: ReadonlyArray<string>
  /** Such as "3 delayed or retrying jobs", if there are any. */
  readonly waiting: string | undefined
}

export const lookAtGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  id: string,
  look: Look
): Effect.fn.Return<GroupState> {
  const group = yield* look(
    `group ${id}`,
    Effect.map(lookUpGroup(client, id), (found) => found ?? ("none" as const))
  )
  if (typeof group !== "object") return { type: group, members: 0, subscribed: [], waiting: undefined }
  const jobs = Effect.flatMap(jobGroupOf(client, group), ({ topics }) =>
    countWaiting(
      client,
      topics.flatMap((topic) => [topic, retryTopicOf(id, topic)])
    )
  )
  const count = group.type === "share" ? yield* look("for waiting jobs", jobs) : 0
  const waiting = count ? counted(count, "delayed or retrying job") : undefined
  return { type: group.type, members: group.members.length, subscribed: group.subscribed, waiting }
})

export const membersWarning = (group: string, { members }: GroupState): string | false =>
  members > 0 &&
  `Group ${group} has ${counted(members, "active member")}. Stop its consumers first, or the change will fail.`

export const moversWarning = (group: string): string | false =>
  group.startsWith(WAIT_PREFIX) &&
  `Group ${group} moves the waiting jobs of a queue. With other offsets, it will repeat or drop jobs.`

export const offsetsFact = (
  group: string,
  offsets: ReadonlyArray<TopicPartition & { readonly from: number | null }> | undefined
): Basis => ({
  [`the offsets of group ${group}`]:
    offsets && fingerprint(offsets.map(({ topic, partition, from }) => [topic, partition, from]))
})
