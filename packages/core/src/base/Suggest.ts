/**
 * "Did you mean" suggestions: finds the known name that is closest to the user's input.
 */

/** Counts the insertions, deletions, substitutions and adjacent swaps between two words. */
export function editDistance(a: string, b: string): number {
  const width = b.length + 1
  const rows = new Uint16Array((a.length + 1) * width)
  for (let j = 0; j < width; j++) rows[j] = j
  for (let i = 1; i <= a.length; i++) {
    rows[i * width] = i
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1] ? 0 : 1
      const at = i * width + j
      let best = Math.min(rows[at - width]! + 1, rows[at - 1]! + 1, rows[at - width - 1]! + same)
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        best = Math.min(best, rows[at - 2 * width - 2]! + 1)
      }
      rows[at] = best
    }
  }
  return rows[a.length * width + b.length]!
}

/** Returns the closest name in `known`, or undefined if none is close enough to suggest a typo. */
export function nearest(written: string, known: Iterable<string>): string | undefined {
  const bound = Math.max(1, Math.floor(written.length / 3))
  let best: string | undefined
  let bestDistance = bound + 1
  for (const name of known) {
    if (Math.abs(name.length - written.length) >= bestDistance) continue
    const distance = editDistance(written.toLowerCase(), name.toLowerCase())
    if (distance < bestDistance) {
      best = name
      bestDistance = distance
    }
  }
  return best
}

/** Returns ` Did you mean "x"?`, or an empty string. */
export function didYouMean(written: string, known: Iterable<string>, prefix = ""): string {
  const name = nearest(written, known)
  return name === undefined ? "" : ` Did you mean "${prefix}${name}"?`
}

/**
 * Returns the known name that an unknown field or option most likely misspells. It is stricter than `nearest`, because
 * a match rejects the input. Apart from case, separators and the unit `Ms`, the names may differ by one edit from four
 * letters on, and by two from eight. Shorter names may only have two letters swapped.
 */
export function nearMiss(written: string, known: Iterable<string>): string | undefined {
  const plain = (name: string): string => name.replace(/Ms$|_ms$|[-_. ]/g, "").toLowerCase()
  const word = plain(written)
  const byPlain = new Map(Array.from(known, (name) => [plain(name), name]))
  const closest = nearest(word, byPlain.keys())
  if (closest === undefined) return undefined
  const editsMax = Math.min(2, Math.floor(Math.max(word.length, closest.length) / 4))
  const isSwap = word.length < 4 && [...word].sort().join() === [...closest].sort().join()
  return isSwap || editDistance(word, closest) <= editsMax ? byPlain.get(closest) : undefined
}
