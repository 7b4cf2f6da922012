/** Decides whether a restored cluster continues on the packs of its point, and waits until it has claimed them. */

import { tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { ifIntact, loadCatalog, readTimelines } from "@chronik-effect/transfer/archive/Journal.ts"
import { isRetained } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { Point } from "@chronik-effect/transfer/import/Point.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect, Schedule } from "effect"
import { Archive } from "../archive/service/Archive.ts"
import { randomId } from "../archive/service/RandomId.ts"
import { pendingAdoption } from "../archive/timeline/AdoptedTimeline.ts"
import { isForeign } from "../archive/timeline/Opening.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { type Metadata, type OpenStore, until } from "./Plan.ts"
import { restoreFailed } from "./RestoreFailed.ts"

const CLAIM_WAIT_MS = 5_000
const STORE_RETRIES = Schedule.upTo(Schedule.exponential("200 millis"), { duration: "5 seconds" })
export const RETRIES = Schedule.min([Schedule.exponential("200 millis"), Schedule.spaced("5 seconds")])
/** A store that has never responded is more likely a wrong address than an outage. */
export const FIRST_RETRIES = Schedule.upTo(RETRIES, { duration: "30 seconds" })

export interface Access {
  /** False in a dry run, which writes no probe. */
  readonly mayWrite: boolean
}

const withProbe = <A>(
  target: ObjectStore,
  use: (key: string) => Effect.Effect<A, StoreError>
): Effect.Effect<A, StoreError> => {
  const key = `probe-${randomId()}`
  const remove = Effect.catch(target.remove([key]), ({ message }) => Effect.logWarning(message))
  return Effect.ensuring(
    Effect.andThen(target.put(key, [Uint8Array.of(0)]), () => use(key)),
    remove
  )
}

/** A copy has the same objects, but may be incomplete. Only a new object tells it from another name for the original. */
const seesWrites = (source: ObjectStore, target: ObjectStore): Effect.Effect<boolean, StoreError> =>
  withProbe(target, (key) =>
    Effect.catch(Effect.as(source.get(key), true), (error) =>
      error.reason === "missing" ? Effect.succeed(false) : Effect.fail(error)
    )
  )

/** Returns `--archive`, unless the cluster only reads it. */
export const writtenArchive = Effect.map(NodeConfig, ({ archive, broker }) =>
  broker.boolean("archive.read.only") ? undefined : archive
)

/** Returns why the new cluster's archiver cannot write. Only a restore with tiers depends on that, so no other one probes. */
export const archiveProblem = Effect.fnUntraced(function* (
  { timeline }: Point,
  open: OpenStore,
  { hasTiers, mayWrite }: Access & { readonly hasTiers: boolean }
) {
  const archive = yield* writtenArchive
  if (archive === undefined) return undefined
  let hasResponded = archive === (yield* NodeConfig).restore?.from
  const isElsewhere = !hasResponded
  const check = Effect.gen(function* () {
    const store = yield* open(archive)
    const timelines = isElsewhere ? yield* readTimelines(store) : []
    hasResponded = true
    if (yield* isForeign(store, timelines, timeline))
      return `${store.location} is the archive of another cluster, so the restored cluster will have no backup. Give --archive an empty prefix, or set it to "off".`
    return hasTiers && mayWrite ? yield* withProbe(store, () => Effect.undefined) : undefined
  })
  return yield* Effect.scoped(check).pipe(
    Effect.retry({
      schedule: FIRST_RETRIES,
      while: ({ reason }): boolean => reason === "unavailable" && hasTiers && !hasResponded
    }),
    // An outage ends, but a wrong address does not.
    Effect.catch(({ reason, message }) =>
      reason === "unavailable" && hasResponded
        ? Effect.as(Effect.logWarning(`The restore may have to wait for --archive. ${message}`), undefined)
        : Effect.succeed(message)
    )
  )
})

/** Returns whether `--archive` is the archive of the point. For a read-only cluster, a copy is as good. Only a write can tell. */
export const isOwnArchive = Effect.fnUntraced(
  function* (source: ObjectStore, { timeline, name }: Point, open: OpenStore, { mayWrite }: Access) {
    const { archive, restore, broker } = yield* NodeConfig
    if (archive === undefined) return false
    if (archive === restore?.from) return true
    const target = yield* open(archive)
    if ((yield* ifIntact(loadCatalog(target, timeline, name))) === undefined) return false
    return broker.boolean("archive.read.only") || !mayWrite || (yield* seesWrites(source, target))
  },
  Effect.scoped,
  (check) => Effect.retry(check, { schedule: STORE_RETRIES, while: ({ reason }) => reason === "unavailable" }),
  Effect.catch(({ message }) =>
    Effect.as(
      Effect.logWarning(`Cannot compare --archive with --restore-from, so all records are copied. ${message}`),
      false
    )
  )
)

/** Until the new timeline names the packs of its tiers, the archived cluster may delete them. */
export const awaitInheritance = Effect.fnUntraced(function* (metadata: Metadata, store: ObjectStore, point: Point) {
  const archive = yield* Archive
  if (tiersOf(metadata.image()).length === 0 || (yield* NodeConfig).broker.boolean("archive.read.only")) return
  const isDone = (): boolean => pendingAdoption(metadata.image()) === undefined
  while (!isDone()) {
    if (!(yield* isRetained(store, point.timeline, point.name)) && !isDone())
      return yield* restoreFailed({ _tag: "inherited-point-expired" })
    yield* archive!.trySync()
    yield* Effect.timeoutOption(until(metadata, isDone), CLAIM_WAIT_MS)
    const cause = archive!.status().problem ?? ""
    if (!isDone())
      yield* Effect.logWarning(`The restore has to wait until its timeline is in the archive. ${cause}`.trim())
  }
})
