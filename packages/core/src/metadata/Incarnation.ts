/**
 * The number of one process lifetime of a node: how often its directory was started, and a part by chance.
 *
 * The count alone orders lives, and is not enough to tell them apart: a copy of a directory, put back after the node had started from
 * the original once more, counts to the same number. It would pass for the process that was lost, and could lead the epoch that this
 * one led, without what it had acknowledged (rules 18 and 19). With chance in it the two differ, and the second one is refused.
 *
 * A refused process must note so in its directory and never start from it again: its next start would have a greater number.
 */
import { assert } from "../base/Assert.ts"
import type { Prng } from "../base/Prng.ts"

const CHANCES = 2 ** 20

/** `starts`: the directory's count, on disk before this number is shown to anybody. */
export const incarnationOf = (starts: number, random: Prng): number => {
  assert(starts >= 1 && starts < 2 ** 32, "a directory's starts are counted from 1")
  return starts * CHANCES + random.below(CHANCES)
}

/** Where the ids of a process's questions begin: an answer to one of the lives before it fits none of them. */
export const firstIdOf = (incarnation: number): number => (Math.floor(incarnation / CHANCES) % 2 ** 20) * 2 ** 32

/** Whether two lives claim to be the same start of a directory. Smaller numbers are counts alone, as older versions wrote them. */
export const isSameStart = (a: number, b: number): boolean =>
  a === b || (a >= CHANCES && Math.floor(a / CHANCES) === Math.floor(b / CHANCES))

/** Whether a process is older than one that its own directory was started as: an old copy of a disk was put back. */
export const isOutdated = (claimed: number, known: number): boolean =>
  claimed !== known && (claimed < known || isSameStart(claimed, known))
