/**
 * Tracks new topics whose partitions have not been seen serving yet.
 *
 * The first response that includes such a topic waits for its partitions, so that a client can use them immediately.
 * Later responses, and responses about older topics, never wait. By then a partition that is not serving may have a
 * leader that is down, and waiting would also block the client's other requests on the same connection.
 */
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import { type Clock, Effect } from "effect"
import type { MetadataStore } from "./MetadataStore.ts"

/** How long a topic counts as new. */
const STARTING_MS = 2_000

export interface StartingTopics {
  /** Waits at most `timeoutMs` for the topic's partitions to start serving. Returns false on timeout. */
  readonly awaitServing: (topicId: string, timeoutMs: number) => Effect.Effect<boolean>
}

/**
 * Creates the tracker. `awaitServing` comes from `Partitions`. It is a parameter because this folder may not import
 * that service.
 */
export const make = (
  store: MetadataStore["Service"],
  awaitServing: (topicId: string) => Effect.Effect<void>,
  clock: Clock.Clock
): StartingTopics => {
  const nowMs = () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6
  /** The time until which each topic counts as new, by topic id. */
  const starting = new Map<string, number>()
  store.subscribe((delta: MetadataDelta) => {
    for (const topic of delta.topicsCreated) starting.set(topic.topicId, nowMs() + STARTING_MS)
    for (const { topic } of delta.partitionsAdded) starting.set(topic.topicId, nowMs() + STARTING_MS)
    for (const topic of delta.topicsDeleted) starting.delete(topic.topicId)
  })
  return {
    awaitServing: (topicId, timeoutMs) =>
      Effect.suspend(() => {
        const untilMs = starting.get(topicId)
        if (untilMs === undefined || untilMs < nowMs()) return Effect.succeed(true)
        return awaitServing(topicId).pipe(
          Effect.map(() => {
            starting.delete(topicId)
            return true
          }),
          Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => Effect.succeed(false) })
        )
      })
  }
}
