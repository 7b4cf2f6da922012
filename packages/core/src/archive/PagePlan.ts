/**
 * Decides which extents of a log to seal into pages, and which pages to open (docs/internals/tiered-storage.md).
 *
 * A log changes at its two ends, so its levels rise from the start and fall toward the end, with a few extents per level
 * on each side. Their number is therefore logarithmic. Any other shape is valid too, and repeated plans lead back to this one.
 */
import { assert } from "../base/Assert.ts"
import { indexAfter } from "./Catalog.ts"
import type { Extent } from "./Format.ts"
import { LARGE_BYTES, type OffsetRange } from "./MergePlan.ts"
import { levelOf, sizeInPage } from "./Pages.ts"

export const STEPS_MAX = 256

export interface PageRules {
  /** The size of a full page. */
  readonly pageExtents: number
  /** A disk can replace the extents above this offset, so they must not be in a page. */
  readonly tierEnd: number
  /** Extents that the leader's disk still has are not sealed, so that they can be repaired. */
  readonly localOffset: number
  /** The ranges that are being rewritten. */
  readonly pinned: ReadonlyArray<OffsetRange>
  /** The names of the pages that cannot be opened now. */
  readonly unreadable: Pick<ReadonlySet<string>, "has">
}

/**
 * Replaces the consecutive extents `parts`. Those in `opened` give way to the contents of their pages. With `seals`, the
 * result becomes one new page.
 */
export interface PageStep {
  readonly parts: ReadonlyArray<Extent>
  readonly opened: ReadonlyArray<Extent>
  readonly seals: boolean
}

/** The indexes of consecutive extents of one level that may be sealed. */
interface Run {
  readonly level: number
  readonly first: number
  readonly end: number
  /** Fewer extents are not worth a write. */
  readonly countMin: number
}

export const opening = (sealed: Extent): PageStep => ({ parts: [sealed], opened: [sealed], seals: false })

/** A page at either end of a log is written again after this many extents. Higher levels change rarely. */
const batchOf = (pageExtents: number, level: number): number => Math.ceil(pageExtents / (level === 0 ? 8 : 32))

const isSmall = ({ page, bytes }: Extent): boolean => page === undefined && bytes < LARGE_BYTES

/** The newest small extents may still be merged with later ones. */
const sealableCount = (extents: ReadonlyArray<Extent>, { pageExtents, tierEnd, localOffset }: PageRules): number => {
  const offloaded = indexAfter(extents, Math.min(tierEnd, localOffset))
  let count = offloaded
  while (count > 0 && offloaded - count + 1 < pageExtents / 2 && isSmall(extents[count - 1]!)) count--
  return count
}

const runsOf = (extents: ReadonlyArray<Extent>, rules: PageRules): ReadonlyArray<Run> => {
  // No plan gets further than this.
  const count = Math.min(sealableCount(extents, rules), 2 * STEPS_MAX * rules.pageExtents)
  const pinned = new Set<number>()
  for (const { baseOffset, endOffset } of rules.pinned)
    for (let i = indexAfter(extents, baseOffset); i < count && extents[i]!.baseOffset < endOffset; i++) pinned.add(i)
  const levelAt = (i: number): number => (i < 0 || i >= count || pinned.has(i) ? -1 : levelOf(extents[i]!))
  const runs: Array<Run> = []
  for (let first = 0, end = 1, highest = -1; first < count; first = end++) {
    const level = levelAt(first)
    if (level < 0) continue
    while (levelAt(end) === level) end++
    const batch = batchOf(rules.pageExtents, level)
    const isEnclosed = levelAt(first - 1) > level && levelAt(end) > level
    // The first extents of a level are the next to expire, and its last page may still grow.
    const [expiring, growing] = [level > highest ? batch : 0, level > 0 && levelAt(end) < level ? 1 : 0]
    const run = { level, first: first + expiring, end: end - growing, countMin: isEnclosed ? 1 : Math.max(2, batch) }
    if (run.end - run.first >= run.countMin) runs.push(run)
    highest = Math.max(highest, level)
  }
  return runs
}

/** Adds steps that fill pages with the run. A neighboring page with room is replaced, so that pages stay large. */
const sealRun = (extents: ReadonlyArray<Extent>, run: Run, rules: PageRules, steps: Array<PageStep>): void => {
  const { pageExtents, unreadable } = rules
  const hasRoom = (neighbor: Extent | undefined, size: number): neighbor is Extent =>
    neighbor?.page?.level === run.level + 1 &&
    neighbor.page.size + size <= pageExtents &&
    !unreadable.has(neighbor.pack) &&
    neighbor !== steps.at(-1)?.parts.at(-1)
  for (let next = run.first; next < run.end && steps.length < STEPS_MAX;) {
    const [left, right] = [extents[next - 1], extents[run.end]]
    const parts = hasRoom(left, Math.max(run.countMin, sizeInPage(extents[next]!))) ? [left] : []
    let size = parts[0]?.page?.size ?? 0
    while (next < run.end && (parts.length < 2 || size + sizeInPage(extents[next]!) <= pageExtents)) {
      size += sizeInPage(extents[next]!)
      parts.push(extents[next++]!)
    }
    if (next === run.end && parts.length < run.countMin) return
    if (next === run.end && hasRoom(right, size)) parts.push(right)
    steps.push({ parts, opened: parts.filter((part) => levelOf(part) > run.level), seals: true })
  }
}

/** Returns steps for separate parts of the log, in order. The caller applies any of them, and asks again. */
export const planPages = (extents: ReadonlyArray<Extent>, rules: PageRules): ReadonlyArray<PageStep> => {
  assert(rules.pageExtents >= 2, "a page must have room for two extents")
  // With its first extent open, a log counts no deleted bytes, and retention needs no page to see that nothing is due.
  const misplaced = [...extents.slice(0, 1), ...extents.slice(indexAfter(extents, rules.tierEnd))].find(
    ({ page, pack }) => page !== undefined && !rules.unreadable.has(pack)
  )
  if (misplaced !== undefined) return [opening(misplaced)]
  const runs = runsOf(extents, rules)
  const lowest = runs.reduce((min, { level }) => Math.min(min, level), Number.POSITIVE_INFINITY)
  const steps: Array<PageStep> = []
  for (const run of runs) if (run.level === lowest) sealRun(extents, run, rules, steps)
  assert(
    steps.every(({ parts }) => parts[0] !== extents[0] && parts.at(-1)!.endOffset <= rules.tierEnd),
    "a page must list only live extents of a tier"
  )
  return steps
}
