/** A parent can expire once a restore counts as complete, so any doubt must make the restore incomplete. */
import { LINEAGE_FORMAT, type Timeline } from "@chronik-effect/core/archive/Format.ts"
import { type EntryKind, formatEntryName } from "@chronik-effect/core/archive/Names.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { RESTORE_PLAN } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import type { RestoreSource } from "@chronik-effect/core/metadata/Variables.ts"
import { writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { MemoryStore, type StoreFault, storeFailure } from "../../../../transfer/test/objects/MemoryStore.ts"
import type { JournalParts } from "../../../src/archive/journal/JournalWriter.ts"
import { variableOf } from "../../../src/archive/journal/Ownership.ts"
import { type Beginning, documentOf } from "../../../src/archive/timeline/Start.ts"

const OWN = { id: "own", clusterId: "c" }
const RESTORE = { _tag: "Restore", parent: "p" } as const

const nameOf = (sequence: number, kind: EntryKind = "point"): string =>
  formatEntryName({ sequence, timeMs: sequence, kind, writer: "a", id: `${sequence}`, parent: `${sequence - 1}` })
const POINT = nameOf(2)

/** `idle` and `write` are points. An `old` point does not say whether it has a write. */
type Step = "idle" | "write" | "old" | "progress" | "lost" | "damaged"

interface Setting {
  readonly journal?: ReadonlyArray<Step>
  /** Null if the cluster was not restored. */
  readonly plan?: Partial<RestoreSource> | null
  /** The document of an earlier try. */
  readonly sent?: Timeline
  readonly fault?: StoreFault
}

async function storeWith(journal: ReadonlyArray<Step>): Promise<MemoryStore> {
  const store = new MemoryStore()
  for (const [index, step] of journal.entries()) {
    if (step === "lost") continue
    const name = nameOf(index + 1, step === "progress" ? step : "point")
    const lastWrite = { sequence: journal.lastIndexOf("write", index) + 1, timeMs: 0 }
    const entry = { name, logs: [], packsFrom: 0, ...(step !== "old" && { lastWrite }) }
    await Effect.runPromise(writeEntry(store, LINEAGE_FORMAT, "p", "journal", entry))
    if (step === "damaged") for (const [key, bytes] of store.objects) if (key.endsWith(name)) bytes.fill(0)
  }
  return store
}

async function documentFor(beginning: Beginning, setting: Setting = {}): Promise<Timeline> {
  const { journal = ["write", "write", "idle"], plan = {}, sent, fault } = setting
  const variables = new Map<string, string>()
  const source = { timeline: "p", entry: POINT, stage: "done", ends: 7, ...plan }
  if (plan !== null) variables.set(RESTORE_PLAN, JSON.stringify(source))
  if (sent !== undefined) {
    const { name, value } = variableOf({ timeline: sent.id, location: "", writers: [], document: sent })
    variables.set(name, value)
  }
  const image = emptyImage("c").with({ variables })
  const store = Object.assign(await storeWith(journal), { fault })
  const parts: JournalParts = { store, metadata: { image: () => image } as JournalParts["metadata"] }
  return Effect.runPromise(documentOf(parts, image, OWN.id, beginning))
}

const restore = { timeline: "p", ends: 7, isNamed: false }
const start = { point: POINT, parentHead: 3, isComplete: true }
const restored = { ...OWN, parent: "p", origin: "restore" } as const
const complete = { ...restored, succeeds: 3, start: { ...start, restore } }

describe("a restore of the second entry", () => {
  it.each<[string, ReadonlyArray<Step>, boolean]>([
    ["is the newest", ["write", "write"], true],
    ["is followed by points without writes", ["write", "write", "idle", "idle"], true],
    ["is the newest of an older format", ["old", "old"], true],
    [
      "is followed by a lost entry, and by a point that shows it had no write",
      ["write", "write", "lost", "idle"],
      true
    ],
    ["is followed by a write", ["write", "write", "write", "idle"], false],
    ["is followed by a point of an older format", ["old", "old", "old"], false],
    ["is followed by a damaged point", ["write", "write", "damaged"], false],
    ["is followed by a lost entry, which may have been a point", ["write", "write", "lost", "progress"], false],
    ["is no longer listed, like all others", [], false]
  ])("that %s", async (_, journal, isComplete) => {
    const document = await documentFor(RESTORE, { journal })
    expect(document.start).toStrictEqual({ point: POINT, parentHead: journal.length, isComplete, restore })
  })

  it.each<[ReadonlyArray<Step>, true | undefined]>([
    [["idle", "idle"], true],
    [["idle", "idle", "damaged"], undefined],
    [["idle", "idle", "lost", "progress"], undefined]
  ])("in %j has isParentUnwritten=%s", async (journal, expected) => {
    expect((await documentFor(RESTORE, { journal })).start?.isParentUnwritten).toBe(expected)
  })

  it.each(["list", "get"])("decides nothing if a %s request fails", async (failing) => {
    const fault: StoreFault = ({ operation }, perform) => (operation === failing ? storeFailure("rejected") : perform)
    await expect(documentFor(RESTORE, { fault })).rejects.toMatchObject({ reason: "rejected" })
  })
})

const left = (head?: string) => ({ timeline: "p", location: "", writers: [], ...(head && { head }) })
const fork = (inherits: boolean, head?: string): Beginning => ({
  _tag: "Fork",
  left: left(head),
  origin: "copy",
  inherits
})
const forked = { ...OWN, parent: "p", origin: "copy" } as const
const repaired = { ...OWN, parent: "p", origin: "repair" } as const

it.each<[string, Beginning, Setting, Timeline]>([
  ["a new cluster", { _tag: "New" }, { plan: null }, OWN],
  [
    "a restore from another archive",
    { _tag: "New" },
    { plan: { atMs: 0, isNamed: true } },
    {
      ...OWN,
      start: { point: POINT, parentHead: 0, isComplete: false, restore: { ...restore, atMs: 0, isNamed: true } }
    }
  ],
  ["a restore", RESTORE, {}, complete],
  ["a restore that inherits", { ...RESTORE, base: POINT }, {}, { ...complete, base: POINT }],
  [
    "a restore that has skipped damage",
    RESTORE,
    { plan: { hasSkipped: true } },
    { ...restored, start: complete.start }
  ],
  ["a restore whose plan lacks the end offsets", RESTORE, { plan: { ends: undefined } }, { ...restored, succeeds: 3 }],
  ["a restore whose plan names another timeline", RESTORE, { plan: { timeline: "q" } }, restored],
  ["a restore without a plan", RESTORE, { plan: null }, restored],
  ["a repair", { _tag: "Repair", left: left() }, {}, { ...repaired, succeeds: 3 }],
  ["a repair of lost entries", { _tag: "Repair", left: left(nameOf(9)) }, {}, { ...repaired, succeeds: 9 }],
  ["a fork without an entry", fork(false), {}, forked],
  ["a fork", fork(false, POINT), {}, { ...forked, start }],
  ["a fork that inherits", fork(true, POINT), {}, { ...forked, base: POINT, start }]
])("the document of %s", async (_, beginning, setting, expected) => {
  expect(await documentFor(beginning, setting)).toStrictEqual(expected)
})

describe("a second try, after the parent has gone on,", () => {
  const earlier = { ...complete, succeeds: 2, start: { ...complete.start, parentHead: 2 } }
  const { succeeds: _, ...skipping } = earlier
  const { start: __, ...startless } = earlier

  it.each<[string, Timeline, Setting]>([
    ["the same restore", earlier, {}],
    ["a restore that had skipped damage already", skipping, { plan: { hasSkipped: true } }]
  ])("keeps the document of %s", async (_, sent, setting) => {
    expect(await documentFor(RESTORE, { ...setting, sent })).toEqual(sent)
  })

  it.each<[string, Timeline, Setting]>([
    ["another timeline", { ...earlier, id: "other" }, {}],
    ["another parent", { ...earlier, parent: "q" }, {}],
    ["another origin", { ...earlier, origin: "copy" }, {}],
    ["another base", { ...earlier, base: POINT }, {}],
    ["an older format", startless, {}],
    ["a restore that has skipped damage since", earlier, { plan: { hasSkipped: true } }]
  ])("does not keep the document of %s", async (_, sent, setting) => {
    expect(await documentFor(RESTORE, { ...setting, sent })).toEqual(await documentFor(RESTORE, setting))
  })
})
