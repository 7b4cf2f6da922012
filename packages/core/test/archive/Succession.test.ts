import { describe, expect, it } from "vitest"
import { type EntryName, formatEntryName } from "../../src/archive/Names.ts"
import { type Member, successionOf } from "../../src/archive/Succession.ts"
import { NO_WRITE } from "../../src/archive/Writes.ts"

const pointAt = (sequence: number): EntryName => ({
  sequence,
  timeMs: 10 * sequence,
  kind: "point",
  writer: "a",
  id: "1",
  parent: "0"
})

/** A restore without writes, of a parent whose last write is in entry 5. That parent is no longer in the archive. */
const attempt = (id: string, sequence: number): Member => ({
  id,
  clusterId: id,
  parent: "gone",
  origin: "restore",
  start: { point: formatEntryName(pointAt(sequence)), parentHead: 9, isComplete: sequence >= 5 },
  notices: [],
  first: pointAt(1),
  head: pointAt(1),
  newest: pointAt(1),
  lastWrite: NO_WRITE
})

describe("if only attempts remain,", () => {
  it.each([
    ["the one with the latest point stands in, whenever it was made", [2, 4, 3], "1"],
    ["the newest complete one stands in", [7, 6, 3], "1"]
  ])("%s", (_, sequences, id) => {
    const attempts = sequences.map((sequence, i) => attempt(`${i}`, sequence))
    expect(successionOf(attempts)).toMatchObject({ _tag: "Line", line: [{ id }] })
  })
})
