/** Opens the journal for a new archiver, as `core/archive/OpeningPlan.ts` decides. */

import type { Timeline } from "@chronik-effect/core/archive/Format.ts"
import { type HomeFacts, identityOf } from "@chronik-effect/core/archive/Homes.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import {
  isFork,
  type NoJournal,
  type OpeningPlan,
  type OwnJournal,
  planOpening
} from "@chronik-effect/core/archive/OpeningPlan.ts"
import { isAttemptFrom, type Member, mayHavePoint, writeFloorMs } from "@chronik-effect/core/archive/Succession.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { sourceTimeline } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { ArchiveError, isDamage } from "@chronik-effect/transfer/archive/Documents.ts"
import { listEntries, readTimelines } from "@chronik-effect/transfer/archive/Journal.ts"
import { readHistories, withoutRetired } from "@chronik-effect/transfer/archive/TimelineChoice.ts"
import { type FoundTimeline, withUnlisted } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { retireAdvice } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { isUrl } from "@chronik-effect/transfer/objects/Location.ts"
import type { StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { Partitions } from "../../replication/Partitions.ts"
import type { JournalError, JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import {
  confirmSince,
  currentImage,
  listJournalEnd,
  type Ownership,
  ownershipsOf,
  Unconfirmed
} from "../journal/Ownership.ts"
import { lacksTiers } from "../journal/TierCoverage.ts"
import { randomId } from "../service/RandomId.ts"
import { forkJournal } from "./Fork.ts"
import { claimTimeline } from "./Inheritance.ts"
import { reviewLosses } from "./LostPoints.ts"
import { type OwnTimeline, resume, resumeTiers } from "./Resuming.ts"
import { type Beginning, documentOf } from "./Start.ts"

type Timelines = ReadonlyArray<Timeline>

/** A timeline without an entry comes last. */
const timeOf = ({ head = "" }: Ownership): number => parseEntryName(head)?.timeMs ?? Number.MAX_VALUE

/** Returns the last timeline in which the cluster has committed an entry at this location. */
const lastWrittenIn = (location: string, image: MetadataImage): Ownership | undefined =>
  ownershipsOf(image)
    .filter((one) => one.location === location && one.head !== undefined)
    .toSorted((a, b) => timeOf(a) - timeOf(b))
    .at(-1)

/** Derives the lost documents of this cluster's timelines from its metadata. The next audit writes the current one. */
const withOwnDocuments = (found: ReadonlyArray<FoundTimeline>, image: MetadataImage): ReadonlyArray<Timeline> => {
  const own = ownershipsOf(image)
    .toSorted((a, b) => timeOf(a) - timeOf(b))
    .map(({ timeline }) => timeline)
  const line = [sourceTimeline(image), ...own].filter((id) => found.some((one) => one.id === id))
  return found.map((one) => {
    if (!one.isUnreadable || !own.includes(one.id)) return one
    const fork = ownershipsOf(image).find((left) => left.fork?.id === one.id)?.fork
    const parent = line[line.indexOf(one.id) - 1]
    const { document = fork } = ownershipsOf(image).find(({ timeline }) => timeline === one.id)!
    return document ?? { id: one.id, clusterId: image.clusterId, ...(parent && { parent }) }
  })
}

/** Returns the timeline that has the tiers, or else the cluster's newest one in this store. */
const currentOf = (timelines: Timelines, image: MetadataImage): Omit<OwnTimeline, "end"> | undefined => {
  const ownerships = new Map(ownershipsOf(image).map((one) => [one.timeline, one]))
  const hasBegun = (id: string): boolean => ownerships.get(id)?.head !== undefined
  const own = timelines.filter(({ id, origin }) => (isFork(origin) ? hasBegun(id) : ownerships.has(id)))
  const tiered = tiersOf(image)[0]?.timeline
  const id = tiered ?? own.find((one) => !own.some(({ parent }) => parent === one.id))?.id
  if (id === undefined || (tiered !== undefined && !hasBegun(id))) return undefined
  const lost: FoundTimeline = { id, clusterId: "", isUnreadable: true }
  const timeline = own.find((one) => one.id === id) ?? withOwnDocuments([...timelines, lost], image).at(-1)!
  return { timeline, before: ownerships.get(id)! }
}

const describeOwn = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  { timeline, before, end }: OwnTimeline,
  reported: HomeFacts["reported"]
): Effect.fn.Return<OwnJournal, JournalError> {
  const { homes: recorded, head = "", fork } = before
  const { timeMs: writtenMs, sequence = 0 } = parseEntryName(head) ?? {}
  // A snapshot of a running cluster knows its archiver, whose next entry looks uncommitted until it has a checkpoint.
  const hasForeignEntries =
    end.hasForeign || (yield* listEntries(parts.store, timeline.id, "checkpoints", sequence + 1)).length > 0
  // Before format 3, a recovery leaves no mark but the new cluster id.
  const isStaleSurvivor = recorded === undefined && hasForeignEntries && timeline.clusterId !== image.clusterId
  return {
    _tag: "Own",
    forking: isFork(fork?.origin) ? fork.origin : undefined,
    identity: identityOf({ recorded, writtenMs, reported, nodeCount: image.brokers.size }),
    isRelocated: before.location !== parts.store.location,
    wasReadOnly: before.wasReadOnly === true,
    wasRecovered: before.wasRecovered === true || isStaleSurvivor,
    hasForeignEntries
  }
})

/** Returns whether the store has timelines, and a new cluster must not add its own. `source` is the one that it was restored from. */
export const isForeign = Effect.fnUntraced(function* (
  store: JournalParts["store"],
  timelines: Timelines,
  source: string | undefined
): Effect.fn.Return<boolean, ArchiveError | StoreError> {
  if (timelines.length === 0 || timelines.some(({ id }) => id === source)) return false
  return (
    source === undefined ||
    !(yield* readHistories(store)).filter(mayHavePoint).every((one) => isAttemptFrom(one, source))
  )
})

