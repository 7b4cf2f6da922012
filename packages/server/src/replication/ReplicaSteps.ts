/**
 * Debug logging for the steps from a metadata entry to a serving partition: entry applied, replica created, leader
 * started.
 *
 * The log level is checked before a line is built, because a failover runs thousands of these steps in one tick.
 */
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Effect } from "effect"
import { LogLevels } from "../config/LogLevels.ts"
import type { Partition } from "./Partition.ts"

export const makeReplicaSteps = Effect.gen(function* () {
  const levels = yield* LogLevels
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const debug = (line: () => string): void => {
    if (levels.writes("Debug")) runFork(Effect.logDebug(line()))
  }
  return {
    applied: ({ name }: TopicImage, offset: number) =>
      debug(() => `Applied the creation of topic ${name} at metadata offset ${offset}.`),
    created: ({ topic, partition }: Partition) => debug(() => `Created the replica of ${topic}-${partition}.`),
    tookOver: ({ topic, partition, leaderEpoch }: Partition, takeoverMicros: number) =>
      debug(
        () =>
          `This node leads ${topic}-${partition} in epoch ${leaderEpoch}, ` +
          `${(takeoverMicros / 1_000).toFixed(1)} ms after it was elected.`
      ),
    deposed: ({ topic, partition }: Partition) => debug(() => `This node no longer leads ${topic}-${partition}.`)
  }
})

export type ReplicaSteps = Effect.Success<typeof makeReplicaSteps>
