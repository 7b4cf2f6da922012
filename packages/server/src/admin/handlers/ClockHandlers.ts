/** The admin handler that ends the doubt about this node's clock. */

import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import { durationInWords } from "@chronik-effect/core/config/RetentionChange.ts"
import { isInDoubt } from "@chronik-effect/core/log/ClockJumps.ts"
import { Clock, Effect } from "effect"
import { WallClock } from "../../actor/WallClock.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { Retention } from "../../storage/cleaning/Retention.ts"

export const clockHandlers = Effect.gen(function* () {
  const wallClock = yield* WallClock
  const retention = yield* Retention
  const { nodeId: node } = yield* NodeConfig
  const groups = yield* GroupCoordinator
  const keptOffsets = Effect.gen(function* () {
    const { expiry } = wallClock.now()
    let offsets = 0
    for (const shard of groups.shards()) {
      const kept = yield* shard.scan((machine) => machine.keptByDoubt(expiry))
      if (typeof kept === "number") return {}
      offsets += kept.offsets
    }
    return { offsets }
  })
  return {
    AcceptClock: Effect.fnUntraced(function* ({ dryRun = false }: { readonly dryRun?: boolean | undefined }) {
      // A preview must not show the figures of an earlier check, or of none.
      yield* retention.measure
      const offsets = yield* keptOffsets
      const nowMs = yield* Clock.currentTimeMillis
      const doubt = wallClock.doubt()
      if (doubt.isAheadOfPeers) {
        const lead = durationInWords(doubt.jumpedMs)
        const message = `Cannot accept the time of node ${node}, because its clock is ${lead} ahead of all other nodes. Correct the clock that is wrong.`
        return yield* new InvalidInput({ message })
      }
      const wasInDoubt = isInDoubt(doubt)
      const found = { node, nowMs, wasInDoubt, ...retention.keptByClock(), ...offsets }
      if (dryRun || !wasInDoubt) return { ...found, changed: false }
      wallClock.accept()
      yield* retention.check
      return { ...found, changed: true }
    })
  }
})
