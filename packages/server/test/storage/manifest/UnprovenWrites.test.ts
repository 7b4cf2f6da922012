/** How recovery treats a direct write that no later block proves, and the records that follow it. */
import type { Edit } from "@chronik-effect/core/log/Edit.ts"
import { CHECKPOINT_FILE } from "@chronik-effect/server/storage/directory/Entries.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { readWhole } from "../../../src/io/disk/Disk.ts"
import { append, DATA, makeBatch, openStream } from "../log/PartitionStoreWorld.ts"
import { LARGE, simulatedNode, until } from "../SimulatedNode.ts"

/** Kills a node whose direct write of two batches, and whose later edits, are only in the page cache. */
const killed = Effect.fnUntraced(function* (...edits: ReadonlyArray<Edit>) {
  const node = yield* simulatedNode()
  const { disk } = node
  const store = openStream(node, 1)
  yield* node.put(store, 1)
  const { later } = disk
  const held: Array<() => void> = []
  disk.manualSyncs = true
  disk.later = (operation, done) => (operation === "syncDirectory" ? void held.push(done) : later(operation, done))
  append(store, makeBatch({ records: 1, bytes: LARGE }))
  const { logPath, size } = store.segments.files[0]!
  for (const edit of edits) node.journal.record(1, edit)
  yield* until("the block is written", () => disk.pendingSyncs.some(({ path }) => path === logPath))
  const left = disk.crash("killed", 1)
  disk.later = later
  for (const done of held) done()
  return { left, logPath, size }
})

it.effect(
  "an intact write is kept, and made durable with its names, even if the kernel has marked its pages clean",
  () =>
    Effect.gen(function* () {
      const { left, logPath } = yield* killed()
      const bytes = readWhole(left.service, logPath)
      left.service.open(logPath, "write").datasync(() => {})
      left.finishSync(0, "EIO")
      expect((yield* simulatedNode(left)).journal.log(1).state.endOffset).toBe(2)
      expect(readWhole(left.snapshot("lost", 1).service, logPath)).toEqual(bytes)
    })
)

it.effect.each(["missing", "short", 7, 8, 11, 15, 16, 500])("a write is torn if its file is wrong: %s", (wrong) =>
  Effect.gen(function* () {
    const { left, logPath, size } = yield* killed()
    if (typeof wrong === "number") left.damage(logPath, wrong, 1)
    else if (wrong === "missing") left.service.remove(logPath)
    else left.service.open(logPath, "write").truncate(size - 1)
    left.service.remove(`${DATA}/recent-writes`)
    const node = yield* simulatedNode(left)
    expect(openStream(node, 1)).toMatchObject({ logEndOffset: 1, failure: undefined })
    yield* node.collected
    expect([logPath, `${logPath}.stray`].filter(left.service.exists)).toEqual([])
  })
)

it.effect("a write that cannot be read is kept, and fails the replica", () =>
  Effect.gen(function* () {
    const { left, logPath } = yield* killed()
    left.reject = (operation, path) => (operation === "read" && path === logPath ? "EIO" : undefined)
    const failure = { reason: expect.stringContaining("EIO") }
    expect(openStream(yield* simulatedNode(left), 1)).toMatchObject({ logEndOffset: 2, failure })
  })
)

const DROP: Edit = { _tag: "Drop", at: 5, kept: { name: "old", at: 5 } }

it.effect.each<{ edits: ReadonlyArray<Edit>; state: object }>([
  { edits: [{ _tag: "AdvanceStart", offset: 2 }], state: { startOffset: 0 } },
  { edits: [{ _tag: "Delete" }], state: { endOffset: 0 } },
  { edits: [DROP, { _tag: "ReleaseKept" }], state: { incarnation: 1, kept: undefined } }
])("after a torn write, only removals still apply: $state", ({ edits, state }) =>
  Effect.gen(function* () {
    const { left, logPath } = yield* killed(...edits)
    left.damage(logPath, 500, 1)
    expect((yield* simulatedNode(left)).journal.log(1).state).toMatchObject(state)
  })
)

it.effect("no later startup can do without the checkpoint that holds the decision", () =>
  Effect.gen(function* () {
    const { left } = yield* killed()
    yield* (yield* simulatedNode(left)).journal.durable
    const later = left.snapshot("lost", 1)
    later.service.remove(`${DATA}/${CHECKPOINT_FILE}`)
    expect(String(yield* Effect.flip(simulatedNode(later)))).toContain("does not match the write-ahead log: 1 edits")
  })
)
