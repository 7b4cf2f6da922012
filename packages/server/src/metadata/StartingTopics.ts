/**
 * Topics that this node has seen come into being and whose partitions nobody has yet seen serving.
 *
 * The first answer that names such a topic waits for its partitions, so that a client that acts on the answer at once finds
 * them. All later answers, and answers about older topics, wait for nothing: a leader may be dead by then, and what else the
 * client has sent on its connection would wait with them.
 */
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import { type Clock, Effect } from "effect"
import type { MetadataStore } from "./MetadataStore.ts"

/** So long after its creation a topic is no longer new. */
const STARTING_MS = 2_000

export interface StartingTopics {
  /**
   * Waits until the topic's partitions serve, at most `timeoutMs`. False when time was up.
   */
  readonly awaitServing: (topicId: string, timeoutMs: number) => Effect.Effect<boolean>
}

/** `awaitServing`: of `Partitions`, on the floor above. */
export const make = (
  store: MetadataStore["Service"],
  awaitServing: (topicId: string) => Effect.Effect<void>,
  clock: Clock.Clock
): StartingTopics => {
  const nowMs = () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6
  /** Until when. */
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
