/** Runs single sweeps of a real node's archive, with a clock by which every point and notice is old. */

import { plainTime } from "@chronik-effect/core/model/Expiry.ts"
import type { JournalWriter } from "@chronik-effect/server/archive/journal/JournalWriter.ts"
import { Sweeper } from "@chronik-effect/server/archive/sweep/Sweeper.ts"
import { loadPlan, savePlan, sweep } from "@chronik-effect/server/archive/sweep/Sweeping.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Context, Effect, References, Semaphore } from "effect"

const YEAR_MS = 365 * 86_400_000

/** All calls of the result use the same sweeper. */
export const makeSweep = (
  store: ObjectStore,
  { services }: { readonly services: Context.Context<MetadataStore> },
  journal: JournalWriter,
  windowObjects = 1_000
): (() => Promise<void>) => {
  const parts = { store, metadata: Context.get(services, MetadataStore) }
  let years = 0
  const sweeper = new Sweeper({
    store,
    windowObjects,
    terms: journal.terms,
    plan: loadPlan(parts),
    savePlan: (plan) => savePlan(parts, plan),
    nowMs: () => years++ * YEAR_MS,
    wallMs: Date.now,
    time: () => plainTime(Date.now() + YEAR_MS),
    settle: Effect.void,
    withoutAudits: (effect) => effect
  })
  const sweeping = sweep(parts, journal, sweeper, Semaphore.makeUnsafe(1))
  return () => Effect.runPromise(Effect.provideService(sweeping, References.MinimumLogLevel, "Error"))
}

export const sweepOnce = (...args: Parameters<typeof makeSweep>): Promise<void> => makeSweep(...args)()
