/**
 * Debug lines for the steps from a metadata entry to a partition that serves: applied, replica created, leader started.
 *
 * The level is asked before a line is made: a fail-over takes thousands of these steps in one turn.
 */
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Effect, Option } from "effect"
import { LogLevels } from "../config/LogLevels.ts"
import type { Partition } from "./Partition.ts"

export const makeReplicaSteps = Effect.gen(function* () {
  const levels = Option.getOrUndefined(yield* Effect.serviceOption(LogLevels))
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const debug = (line: () => string): void => {
    if (levels?.writes("Debug") === true) runFork(Effect.logDebug(line()))
  }
  return {
    applied: ({ name }: TopicImage, offset: number) =>
      debug(() => `The creation of topic ${name} is applied at metadata offset ${offset}.`),
    created: ({ topic, partition }: Partition) => debug(() => `The replica of ${topic}-${partition} is created.`),
    leadership: ({ topic, partition, isSettled, leaderEpoch, takeoverMicros }: Partition) =>
      debug(() =>
        isSettled
          ? `This node leads ${topic}-${partition} in epoch ${leaderEpoch}, ${(takeoverMicros / 1_000).toFixed(1)} ms after it was named.`
          : `This node no longer leads ${topic}-${partition}.`
      )
  }
})

export type ReplicaSteps = Effect.Success<typeof makeReplicaSteps>
