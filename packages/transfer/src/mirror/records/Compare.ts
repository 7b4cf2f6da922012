/** Reads a range of a partition from both clusters, and compares it (docs/internals/mirror.md). */
import { readOffsets, STABLE } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { baseOffset, endOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import { Comparison, type KeyShare, type Side } from "./Comparison.ts"
import { type Log, type Read, readLog, release } from "./LogReader.ts"

export interface Range {
  readonly source: Log
  readonly target: Log
  readonly from: number
  readonly end: number
  readonly isCompacted: boolean
  /** Gets the offsets up to which a log that is not compacted agrees. */
  readonly onAgreed?: ((offset: number) => void) | undefined
}

export interface Verdict extends Readonly<Pick<Comparison, "differsAt" | "hasCommon" | "gapEnd" | "largestBatch">> {
  /** The offset of a record that only one side has, and that no later record replaces. */
  readonly unmatchedAt: number | undefined
}

/** The unmatched keys of one comparison. One comparison at a time may have `LARGE_FACTOR` times as many. */
const KEYS_MAX = 16_000
const LARGE_FACTOR = 32
const largeTurn = Semaphore.makeUnsafe(1)

class Cursor {
  /** The batches that were read but not compared, the next one last. */
  batches: Array<Uint8Array> = []
  logStartOffset = 0
  offset: number
  readonly log: Log
  #last: Read | undefined

  constructor(log: Log, offset: number) {
    this.log = log
    this.offset = offset
  }

  needsRead(end: number): boolean {
    return this.batches.length === 0 && this.offset < end
  }

  /** Forgets the batches of the last read. */
  release(): void {
    this.batches = []
    if (this.#last !== undefined) release(this.#last)
  }

  read(end: number): Effect.Effect<void, ClientError> {
    if (!this.needsRead(end)) return Effect.void
    this.release()
    return Effect.map(readLog(this.log, this.offset, end), (read) => {
      this.#last = read
      this.batches = read.batches.toReversed()
      this.offset = read.nextOffset
      this.logStartOffset = Math.max(this.logStartOffset, read.logStartOffset)
    })
  }
}

/** Reads a side again if it lacks tombstones, because their keys may have values below the compared range. */
const checkTombstones = Effect.fnUntraced(function* (
  comparison: Comparison,
  side: Side,
  cursor: Cursor,
  end: number
): Effect.fn.Return<void, ClientError> {
  const start = cursor.offset
  while (comparison.lacked[side].size > 0 && comparison.differsAt === undefined && cursor.needsRead(end)) {
    yield* cursor.read(end)
    for (const batch of cursor.batches.toReversed()) comparison.findUndeleted(side, batch, start)
    cursor.release()
  }
})

/** Returns undefined if there are too many unmatched keys. */
const pass = Effect.fnUntraced(function* (
  range: Range,
  keys: KeyShare,
  keysMax: number
): Effect.fn.Return<Verdict | undefined, ClientError> {
  const { from, end, isCompacted } = range
  const comparison = new Comparison(from, isCompacted ? keys : undefined)
  const [source, target] = [new Cursor(range.source, from), new Cursor(range.target, from)]
  const start = () => Math.max(source.logStartOffset, target.logStartOffset)
  while (comparison.differsAt === undefined) {
    if (comparison.size > keysMax) return undefined
    if (source.needsRead(end) || target.needsRead(end)) {
      yield* Effect.all([source.read(end), target.read(end)], { concurrency: 2, discard: true })
      continue
    }
    const [left, right] = [source.batches.at(-1), target.batches.at(-1)]
    if (left === undefined && right === undefined) break
    const [original, copy] = [isBefore(right, left) ? undefined : left, isBefore(left, right) ? undefined : right]
    const offset = Math.min(end, endOffset(original ?? copy!, 0), endOffset(copy ?? original!, 0))
    if (offset > start()) comparison.add(original, copy, start(), offset)
    if (original && (offset === end || offset === endOffset(original, 0))) source.batches.pop()
    if (copy && (offset === end || offset === endOffset(copy, 0))) target.batches.pop()
    if (!isCompacted && comparison.differsAt === undefined) range.onAgreed?.(offset)
  }
  comparison.close(end)
  // A side may have compacted a record because of one beyond the range.
  for (const side of [source, target]) {
    if (comparison.unmatched.size === 0 || comparison.differsAt !== undefined) break
    const { client, topic, partition } = side.log
    const { stable } = (yield* readOffsets(client, [{ topic, partition }], { stable: STABLE }))[0]!
    while (comparison.unmatched.size > 0 && side.needsRead(stable)) {
      yield* side.read(stable)
      for (const batch of side.batches.splice(0)) comparison.replaceWith(batch)
    }
  }
  source.release()
  target.release()
  yield* checkTombstones(comparison, "original", new Cursor(range.source, start()), end)
  yield* checkTombstones(comparison, "copy", new Cursor(range.target, start()), end)
  const { differsAt, hasCommon, gapEnd, largestBatch, unmatched } = comparison
  return {
    differsAt,
    hasCommon,
    gapEnd,
    largestBatch,
    unmatchedAt: [...unmatched.values()].find((offset) => offset >= start())
  }
})

const isBefore = (one: Uint8Array | undefined, other: Uint8Array | undefined): boolean =>
  one !== undefined && other !== undefined && endOffset(one, 0) <= baseOffset(other, 0)

export const agrees = ({ differsAt, unmatchedAt }: Verdict): boolean => (differsAt ?? unmatchedAt) === undefined

/** Halves the keys until each share fits into memory. */
const inPasses = Effect.fnUntraced(function* (range: Range, keysMax: number): Effect.fn.Return<Verdict, ClientError> {
  const shares: Array<KeyShare> = [{ remainder: 0, divisor: 1 }]
  for (;;) {
    const { remainder, divisor } = shares.pop()!
    const verdict = yield* pass(range, { remainder, divisor }, keysMax)
    if (verdict === undefined)
      shares.push({ remainder, divisor: 2 * divisor }, { remainder: remainder + divisor, divisor: 2 * divisor })
    else if (shares.length === 0 || !agrees(verdict)) return verdict
  }
})

export const compare = (range: Range, keysMax: number = KEYS_MAX): Effect.Effect<Verdict, ClientError> =>
  Effect.flatMap(pass(range, { remainder: 0, divisor: 1 }, keysMax), (verdict) =>
    verdict === undefined ? largeTurn.withPermit(inPasses(range, LARGE_FACTOR * keysMax)) : Effect.succeed(verdict)
  )
