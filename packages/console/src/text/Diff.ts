/**
 * A line diff, by Myers' algorithm. Its time grows with the square of the number of changes, so the search has limits.
 * Beyond them, everything between the common start and the common end counts as replaced.
 */

const EDITS_MAX = 4_000
const STEPS_MAX = 30_000_000

export interface DiffLine {
  readonly change: "same" | "removed" | "added"
  readonly text: string
  /** The line's numbers in the old and the new text, from 1. */
  readonly before: number | undefined
  readonly after: number | undefined
}

export interface Diff {
  readonly lines: ReadonlyArray<DiffLine>
  /** False if the search reached a limit. The diff is then correct, but marks more lines than necessary. */
  readonly isMinimal: boolean
}

type Change = DiffLine["change"]

/**
 * Whether the best path to diagonal `index` of a round adds a line. `previous` holds the furthest positions in the old
 * text after the round before.
 */
const comesByAdding = (previous: Int32Array, index: number): boolean =>
  index === 0 || (index < previous.length && previous[index - 1]! < previous[index]!)

/** Returns the furthest positions after each number of edits, or undefined if a limit is reached. */
function search(a: Int32Array, b: Int32Array): ReadonlyArray<Int32Array> | undefined {
  const rounds: Array<Int32Array> = []
  let steps = 0
  for (let edits = 0; edits <= EDITS_MAX; edits++) {
    const previous = rounds.at(-1) ?? Int32Array.of(0)
    const round = new Int32Array(edits + 1)
    rounds.push(round)
    for (let index = 0; index <= edits; index++) {
      const diagonal = 2 * index - edits
      const from = comesByAdding(previous, index) ? previous[index]! : previous[index - 1]! + 1
      let x = from
      while (x < a.length && x - diagonal < b.length && a[x] === b[x - diagonal]) x++
      round[index] = x
      if (x === a.length && x - diagonal === b.length) return rounds
      steps += 1 + x - from
      if (steps > STEPS_MAX) return undefined
    }
  }
  return undefined
}

/** Follows the rounds backward from the end of both texts. */
function changesOf(rounds: ReadonlyArray<Int32Array>, aLength: number, bLength: number): ReadonlyArray<Change> {
  const changes: Array<Change> = []
  let x = aLength
  let index = (aLength - bLength + rounds.length - 1) / 2
  for (let edits = rounds.length - 1; edits > 0; edits--) {
    const previous = rounds[edits - 1]!
    const isAdded = comesByAdding(previous, index)
    if (!isAdded) index--
    for (; x > previous[index]! + (isAdded ? 0 : 1); x--) changes.push("same")
    changes.push(isAdded ? "added" : "removed")
    x = previous[index]!
  }
  for (; x > 0; x--) changes.push("same")
  return changes.reverse()
}

const repeated = (change: Change, length: number): ReadonlyArray<Change> => new Array<Change>(length).fill(change)

export function diffLines(oldText: string, newText: string): Diff {
  const [oldLines, newLines] = [oldText.split("\n"), newText.split("\n")]
  const shorter = Math.min(oldLines.length, newLines.length)
  let head = 0
  let tail = 0
  while (head < shorter && oldLines[head] === newLines[head]) head++
  while (head + tail < shorter && oldLines.at(-1 - tail) === newLines.at(-1 - tail)) tail++
  // Lines are compared as numbers, so that a step does not depend on their length.
  const ids = new Map<string, number>()
  const middleOf = (lines: ReadonlyArray<string>) =>
    Int32Array.from(lines.slice(head, lines.length - tail), (line) => {
      if (!ids.has(line)) ids.set(line, ids.size)
      return ids.get(line)!
    })
  const [a, b] = [middleOf(oldLines), middleOf(newLines)]
  const isOneSided = a.length === 0 || b.length === 0
  const rounds = isOneSided ? undefined : search(a, b)
  const middle =
    rounds === undefined
      ? repeated("removed", a.length).concat(repeated("added", b.length))
      : changesOf(rounds, a.length, b.length)
  let [x, y] = [0, 0]
  const lines = repeated("same", head)
    .concat(middle, repeated("same", tail))
    .map((change) => ({
      change,
      text: change === "added" ? newLines[y]! : oldLines[x]!,
      before: change === "added" ? undefined : ++x,
      after: change === "removed" ? undefined : ++y
    }))
  return { lines, isMinimal: isOneSided || rounds !== undefined }
}

/** Replaces each run of unchanged lines that is more than `context` lines from a change with the run's length. */
export function folded(lines: ReadonlyArray<DiffLine>, context: number): ReadonlyArray<DiffLine | number> {
  const rows: Array<DiffLine | number> = []
  lines.forEach((line, at) => {
    const last = rows.at(-1)
    if (lines.slice(Math.max(0, at - context), at + context + 1).some(({ change }) => change !== "same"))
      rows.push(line)
    else if (typeof last === "number") rows[rows.length - 1] = last + 1
    else rows.push(1)
  })
  return rows
}
