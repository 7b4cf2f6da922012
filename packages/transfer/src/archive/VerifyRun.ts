/**
 * What a verification has achieved so far, for the case that it cannot finish.
 *
 * **Format** A bookmark is `<timeline>.<time>.<batches>.<owner>/<pack>.<checksum>`. It says that the point's packs up to
 * that one are intact. The checksum also covers the point's name, so a mistyped bookmark skips nothing.
 */
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { formatEntryName } from "@chronik-effect/core/archive/Names.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import type { ChosenPoint } from "./Points.ts"
import { Problems } from "./Problems.ts"

const BOOKMARK = /^([0-9a-f]{16})\.(\d{1,15})\.(\d+)\.([0-9a-f/-]*)\.[0-9a-f]+$/

type Point = Pick<ChosenPoint, "timeline" | "name">

interface Position {
  /** The owner and the name of a pack or a page. A verification goes through them in this order. */
  readonly object: string
  /** The number of batches up to and including that object. */
  readonly batches: number
}

export interface Bookmark extends Position {
  readonly text: string
  readonly timeline: string
  readonly atMs: number
}

const START: Position = { object: "", batches: 0 }

export const parseBookmark = (text: string): Bookmark | undefined => {
  const [, timeline, atMs, batches, object = ""] = BOOKMARK.exec(text) ?? []
  return timeline === undefined ? undefined : { text, timeline, atMs: Number(atMs), batches: Number(batches), object }
}

const bookmarkText = ({ timeline, name }: Point, { object, batches }: Position): string => {
  const text = `${timeline}.${name.timeMs}.${batches}.${object}`
  const signed = new TextEncoder().encode(text + formatEntryName(name))
  return `${text}.${(crc32c(signed, 0, signed.length) >>> 0).toString(16)}`
}

export class VerifyRun {
  readonly resumed: Bookmark | undefined
  problems: Problems = new Problems()
  /** Whether the point still existed after the first problem. If it did not, a sweep explains the problem. */
  isConfirmed: boolean | undefined
  #point: Point | undefined
  #position: Position = START
  /** The objects after `#position` that are being read, in order. An intact one has its number of batches. */
  readonly #open = new Map<string, number | undefined>()
  #isBlocked = false

  constructor(resumed?: Bookmark) {
    this.resumed = resumed
  }

  /** Undefined if a new verification would repeat nothing. */
  get bookmark(): string | undefined {
    if (this.#point === undefined) return this.resumed?.text
    return this.#position === START ? undefined : bookmarkText(this.#point, this.#position)
  }

  /** Returns false if the run resumes a bookmark of another point. */
  begin(point: Point): boolean {
    const { resumed } = this
    if (resumed !== undefined && bookmarkText(point, resumed) !== resumed.text) return false
    this.problems = new Problems()
    this.isConfirmed = undefined
    this.#point = point
    this.#position = resumed ?? START
    this.#open.clear()
    this.#isBlocked = false
    return true
  }

  /** Returns whether the object of an extent has to be read. The calls must come in the order of the objects. */
  open(extent: Extent): boolean {
    const object = this.#objectOf(extent)
    if (object <= (this.resumed?.object ?? "")) return false
    assert(object > this.#position.object, "a verification must go through the objects in order")
    if (!this.#isBlocked) this.#open.set(object, undefined)
    return true
  }

  /** The bookmark never passes a problem, so that a resumed run finds it again. */
  close(extent: Extent, batches: number): void {
    this.#isBlocked ||= this.problems.found.length > 0
    if (this.#isBlocked || !this.#open.has(this.#objectOf(extent))) return
    this.#open.set(this.#objectOf(extent), batches)
    for (const [object, count] of this.#open) {
      if (count === undefined) return
      this.#position = { object, batches: this.#position.batches + count }
      this.#open.delete(object)
    }
  }

  #objectOf({ timeline = this.#point!.timeline, pack }: Extent): string {
    return `${timeline}/${pack}`
  }
}
