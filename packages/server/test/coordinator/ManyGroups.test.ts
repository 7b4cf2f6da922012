/** Counts the work per slice of a coordinator with many groups. */

import { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import { OffsetTable } from "@chronik-effect/core/group/state/OffsetTable.ts"
import { expect, it, onTestFinished, vi } from "@effect/vitest"
import { Effect } from "effect"
import { installCountedSlices } from "../../../../test/support/CountedSlices.ts"
import { until } from "../../../../test/support/Until.ts"
import { commit } from "./GroupCommands.ts"
import { MemoryNode, TOPIC_ID, withGroups } from "./GroupHarness.ts"

const GROUPS = 1_000
const STEPS = 10

it.effect("loads, summarizes and sweeps a few groups per slice, in all shards together", () =>
  Effect.gen(function* () {
    const node = new MemoryNode({ "offsets.topic.num.partitions": "10" })
    node.createTopic("t", TOPIC_ID, 1)
    yield* withGroups(node, (_, groups) =>
      Effect.gen(function* () {
        yield* groups.find("any")
        for (let index = 0; index < GROUPS; index++) yield* groups.ask(commit(1, { groupId: `g${index}` }))
      })
    )
    const viewed = vi.spyOn(OffsetTable.prototype, "movesOf")
    onTestFinished(() => viewed.mockRestore())
    const steps = [vi.spyOn(GroupMachine.prototype, "load"), viewed, vi.spyOn(GroupMachine.prototype, "replay")]
    const done = (): number => steps.reduce((sum, { mock }) => sum + mock.calls.length, 0)
    const totals = [0]
    onTestFinished(installCountedSlices(STEPS, () => totals.push(done())))
    yield* withGroups(node, (_, groups) =>
      Effect.gen(function* () {
        expect((yield* groups.list([], [])).value).toHaveLength(GROUPS)
        const slices: Array<number> = []
        const visited = yield* groups.visitStandings((slice) =>
          Effect.sync(() => void slices.push(slice.filter(({ standings }) => standings[0]!.committed === 1).length))
        )
        expect([visited.isPartial, slices.reduce((a, b) => a + b), Math.max(...slices)]).toEqual([false, GROUPS, 1_000])
        node.apply({ _tag: "DeleteTopic", topicId: TOPIC_ID })
        yield* until("all tombstones", () => done() === 3 * GROUPS)
      })
    )
    const perSlice = totals.map((total, index) => (totals[index + 1] ?? done()) - total)
    // The tombstones of several slices can be replayed in one.
    expect(Math.max(...perSlice)).toBeLessThan(GROUPS / 10)
  })
)

it.effect("a survey continues in the same shard after a full slice, and visits each group once", () =>
  Effect.gen(function* () {
    const node = new MemoryNode({ "offsets.topic.num.partitions": "1" })
    node.createTopic("t", TOPIC_ID, 1)
    yield* withGroups(node, (_, groups) =>
      Effect.gen(function* () {
        yield* groups.find("any")
        const ids = Array.from({ length: GROUPS + 10 }, (_, index) => `g${index}`)
        for (const groupId of ids) yield* groups.ask(commit(1, { groupId }))
        const slices: Array<ReadonlyArray<string>> = []
        yield* groups.visitStandings((slice) => Effect.sync(() => void slices.push(slice.map((one) => one.groupId))))
        expect([slices.length, slices.flat().sort()]).toEqual([2, ids.sort()])
      })
    )
  })
)

it.effect("an offset that a sweep has missed does not apply to a new topic of the same name", () =>
  Effect.gen(function* () {
    const node = new MemoryNode()
    node.createTopic("t", TOPIC_ID)
    const offsets = commit(7).offsets.map((offset) => ({ ...offset, topicId: TOPIC_ID }))
    yield* withGroups(node, (_, groups) => Effect.andThen(groups.find("g"), groups.ask(commit(7, { offsets }))))
    node.apply({ _tag: "DeleteTopic", topicId: TOPIC_ID })
    node.createTopic("t", "CCCCCCCCCCCCCCCCCCCCCQ")
    const { value } = yield* withGroups(node, (_, groups) => groups.fetchOffsets("g", null, false))
    expect(value).toMatchObject([{ partitions: [{ committedOffset: -1 }] }])
  })
)

it.effect("hundreds of deleted topics share two passes over the groups", () =>
  Effect.gen(function* () {
    const node = new MemoryNode({ "offsets.topic.num.partitions": "1" })
    node.createTopic("t", TOPIC_ID)
    yield* withGroups(node, (_, groups) =>
      Effect.gen(function* () {
        yield* groups.find("any")
        for (let index = 0; index < 100; index++) yield* groups.ask(commit(1, { groupId: `g${index}` }))
        const [shard, visit] = [groups.shards()[0]!, vi.spyOn(OffsetTable.prototype, "topicsWithOffsets")]
        onTestFinished(() => visit.mockRestore())
        for (let i = 0; i < 300; i++) shard.tell({ _tag: "TopicsDeleted", topics: [i === 150 ? "t" : `t${i}`] })
        yield* until("the sweeps", () => visit.mock.calls.length > 0 && !shard.isSweeping)
        expect(visit.mock.calls.length).toBeLessThanOrEqual(200)
        expect((yield* groups.fetchOffsets("g99", null, false)).value).toEqual([])
      })
    )
  })
)
