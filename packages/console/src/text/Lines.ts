/** Reads a field that has one NAME=VALUE per line. */
import type { Pair } from "@chronik-effect/core/text/Pair.ts"

export interface Pairs {
  readonly pairs: ReadonlyArray<Pair>
  /** Names the first line that cannot be read. */
  readonly problem: string | undefined
}

export function pairsOf(text: string, read: (line: string) => Pair | undefined, example: string): Pairs {
  const lines = text.split("\n").filter((line) => line.trim() !== "")
  const wrong = lines.find((line) => read(line) === undefined)
  return {
    pairs: lines.map(read).filter((pair) => pair !== undefined),
    problem: wrong && `Each line must be NAME=VALUE, such as ${example}, but one is “${wrong}”.`
  }
}