const describeStore = Effect.fnUntraced(function* (
  { store }: JournalParts,
  image: MetadataImage,
  timelines: Timelines
): Effect.fn.Return<NoJournal["store"], JournalError> {
  const wasUsed = lastWrittenIn(store.location, image) !== undefined
  if (timelines.length === 0) return wasUsed && !isUrl(store.location) ? "unmounted" : "empty"
  const source = sourceTimeline(image)
  if (yield* isForeign(store, timelines, source)) return "foreign"
  return timelines.some(({ id }) => id === source) ? "source" : "abandoned"
})

const create = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  beginning: Beginning
): Effect.fn.Return<JournalWriter, JournalError> {
  const all = ownershipsOf(image)
  const unused = all.find(
    ({ timeline, head, location }) =>
      head === undefined && location === parts.store.location && !all.some(({ fork }) => fork?.id === timeline)
  )
  assert(tiersOf(image).length === 0, "a timeline that starts empty would lose the tiers")
  return yield* claimTimeline(parts, image, yield* documentOf(parts, image, unused?.timeline ?? randomId(), beginning))
})

/** Starts the cluster's first timeline in this store, or the first since the store has lost its objects. */
const createFirst = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  timelines: Timelines
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store } = parts
  const source = timelines.find(({ id }) => id === sourceTimeline(image))
  const lost = lastWrittenIn(store.location, image)
  for (const { id } of source === undefined ? timelines : [])
    yield* Effect.logWarning(
      `Timeline ${id} in ${store.location} is from an earlier attempt. ${retireAdvice(store, id)}`
    )
  const withoutSource: Beginning = lost === undefined ? { _tag: "New" } : { _tag: "Repair", left: lost }
  const journal = yield* create(parts, image, source ? { _tag: "Restore", parent: source.id } : withoutSource)
  yield* reviewLosses(store, journal)
  return journal
})

/** Without a tier, the disks can replace a damaged timeline. */
const resumeOrReplace = (
  parts: JournalParts,
  image: MetadataImage,
  own: OwnTimeline
): Effect.Effect<JournalWriter, JournalError> =>
  Effect.catchTag(resume(parts, own), "ArchiveError", (error) =>
    isDamage(error)
      ? confirmSince(parts.metadata, image).pipe(
          Effect.andThen(Effect.logError(`${error.message} Everything is uploaded again.`)),
          Effect.andThen(create(parts, image, { _tag: "Repair", left: own.before })),
          Effect.tap((journal) => journal.warnOfLostPoints())
        )
      : Effect.fail(error)
  )

const obstacleOf = (
  plan: Extract<OpeningPlan, { _tag: "Wait" | "Reject" }>,
  location: string,
  image: MetadataImage
): JournalError => {
  if (plan._tag === "Wait")
    return new Unconfirmed(
      "The controller has a new or copied data directory, and archives nothing until a second node responds. Start all nodes with --archive."
    )
  if (plan.reason === "tiers") return lacksTiers(location, tiersOf(image))
  const _tag = plan.reason === "unmounted" ? "archive-unmounted" : "archive-of-other-cluster"
  return new ArchiveError({ _tag, location })
}

/** Another cluster's unreadable timeline must not stop this one's archive. Only an outage is worth a retry. */
const readOthers = (store: JournalParts["store"]): Effect.Effect<ReadonlyArray<Member>, StoreError> =>
  readHistories(store).pipe(
    Effect.map(withoutRetired),
    Effect.catch((error) =>
      error._tag === "StoreError" && error.reason === "unavailable"
        ? Effect.fail(error)
        : Effect.as(Effect.logWarning(`The other timelines could not be read. ${error.message}`), [])
    )
  )

/** Makes this node the cluster's archiver. No earlier archiver can commit an entry afterward. */
export const openJournal = Effect.fn("Journal.open")(function* (
  parts: JournalParts,
  homes: HomeFacts["reported"],
  partitions: Partitions["Service"]
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store, metadata } = parts
  const image = yield* currentImage(metadata)
  const known = ownershipsOf(image).map(({ timeline }) => timeline)
  const timelines = withOwnDocuments(yield* withUnlisted(store, yield* readTimelines(store), known), image)
  const hasTiers = tiersOf(image).length > 0
  const current = currentOf(timelines, image)
  const own = current && { ...current, end: yield* listJournalEnd(store, current.before) }
  const found: OwnJournal | NoJournal = own
    ? yield* describeOwn(parts, image, own, homes)
    : { _tag: "None", hasTiers, store: yield* describeStore(parts, image, timelines) }
  const plan = planOpening(found)
  if (plan._tag !== "Continue") yield* confirmSince(metadata, image)
  if (plan._tag === "Wait" || plan._tag === "Reject") return yield* obstacleOf(plan, store.location, image)
  const others = timelines.some(({ id }) => id !== own?.timeline.id) ? yield* readOthers(store) : []
  const journal = yield* Effect.gen(function* () {
    switch (plan._tag) {
      case "Continue":
        assert(own !== undefined, "a cluster can continue only its own timeline")
        return yield* (hasTiers ? resumeTiers : resumeOrReplace)(parts, image, own)
      case "Fork":
        assert(own !== undefined && found._tag === "Own", "a cluster can leave only its own timeline")
        return yield* forkJournal(parts, image, own.before, plan.origin, found.wasRecovered ? partitions : undefined)
      case "Create":
        return yield* createFirst(parts, image, timelines)
    }
  })
  journal.followTime(writeFloorMs(others, journal.timeline))
  return journal
})
