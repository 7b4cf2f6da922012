/** The last step of a round: extends the tiers, which lets the leaders delete local files (docs/internals/tiered-storage.md). */

import { logKey } from "@chronik-effect/core/archive/Catalog.ts"
import { type DraftCut, predatesCompaction } from "@chronik-effect/core/archive/Draft.ts"
import { dueExtents, inReadingOrder, Proofs } from "@chronik-effect/core/archive/Proofs.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { TierChange } from "@chronik-effect/core/metadata/Command.ts"
import { Array as Arrays, Effect } from "effect"
import { TIER_CHANGES_MAX } from "../../replication/TierStart.ts"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import type { Cut } from "../journal/Nodes.ts"
import { METADATA_TIMEOUT_MS, Unconfirmed, variableOf } from "../journal/Ownership.ts"
import type { Prove } from "../proof/Prover.ts"

/** A proof must last until the next round can use it. A round that takes this many times its validity has stalled. */
const SLOW_ROUND_FACTOR = 15

export interface OffloadParts extends ArchiverParts {
  readonly prove: Prove
}

const advanceTiers = Effect.fnUntraced(function* (
  { metadata }: JournalParts,
  journal: JournalWriter,
  { image }: Cut,
  changes: ReadonlyArray<TierChange>
): Effect.fn.Return<void, JournalError> {
  for (const some of Arrays.chunksOf(changes, TIER_CHANGES_MAX)) {
    // Tiered storage may have been off since the cut, and records deleted without a trace in the metadata.
    const tiers = some.filter(
      ({ topicId }) => metadata.image().topicById(topicId)?.configs === image.topicById(topicId)!.configs
    )
    const command = { _tag: "AdvanceTiers", tiers, archiver: variableOf(journal.ownership) } as const
    const result = yield* Effect.mapError(metadata.propose(command, METADATA_TIMEOUT_MS), () => new Unconfirmed())
    if (result._tag !== "Applied") return yield* new Unconfirmed()
  }
})

export class Offload {
  /** Whether records wait for their proof, or for their leader to delete them. */
  hasWork = false
  readonly #parts: OffloadParts
  readonly #journal: JournalWriter
  readonly #proofs: Proofs
  readonly #validMs: number
  #lastRunMs: number = Number.NEGATIVE_INFINITY
  #localOffsets: Record<string, number> = {}
  #released: { readonly offsets: Record<string, number>; readonly untilMs: number } | undefined

  constructor(parts: OffloadParts, journal: JournalWriter) {
    this.#parts = parts
    this.#journal = journal
    this.#validMs = Math.max(parts.proofMs, parts.lagMaxMs)
    this.#proofs = new Proofs(journal.findings.damage, this.#validMs)
  }

  /** By log key, the offset below which records may leave the disks now. */
  get released(): Record<string, number> {
    return this.#released && this.#parts.nowMs() <= this.#released.untilMs ? this.#released.offsets : this.#localOffsets
  }

  readonly run = Effect.fn("Archiver.offload")(function* (
    this: Offload,
    cut: Cut
  ): Effect.fn.Return<void, JournalError> {
    const { nowMs, prove } = this.#parts
    const journal = this.#journal
    const proofs = this.#proofs
    const { catalog, draft } = journal
    assert(!draft.hasChanges, "only committed extents may join a tier")
    const tiered = cut.logs.filter((log) => log.tiered !== undefined)
    this.#localOffsets = Object.fromEntries(tiered.map((log) => [logKey(log), log.tiered!.localOffset]))
    this.#released = undefined
    const due = tiered.filter((log) => this.#isDue(log))
    this.hasWork = due.length > 0
    const lateMs = Math.max(0, nowMs() - this.#lastRunMs - this.#validMs / 2)
    const graceMs = lateMs < SLOW_ROUND_FACTOR * this.#validMs ? lateMs : 0
    this.#lastRunMs = nowMs()
    const plan = (log: DraftCut) => proofs.plan(catalog.log(log), log, nowMs() - graceMs)
    const tasks = inReadingOrder(due.map(plan))
    if (tasks.length > 0) yield* prove({ journal, proofs, tasks })
    if (due.some((log) => plan(log).last !== undefined)) yield* journal.check()
    if (journal.lost.entries) return
    const released = { offsets: { ...this.#localOffsets }, untilMs: nowMs() + this.#validMs }
    const changes: Array<TierChange> = []
    for (const log of due) {
      const { last, releasedOffset } = plan(log)
      released.offsets[logKey(log)] = releasedOffset
      if (last === undefined) continue
      const { topicId, partition, startOffset } = catalog.log(log)
      const end = { endOffset: last.endOffset, timeline: journal.timeline.id, epoch: last.epoch }
      draft.cancelRewritesBelow(log, end.endOffset)
      changes.push({ topicId, partition, leaderEpoch: log.leaderEpoch, startOffset, end })
    }
    yield* advanceTiers(this.#parts, journal, cut, changes)
    this.#released = released
  })

  #isDue(cut: DraftCut): boolean {
    const { catalog, draft } = this.#journal
    const extents = dueExtents(catalog.log(cut), cut)
    if (extents.length === 0 || !draft.isCurrent(cut) || predatesCompaction(catalog.log(cut), cut)) return false
    const joining = extents.filter(({ endOffset }) => endOffset > (cut.tierEnd ?? 0))
    return joining.length === 0 || draft.admitToTier(cut, joining)
  }
}
