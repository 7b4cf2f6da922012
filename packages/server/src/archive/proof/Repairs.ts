/**
 * Uploads damaged extents again from their leaders' disks. A repaired range becomes a suspect, so its damage ends only
 * after the new extents were committed and read back.
 */

import type { UploadedRange, UploadRange } from "@chronik-effect/core/archive/Calls.ts"
import { bytesOf, logKey } from "@chronik-effect/core/archive/Catalog.ts"
import type { DraftCut } from "@chronik-effect/core/archive/Draft.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type DamagedRange, KnownDamage, rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { packKey } from "@chronik-effect/core/archive/Names.ts"
import { type Contents, headBefore, intactHead, replacementOf } from "@chronik-effect/core/archive/Replacement.ts"
import { adoptionOf } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { skipsDamage } from "@chronik-effect/transfer/archive/DamageText.ts"
import { getExisting, ifIntact } from "@chronik-effect/transfer/archive/Documents.ts"
import { overlapping } from "@chronik-effect/transfer/archive/Examine.ts"
import { Effect } from "effect"
import type { ArchiverParts, Round } from "../journal/ArchiverParts.ts"
import type { JournalWriter } from "../journal/JournalWriter.ts"
import type { Nodes } from "../journal/Nodes.ts"
import { storeRescued } from "./Rescues.ts"

const RETRY_MS = 600_000
const EXTENTS_PER_UPLOAD = 1_024

interface Repair {
  readonly cut: DraftCut
  readonly old: Extent
  readonly range: UploadRange
}

export class Repairs {
  /** The keys of the logs that compaction has changed since their upload, so that only a whole new copy repairs them. */
  #wholeLogs = new Set<string>()
  readonly #parts: ArchiverParts
  readonly #journal: JournalWriter
  /** The repairs that no committed entry has yet. */
  readonly #drafted = new KnownDamage()
  readonly #retryMs = new WeakMap<Extent, number>()

  constructor(parts: ArchiverParts, journal: JournalWriter) {
    this.#parts = parts
    this.#journal = journal
  }

  takeWholeLogs(): ReadonlySet<string> {
    const keys = this.#wholeLogs
    this.#wholeLogs = new Set()
    return keys
  }

