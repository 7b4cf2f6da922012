/** Logs on scripted brokers, and a plan's `look` that records the checks that it could not make. */

import type { LogPreview } from "@chronik-effect/client/admin/ConfigPreview.ts"
import { EARLIEST, EARLIEST_LOCAL, LATEST } from "@chronik-effect/client/admin/LogOffsets.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { Effect } from "effect"
import { type Handler, on } from "../../../client/test/MemoryCluster.ts"
import type { Look } from "../../src/engine/Plan.ts"

export interface Log {
  readonly start: number
  readonly end: number
  readonly localStart?: number
  /** The first offset at or after a time. It is -1 if absent. */
  readonly young?: (timeMs: number) => number
}

/** `denies` selects the queries that fail. */
export const offsetsIn = (
  logOf: (topic: string, partition: number) => Log,
  denies?: (timestamp: number) => boolean
): Handler =>
  on(ListOffsetsApi, ({ topics }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, timestamp }) => {
        const { start, end, localStart = start, young } = logOf(name, partitionIndex)
        const offset =
          { [EARLIEST]: start, [LATEST]: end, [EARLIEST_LOCAL]: localStart }[timestamp] ?? young?.(timestamp) ?? -1
        return denies?.(timestamp)
          ? { partitionIndex, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
          : { partitionIndex, offset }
      })
    }))
  }))

export const previewOf = (change: Partial<LogPreview> = {}): LogPreview => ({
  ...{ errorCode: 0, bytes: 0, expiredOffset: 0, activeOffset: 1e9, heldOffset: -1, nextExpiryMs: -1 },
  ...{ isInDoubt: false, compactedOffset: 0, undoMs: 60_000, cleanerBackoffMs: 15_000 },
  ...change
})

export const lookInto =
  (unknowns: Array<object>, errors: Array<object> = []): Look =>
  (check, observation) =>
    Effect.catch(observation, (error) =>
      Effect.sync(() => {
        unknowns.push(check)
        errors.push(error)
        return undefined
      })
    )
