import { expect, it, vi } from "vitest"
import { acksOf } from "../../src/metadata/Acknowledgement.ts"
import type { CompareAndSet } from "../../src/metadata/Command.ts"
import { commandProblem, FORMATS } from "../../src/metadata/Formats.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { decodeSnapshot, encodeSnapshot } from "../../src/metadata/Snapshot.ts"
import { tierOf } from "../../src/metadata/Tiers.ts"
import { VARIABLES } from "../../src/metadata/Variables.ts"

const change = (expected: string | null, value: string | null): CompareAndSet => ({
  _tag: "CompareAndSet",
  name: "v",
  expected,
  value
})
const { image } = replay(emptyImage("c"), change(null, "one"), 0)

it("changes a variable only from the expected value", () => {
  for (const expected of [null, "", "two"]) {
    const stale = replay(image, change(expected, "three"), 1)
    expect(stale.result).toMatchObject({ _tag: "Rejected", message: "Another request has changed the variable 'v'." })
    expect(stale.image.variables.get("v")).toBe("one")
  }
  expect(replay(image, change("one", "two"), 1).image.variables.get("v")).toBe("two")
})

it("keeps variables in a snapshot", () => {
  expect([...decodeSnapshot(encodeSnapshot(image)).variables]).toEqual([["v", "one"]])
})

it("waits for a quorum with metadata.acks=leader", () => {
  expect(acksOf(change(null, "one"), "leader")).toBe("quorum")
})

const withText = (name: string, value: string): MetadataImage =>
  replay(emptyImage("c"), { ...change(null, value), name }, 0).image

it("writes back the text that it has read, even with the fields of a later release", () => {
  const text = '{"writers":["a"],"later":1,"timeline":"t","location":"/archive"}'
  const stored = withText("archive/t", text)
  const command = VARIABLES.ownership.change(stored, VARIABLES.ownership.read(stored, "t"), "t")
  expect(command).toEqual({ _tag: "CompareAndSet", name: "archive/t", expected: text, value: text })
})

it.for([
  ["0a", { _tag: "Objects", owner: "0a" }],
  ["checkpoints", { _tag: "Documents", folder: "checkpoints" }],
  ["journal", { _tag: "Documents", folder: "journal" }],
  [null, { _tag: "Ended" }]
] as const)("stores the scrub's stage as the part %s, which released builds read", ([part, stage]) => {
  const fields = { timeline: "t", startedMs: 1, endSequence: 2, after: "", bytes: 3 }
  const pass = VARIABLES.scrub.read(withText("archive-scrub", JSON.stringify({ ...fields, part })))!
  expect(pass).toEqual({ ...fields, stage })
  expect(JSON.parse(VARIABLES.scrub.encode(pass))).toEqual({ ...fields, part })
})

const UNREADABLE = ["{", "null", "[]", "{}", '{"startOffset":0,"endOffset":null,"timeline":7,"epoch":0,"cursors":[]}']

it.for(UNREADABLE)("never takes %s for a missing tier, ownership or restore", (text) => {
  expect(() => tierOf(withText("tier/t/0", text), "t", 0)).toThrow("tier/t/0 must be readable")
  expect(() => VARIABLES.ownership.read(withText("archive/t", text), "t")).toThrow("archive/t must be readable")
  expect(() => VARIABLES.restorePlan.read(withText("restore-plan", text))).toThrow("restore-plan must be readable")
})

it.for(UNREADABLE)("lets the sweep and the scrub start over after %s, and replaces that value", (text) => {
  expect(VARIABLES.sweep.read(withText("archive-sweep", text))).toBeUndefined()
  expect(VARIABLES.scrub.read(withText("archive-scrub", text))).toBeUndefined()
  expect(VARIABLES.sweep.change(withText("archive-sweep", text), undefined).expected).toBe(text)
})

it("rejects a variable before its first format", () => {
  const command = VARIABLES.sweep.change(image, { cursors: {}, changed: [] })
  using _newer = vi.spyOn(VARIABLES.sweep, "firstFormat", "get").mockReturnValue(21)
  expect(commandProblem(FORMATS, image, command)).toContain("needs data format 21, but the cluster uses format 20")
  expect(commandProblem(FORMATS, image.with({ format: 21 }), command)).toBeUndefined()
})
