/** Uploads that fail for half of the lag limit leave a partial point, which a restore rejects. The drill then uses an earlier one. */
import { PARTIAL_RISK } from "@chronik-effect/transfer/archive/ArchiveReason.ts"
import { type ChosenPoint, choosePoint, timeText } from "@chronik-effect/transfer/archive/Points.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { Effect } from "effect"

const PARTIAL_TIME = new RegExp(`${PARTIAL_RISK}\\. Set .* to (\\S+) to accept it`)

export interface ConsistentPoint extends ChosenPoint {
  /** The value for `--restore-at`, unless the point is the newest. */
  readonly at: string | undefined
}

export const withStore = <A, E>(location: string, call: (store: ObjectStore) => Effect.Effect<A, E>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(openStore(location, process.env), call)))

export const lastConsistentPoint = (store: ObjectStore, atMs?: number): Effect.Effect<ConsistentPoint, Error> =>
  choosePoint(store, { atMs }).pipe(
    Effect.map((point) => ({ ...point, at: atMs === undefined ? undefined : timeText(point.name.timeMs) })),
    Effect.catch((error) => {
      const time = PARTIAL_TIME.exec(error.message)?.[1]
      return time === undefined ? Effect.fail(error) : lastConsistentPoint(store, Date.parse(time) - 1)
    })
  )
