/** Computes the total lag of many consumer groups. */

import { type LagScope, type ListedGroup, lagsIn, readGroups } from "@chronik-effect/client/admin/GroupReader.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import { type LagPosition, type LagTotal, totalLag } from "@chronik-effect/core/model/Lag.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"

interface Scope extends LagScope {
  /** The positions that the coordinators have told. Only they know which deleted offsets were transaction markers. */
  readonly told?: ReadonlyMap<string, ReadonlyArray<LagPosition>>
}

/** Omits a group that cannot be read. */
export const groupLags = Effect.fnUntraced(function* (
  client: KafkaClient,
  groups: ReadonlyArray<ListedGroup>,
  { told, ...scope }: Scope = {}
): Effect.fn.Return<ReadonlyMap<string, LagTotal>> {
  const lags = new Map<string, LagTotal>()
  yield* readGroups(
    client,
    groups,
    Effect.fnUntraced(function* (page) {
      for (const [groupId, found] of yield* lagsIn(client, page, scope)) {
        yield* pace
        if (isError(found)) {
          yield* Effect.logDebug("Cannot measure the lag of a group.", found)
          continue
        }
        const { progress } = found
        const own = told?.get(groupId)?.filter((one) => scope.topic === undefined || one.topic === scope.topic) ?? []
        const isTold = own.length >= progress.positions.length && own.every(({ end }) => end !== undefined)
        lags.set(groupId, totalLag(isTold ? { ...progress, positions: own } : progress))
      }
    })
  )
  return lags
})
