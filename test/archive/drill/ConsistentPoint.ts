/** Uploads that fail for half of the lag limit leave a partial point, which a restore rejects. The drill then uses an earlier one. */
import { PARTIAL_RISK } from "@chronik-effect/transfer/archive/ArchiveReason.ts"
import { type ChosenPoint, choosePoint, timeText } from "@chronik-effect/transfer/archive/Points.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { Effect } from "effect"

const PARTIAL_TIME = new RegExp(`${PARTIAL_RISK}\\. Set .* to (\\S+) to accept it`)

export interface Rewind {
  /** The value for `--restore-at`. */
  readonly at: string
  /** The timeline of the partial point. No restore replaces it, so it stays until it is retired. */
  readonly timeline: string
}

export const withStore = <A, E>(location: string, call: (store: ObjectStore) => Effect.Effect<A, E>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(openStore(location, process.env), call)))

export const lastConsistentPoint = (
  store: ObjectStore,
  atMs?: number
): Effect.Effect<ChosenPoint & { readonly rewind?: Rewind }, Error> =>
  Effect.catch(choosePoint(store, { atMs }), (error) =>
    Effect.gen(function* () {
      const partialMs = Date.parse(PARTIAL_TIME.exec(error.message)?.[1] ?? "")
      if (Number.isNaN(partialMs)) return yield* error
      const { timeline } = yield* choosePoint(store, { atMs: partialMs })
      const point = yield* lastConsistentPoint(store, partialMs - 1)
      return { ...point, rewind: { at: timeText(point.name.timeMs), timeline } }
    })
  )