  /** Returns whether it has used the round's time for optional uploads. */
  *run({ nodes, isAwaited }: Round, logs: ReadonlyArray<DraftCut>): Effect.fn.Return<boolean> {
    const { nowMs, lagMaxMs } = this.#parts
    const { damage } = this.#journal.findings
    const endMs = nowMs() + lagMaxMs / 4
    yield* this.#storeRescued(endMs)
    if (damage.isEmpty) return false
    const cuts = new Map(logs.map((cut) => [logKey(cut), cut]))
    const planned = damage.ranges.flatMap((range) => this.#plan(range, cuts.get(logKey(range))))
    const due = [...new Map(planned.map((one) => [one.old, one])).values()].filter(
      ({ old }) => isAwaited || nowMs() >= (this.#retryMs.get(old) ?? 0)
    )
    const repairOn = ([node, own]: [number, Array<Repair>]) => Effect.gen(() => this.#upload(nodes, node, own, endMs))
    yield* Effect.forEach(
      Map.groupBy(due, ({ cut }) => cut.leader),
      repairOn,
      { concurrency: "unbounded" }
    )
    return due.length > 0
  }

  /** Call this when the draft has no changes left. */
  committed(): void {
    const { draft, findings } = this.#journal
    for (const range of this.#drafted.ranges) {
      if (this.#wholeLogs.has(logKey(range)) || draft.rewritesOf(range) === undefined) continue
      this.#drafted.clear(range, range.baseOffset, range.endOffset)
      findings.suspects.add(range)
    }
  }

  /** After a failure, the range is examined and rescued again. */
  *#storeRescued(endMs: number): Effect.fn.Return<void> {
    const { store, nowMs } = this.#parts
    const { findings, timeline } = this.#journal
    while (findings.rescued.length > 0 && nowMs() < endMs) {
      const rescued = findings.rescued.shift()!
      yield* Effect.catch(storeRescued(store, this.#journal, rescued), ({ message }) =>
        Effect.logWarning(`A repair will be retried. ${message}`)
      )
      this.#drafted.add(rangeOf(timeline.id, rescued.log, rescued.old))
    }
  }

  #plan(damaged: DamagedRange, cut: DraftCut | undefined): ReadonlyArray<Repair> {
    const { draft, findings } = this.#journal
    if (cut === undefined || !draft.isCurrent(cut) || draft.rewritesOf(cut) === undefined) return []
    const { topicId, partition, leaderEpoch, compacted } = cut
    const log = draft.log(cut)
    const localOffset = Math.max(log.startOffset, cut.tiered?.localOffset ?? cut.tierEnd ?? 0)
    return overlapping(log.extents, damaged).flatMap((old) => {
      const baseOffset = Math.max(old.baseOffset, localOffset)
      const { endOffset } = old
      if ([findings.suspects, this.#drafted].some((set) => set.overlaps(log, old.baseOffset, endOffset))) return []
      const range = { topicId, partition, leaderEpoch, baseOffset, endOffset, verifies: true }
      if (old.page === undefined && baseOffset < endOffset)
        return [{ cut, old, range: { ...range, ...(compacted && { source: compacted.source }) } }]
      if (findings.rescued.length === 0)
        findings.beyondRepair.add({ ...damaged, baseOffset: old.baseOffset, endOffset })
      return []
    })
  }

  *#upload(nodes: Nodes, node: number, waiting: Array<Repair>, endMs: number): Effect.fn.Return<void> {
    const { nowMs, packBytes } = this.#parts
    const { timeline, nextSequence: sequence, isSharded } = this.#journal
    // Half of an extent repairs nothing, so only the size of a request limits its time.
    const upload = { timeline: timeline.id, sequence, isSharded, budgetMs: RETRY_MS }
    while (waiting.length > 0 && nowMs() < endMs && !nodes.failures.has(node)) {
      let count = 0
      let bytes = 0
      while (count < Math.min(waiting.length, EXTENTS_PER_UPLOAD) && bytes < packBytes)
        bytes += waiting[count++]!.old.bytes
      const repairs = waiting.splice(0, count)
      const results = yield* nodes.upload(node, { ...upload, ranges: repairs.map(({ range }) => range) })
      for (const [i, result] of results.entries()) yield* this.#accept(repairs[i]!, result)
    }
  }

  *#accept(repair: Repair, { extents, obstacle }: UploadedRange): Effect.fn.Return<void> {
    const { cut, old } = repair
    const { draft, findings, timeline } = this.#journal
    const isComplete = extents.at(-1)?.endOffset === old.endOffset
    if (!isComplete && obstacle !== "compacted") return
    const replacement = isComplete ? yield* this.#replacement(repair, extents) : undefined
    const range = rangeOf(timeline.id, cut, old)
    if (replacement !== undefined) draft.repage(cut, replacement)
    else if (old.endOffset > (cut.tierEnd ?? 0)) this.#wholeLogs.add(logKey(cut))
    else {
      this.#retryMs.set(old, this.#parts.nowMs() + RETRY_MS)
      return findings.beyondRepair.add(range)
    }
    this.#drafted.add(range)
    yield* this.#journal.warnOfLostPoints()
  }

  /** Returns undefined if the disk has other batches, which may not add up with those around them. */
  *#replacement(
    { cut, old, range }: Repair,
    uploaded: ReadonlyArray<Extent>
  ): Effect.fn.Return<ReadonlyArray<Extent> | undefined> {
    const { catalog, draft, image } = this.#journal
    if (uploaded.at(-1)!.epoch !== old.epoch) return undefined
    const isForced = old.endOffset <= (cut.tierEnd ?? 0) && skipsDamage(catalog, cut)
    const { startOffset, source } = draft.log(cut)
    const isUnchanged = cut.compacted === undefined || cut.compacted.source === source
    if (range.baseOffset <= Math.max(old.baseOffset, startOffset))
      return isUnchanged || isForced || bytesOf(uploaded) === old.bytes ? replacementOf(old, uploaded) : undefined
    const derived = headBefore(old, uploaded)
    // A restore changes the batches on their way to the disk, and a merge hides that they were inherited.
    const isExact = isUnchanged && old.timeline === undefined && derived.bytes > 0 && adoptionOf(image) === undefined
    const head = isExact ? derived : yield* this.#readHead(old, range.baseOffset)
    if (head !== undefined && (isUnchanged || head.bytes === derived.bytes)) return replacementOf(old, uploaded, head)
    return isForced
      ? replacementOf(old, uploaded, head ?? { ...derived, bytes: Math.max(1, derived.bytes) })
      : undefined
  }

  #readHead(old: Extent, offset: number): Effect.Effect<Contents | undefined> {
    return Effect.matchEffect(ifIntact(getExisting(this.#parts.store, packKey(this.#journal.timeline.id, old), old)), {
      onSuccess: (stored) => Effect.succeed(stored && intactHead(stored, old, offset)),
      onFailure: ({ message }) => Effect.as(Effect.logWarning(`A repair will be retried. ${message}`), undefined)
    })
  }
}
