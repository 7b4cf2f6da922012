/** Finds records that have reached the source after their topic's cutover. */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type { pollBounds } from "../source/Bounds.ts"
import type { Mirror, Topics } from "../state/Mirror.ts"
import type { MirrorReason } from "../state/MirrorReason.ts"
import { cutoverEnds, originKey } from "../state/State.ts"

/** Returns one problem for each such topic. */
export const lateWrites = (
  { source, state }: Mirror,
  moved: Topics["moved"],
  read: typeof pollBounds
): Effect.Effect<ReadonlyArray<MirrorReason>, ClientError> =>
  Effect.map(read(source, moved), (boundsOf) =>
    moved.flatMap(({ name, sourceId, targetId, partitions }): MirrorReason | [] => {
      const saved = cutoverEnds(state, targetId) ?? []
      const hasShrunk = saved.some((end, partition) => {
        const bounds = partition < partitions ? boundsOf(name, partition) : undefined
        return bounds === undefined || ("end" in bounds && bounds.end < end)
      })
      // A forgotten producer creates a deleted topic again.
      const isRecreated =
        state.get(originKey(targetId), Schema.String) !== sourceId || (sourceId === ZERO_UUID && hasShrunk)
      const ends = isRecreated ? [] : saved
      const late = Array.from({ length: partitions }, (_, partition) => {
        const [bounds, end = 0] = [boundsOf(name, partition), ends[partition]]
        return bounds instanceof ClientError || bounds.end <= end ? [] : { partition, offset: end }
      }).flat()
      if (late.length === 0) return []
      return { _tag: "late-writes", topic: name, ranges: late }
    })
  )
