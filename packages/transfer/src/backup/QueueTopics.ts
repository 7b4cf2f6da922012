/** Finds the topics that hold a job topic's delayed jobs, retries and dead letters, for a backup or a restore. */

import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { companionsOf } from "@chronik-effect/client/jobs/Companions.ts"
import * as Effect from "effect/Effect"
import { warnOf } from "../import/CopyReason.ts"
import type { Manifest } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import { DEAD_LETTER_TOPIC } from "./ShareGroupConfigs.ts"

/** Returns each of `topics` that belongs to the named job topics, but is not among them. */
export const omittedCompanions = (
  topics: ReadonlyArray<string>,
  names: ReadonlySet<string>,
  { offsets, shareGroups = [] }: Pick<Manifest, "offsets" | "shareGroups">
): ReadonlyArray<string> => {
  const configs = new Map(shareGroups.map(({ group, configs }) => [group, configs]))
  const subscriptions = offsets
    .filter(({ group }) => configs.has(group))
    .map(({ group, topic }) => ({ group, topic, deadLetterTopic: configs.get(group)?.[DEAD_LETTER_TOPIC]?.trim() }))
  const owners = companionsOf(topics, subscriptions)
  return topics.filter((name) => !names.has(name) && owners.get(name)?.some((owner) => names.has(owner)))
}

/** What a backup or a point has. */
export interface SavedQueues extends Pick<Manifest, "offsets" | "shareGroups"> {
  /** Whether each topic has records. */
  readonly topics: ReadonlyMap<string, boolean>
}

/**
 * Reports the saved jobs of the restored topics that the cluster will still lack. `restored` has each topic's new name.
 * A renamed copy has no use for the jobs of its original.
 */
export const warnOfOmittedJobs = Effect.fnUntraced(function* (
  client: KafkaClient,
  saved: SavedQueues,
  restored: ReadonlyMap<string, string>,
  progress: Progress
): Effect.fn.Return<void, ClientError> {
  const owners = new Set([...restored].flatMap(([name, newName]) => (name === newName ? name : [])))
  const omitted = omittedCompanions([...saved.topics.keys()], owners, saved).filter(
    (name) => saved.topics.get(name) && !restored.has(name)
  )
  if (omitted.length === 0) return
  const present = new Set((yield* listTopics(client)).map(({ name }) => name))
  const topics = omitted.filter((name) => !present.has(name))
  if (topics.length > 0) warnOf(progress, { _tag: "queue-topics-not-restored", topics })
})
