/** The rounds of one archiver, from the moment that it has opened the journal (docs/internals/archive.md, "A round"). */

import { withdrawnLogs } from "@chronik-effect/core/archive/Adoption.ts"
import type { Obstacle, RoundReport } from "@chronik-effect/core/archive/Calls.ts"
import { type LogName, logKey, slimExtents } from "@chronik-effect/core/archive/Catalog.ts"
import { type ClusterState, clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import type { UploadTask } from "@chronik-effect/core/archive/Draft.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { isRestoring } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { forEachInSlices, inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { ArchiverParts, Round } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalWriter, NewEntry } from "../journal/JournalWriter.ts"
import type { Cut, Nodes } from "../journal/Nodes.ts"
import { currentImage, isInImage, Unconfirmed } from "../journal/Ownership.ts"
import { coversTier, forgottenByTiers } from "../journal/TierCoverage.ts"
import { Repairs } from "../proof/Repairs.ts"
import { verifyRewrites } from "../proof/Rewrites.ts"
import { publishDamage } from "../proof/Verdicts.ts"
import { isAdopting } from "../timeline/AdoptedTimeline.ts"
import { Offload, type OffloadParts } from "./Offload.ts"
import { Pager } from "./Pager.ts"

/** A restore reads at most about this many entries. */
export const CHECKPOINT_INTERVAL = 256

const OBSTACLES: Record<Obstacle, string> = {
  moved: "has no leader that responds",
  deleted: "deletes its records faster than they are uploaded",
  unreadable: "cannot be read from its leader's disk",
  diverged: "has lost records, and is uploaded again",
  compacted: "was compacted before its upload, and is uploaded again"
}

export type RoundResult = Pick<RoundReport, "outcome" | "problem" | "isBlocked">

const COMPLETE: RoundResult = { outcome: "complete", problem: null }

const withTopics = (state: ClusterState, topicIds: ReadonlySet<string>): ClusterState => ({
  ...state,
  topics: state.topics.filter(({ topicId }) => topicIds.has(topicId))
})

export class Rounds {
  readonly journal: JournalWriter
  readonly offload: Offload
  readonly #parts: ArchiverParts
  readonly #repairs: Repairs
  readonly #pager: Pager
  /** The last round in which no log was behind. */
  #complete: (Pick<Cut, "image" | "transactionSteps"> & { readonly fingerprint: string }) | undefined
  #incompleteSinceMs: number | undefined
  #state: { readonly offset: number; readonly state: ClusterState } | undefined
  #mergeAt: number

  constructor(parts: OffloadParts, journal: JournalWriter) {
    this.#parts = parts
    this.journal = journal
    this.offload = new Offload(parts, journal)
    this.#repairs = new Repairs(parts, journal)
    this.#pager = new Pager(parts, journal)
    this.#mergeAt = Math.ceil(journal.nextSequence / parts.mergeInterval) * parts.mergeInterval
  }

  *run(round: Round): Effect.fn.Return<RoundResult, JournalError> {
    const { journal } = this
    const { draft, lost } = journal
    const image = yield* currentImage(this.#parts.metadata)
    if (!isInImage(journal.ownership, image)) return yield* new Unconfirmed()
    if (round.isAwaited || lost.entries) yield* journal.check()
    if (lost.entries) yield* journal.writeCheckpoint()
    if (isAdopting(image)) return yield* this.#endEarly({ outcome: "progress", problem: null })
    if (this.#isIdle(round, image) && !this.#pager.hasWork()) return COMPLETE
    const cut = yield* round.nodes.cut()
    if (!tiersOf(cut.image).every((tier) => coversTier(journal.timeline.id, journal.catalog, tier)))
      return yield* new Unconfirmed()
    const forgotten = forgottenByTiers(journal.catalog, cut)
    if (forgotten !== undefined) return yield* this.#endEarly({ outcome: "failed", problem: forgotten })
    const topicIds = new Set(cut.names.map(({ topicId }) => topicId))
    const state = withTopics(this.#stateOf(cut.image), topicIds)
    const progress: NewEntry = { kind: "progress", timeMs: this.#parts.wallMs(), state }
    yield* pace
    const isFirst = journal.ownership.completeMs === undefined
    const withdrawn = isFirst ? withdrawnLogs(journal.timeline.id, journal.catalog, cut.image) : []
    draft.begin(cut.logs, topicIds, new Set([...this.#repairs.takeWholeLogs(), ...withdrawn]))
    yield* this.#uploadRequired(round, progress)
    const problem = this.#problemOf(cut, round.nodes)
    if (this.#shouldRetry(problem) && !round.isLastAttempt) return { outcome: "failed", problem }
    yield* this.#pager.openSparse(cut.logs)
    if (!(yield* this.#repairs.run(round, cut.logs))) yield* this.#uploadOptional(round.nodes)
    yield* this.#pager.settle(cut.logs)
    yield* forEachInSlices(cut.names, (name) => draft.conclude(name, cut.committing, journal.ownership.completeMs ?? 0))
    const { transactionSteps } = cut
    const isConsistent = problem === null || transactionSteps === (this.#complete?.transactionSteps ?? 0)
    // Half of a restored cluster must never become a restore point.
    const kind = isRestoring(image) ? "progress" : isConsistent ? "point" : "partial"
    const completeMs = problem === null && kind !== "progress" ? round.startedMs : undefined
    if (draft.hasChanges || journal.seemsReplaced || journal.head?.kind !== kind || !journal.hasState(state))
      yield* journal.append({ ...progress, kind, completeMs })
    this.#repairs.committed()
    yield* pace
    yield* this.offload.run(cut)
    yield* publishDamage(this.#parts.store.location, journal)
    if (problem !== null) return { outcome: "point", problem }
    if (kind === "progress") return { outcome: "progress", problem }
    assert(journal.head?.kind === "point", "a round is complete only if the newest entry is a consistent point")
    this.#complete = { image, transactionSteps, fingerprint: round.fingerprint }
    return journal.hasLosses ? { outcome: "point", problem } : COMPLETE
  }

  /** Points expire a checkpoint at a time, so a short retention and an idle cluster need additional ones. */
  get isCheckpointDue(): boolean {
    const { head, checkpoint } = this.journal
    const { retentionMs, wallMs } = this.#parts
    if (head === undefined || head.sequence === checkpoint?.sequence) return false
    if (head.sequence - (checkpoint?.sequence ?? 0) >= CHECKPOINT_INTERVAL) return true
    return head.timeMs - (checkpoint?.timeMs ?? 0) >= retentionMs / 8 || wallMs() - head.timeMs >= retentionMs
  }

  /** Rounds may end like this for days, and the timeline must not expire meanwhile. */
  *#endEarly(result: RoundResult): Effect.fn.Return<RoundResult, JournalError> {
    const { journal } = this
    if (journal.seemsReplaced && !journal.draft.hasChanges)
      yield* journal.append({ kind: "progress", timeMs: this.#parts.wallMs(), state: journal.catalog.state })
    return result
  }

  #isIdle({ fingerprint }: Round, image: MetadataImage): boolean {
    const { journal } = this
    if (this.#complete?.fingerprint !== fingerprint || this.#incompleteSinceMs !== undefined) return false
    if (this.offload.hasWork || journal.findings.repairable.length > 0) return false
    const hasSameLeaders = image.fields.topicsById === this.#complete.image.fields.topicsById
    const hasWork = journal.draft.hasChanges || journal.draft.hasRewrites || journal.hasLosses || journal.seemsReplaced
    return hasSameLeaders && !hasWork && journal.head?.kind === "point" && journal.hasState(this.#stateOf(image))
  }

  #stateOf(image: MetadataImage): ClusterState {
    if (this.#state?.offset !== image.offset)
      this.#state = { offset: image.offset, state: clusterStateOf(image, this.#parts.metadata.brokerConfig()) }
    return this.#state.state
  }

  *#uploadRequired({ nodes, onProgress }: Round, progress: NewEntry): Effect.fn.Return<void, JournalError> {
    const { journal } = this
    for (let isFirst = true; ; isFirst = false) {
      yield* pace
      const tasks = journal.draft.requiredTasks().filter(({ cut }) => !nodes.failures.has(cut.leader))
      if (tasks.length === 0) return
      if (!isFirst) {
        yield* journal.append(progress)
        yield* onProgress
      }
      yield* this.#upload(nodes, tasks, this.#parts.progressMs)
    }
  }

  *#uploadOptional(nodes: Nodes): Effect.fn.Return<void> {
    const { draft, nextSequence } = this.journal
    if (nextSequence >= this.#mergeAt && draft.hasChanges) {
      yield* inSlices(draft.planRewrites(nextSequence, this.#parts.mergeInterval, MEMORY.waitingExtents))
      this.#mergeAt = nextSequence + this.#parts.mergeInterval
    }
    draft.planBeforeOffload()
    yield* pace
    const tasks = draft.optionalTasks().filter(({ cut }) => !nodes.failures.has(cut.leader))
    yield* this.#upload(nodes, tasks, this.#parts.lagMaxMs / 8)
  }

  #upload(nodes: Nodes, tasks: ReadonlyArray<UploadTask>, budgetMs: number): Effect.Effect<unknown> {
    const { draft, timeline, nextSequence: sequence, isSharded } = this.journal
    const uploadOn = (node: number) => {
      const own = tasks.filter(({ cut }) => cut.leader === node)
      const upload = { timeline: timeline.id, sequence, isSharded, budgetMs, ranges: own.map(({ range }) => range) }
      const verified = Effect.flatMap(
        Effect.andThen(pace, () => nodes.upload(node, upload)),
        (results) => verifyRewrites(this.#parts.store, this.journal, own, results)
      )
      return Effect.flatMap(verified, (results) => {
        const packs = new Map<string, string>()
        return forEachInSlices(results.entries(), ([i, result]) =>
          draft.accept(own[i]!, { ...result, extents: slimExtents(result.extents, packs) })
        )
      })
    }
    return Effect.forEach(new Set(tasks.map(({ cut }) => cut.leader)), uploadOn, { concurrency: "unbounded" })
  }

  /** Returns whether to take another cut, instead of making a point in which some logs are behind. */
  #shouldRetry(problem: string | null): boolean {
    const { nowMs, lagMaxMs, patienceMsMin } = this.#parts
    this.#incompleteSinceMs = problem === null ? undefined : (this.#incompleteSinceMs ?? nowMs())
    return problem !== null && nowMs() - this.#incompleteSinceMs! < Math.max(lagMaxMs / 2, patienceMsMin)
  }

  #problemOf({ names, image, transactionSteps }: Cut, { failures }: Nodes): string | null {
    const { draft } = this.journal
    const describe = (name: LogName): string => {
      const topic = image.topicById(name.topicId)!
      const obstacle = OBSTACLES[draft.obstacles.get(logKey(name)) ?? "moved"]
      return failures.get(topic.partitions[name.partition]!.leader) ?? `${topic.name}-${name.partition} ${obstacle}.`
    }
    const behind = names.find((name) => !draft.isCurrent(name))
    if (behind !== undefined) return describe(behind)
    if (transactionSteps !== undefined) return null
    return [...failures.values()][0] ?? "A transaction coordinator is unavailable, or the nodes respond too slowly."
  }
}
