/** The real batch proposer for a test that starts a WAL on its own, and wants to see the WAL's events. */
import { BatchProposer, layer } from "@chronik-effect/server/replication/BatchProposer.ts"
import { WalEvents } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect, Layer } from "effect"

type Observer = Partial<Pick<WalEvents["Service"], "committed" | "failed" | "sealed">>

export const observedProposer = (observer: Observer) =>
  Layer.effectContext(
    Effect.map(Layer.build(Layer.fresh(layer)), (built) => {
      const real = Context.get(built, WalEvents)
      const events = WalEvents.of({
        ...real,
        committed: (notification) => {
          real.committed(notification)
          observer.committed?.(notification)
        },
        failed: (error) => {
          real.failed(error)
          observer.failed?.(error)
        },
        sealed: (sequence) => observer.sealed?.(sequence)
      })
      return Context.make(WalEvents, events).pipe(Context.add(BatchProposer, Context.get(built, BatchProposer)))
    })
  )
