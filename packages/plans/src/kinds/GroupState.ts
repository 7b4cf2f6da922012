/** What the plans for a group have in common: its members, its waiting jobs and the facts about its offsets. */
import { lookUpGroup, type TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { countWaiting, jobGroupOf } from "@chronik-effect/client/jobs/GroupTopics.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import * as Effect from "effect/Effect"
import { type Basis, fingerprint, type Look } from "../engine/Plan.ts"

export interface GroupState {
  /** "none" if the group does not exist, and undefined if that is unknown. */
  readonly type: string | undefined
  readonly members: number
  readonly subscribed: ReadonlyArray<string>
  /** The number of delayed or retrying jobs, if that is known. */
  readonly waiting: number | undefined
}

export const lookAtGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  id: string,
  look: Look
): Effect.fn.Return<GroupState> {
  const group = yield* look(
    { _tag: "group", group: id },
    Effect.map(lookUpGroup(client, id), (found) => found ?? ("none" as const))
  )
  if (typeof group !== "object") return { type: group, members: 0, subscribed: [], waiting: undefined }
  const jobs = Effect.flatMap(jobGroupOf(client, group), ({ topics }) =>
    countWaiting(
      client,
      topics.flatMap((topic) => [topic, retryTopicOf(id, topic)])
    )
  )
  const waiting = group.type === "share" ? yield* look({ _tag: "group-jobs", group: id }, jobs) : 0
  return { type: group.type, members: group.members.length, subscribed: group.subscribed, waiting }
})

export const offsetsFact = (
  group: string,
  offsets: ReadonlyArray<TopicPartition & { readonly from: number | null }> | undefined
): Basis => ({
  [`the offsets of group ${group}`]:
    offsets && fingerprint(offsets.map(({ topic, partition, from }) => [topic, partition, from]))
})
