/**
 * What others have decided about a timeline (docs/internals/timelines.md). A notice says everything in its name, so a
 * listing is enough to read it, and its contents cannot be damaged.
 */

import { type EntryName, NO_PARENT } from "./Names.ts"

export interface Notice {
  /**
   * - `replaced`: a restored cluster has a point of its own.
   * - `retired`: an operator has given up the timeline.
   * - `expired`: its objects may be deleted. Only this kind is final.
   */
  readonly kind: "replaced" | "retired" | "expired"
  /** The number of the timeline's newest entry, or 0. A later entry cancels the notice. */
  readonly sequence: number
  readonly timeMs: number
  /** The timeline of the notice's writer, or `NO_WRITER`. */
  readonly by: string
}

/** No timeline and no archiver has this id. */
export const NO_WRITER = "0"

const NOTICE = /^(replaced|retired|expired)-(\d+)-(\d+)-([0-9a-f]+)(\.spare)?$/

export const noticesOf = (timeline: string): string => `${timeline}/notices/`

const keyOf = (timeline: string, { kind, sequence, timeMs, by }: Notice, padding: "" | "0" = ""): string =>
  `${noticesOf(timeline)}${kind}-${sequence}-${padding}${timeMs}-${by}`

/** Returns the keys of a notice's two copies. Some stores list a key after those that start with it, so the spare has a zero before its time. */
export const noticeCopies = (timeline: string, notice: Notice): ReadonlyArray<string> => [
  keyOf(timeline, notice),
  `${keyOf(timeline, notice, "0")}.spare`
]

/** Returns all keys that may have the notice, starting with its first copy. A spare of format 3 lacks the zero. */
export const noticeKeys = (timeline: string, notice: Notice): ReadonlyArray<string> => [
  ...noticeCopies(timeline, notice),
  `${keyOf(timeline, notice)}.spare`
]

export const parseNotice = (name: string): Notice | undefined => {
  const [, kind, sequence, timeMs, by = ""] = NOTICE.exec(name) ?? []
  if (kind === undefined) return undefined
  return { kind: kind as Notice["kind"], sequence: Number(sequence), timeMs: Number(timeMs), by }
}

/** A fence is an empty entry by another writer. An archiver of any release stops writing to a journal that has one. */
export const fenceAfter = (head: EntryName | undefined): EntryName => ({
  ...head,
  sequence: (head?.sequence ?? 0) + 1,
  timeMs: head?.timeMs ?? 0,
  kind: "progress",
  writer: NO_WRITER,
  id: "f",
  parent: head?.id ?? NO_PARENT
})

export const isFence = ({ writer }: EntryName): boolean => writer === NO_WRITER
