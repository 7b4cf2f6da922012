import { expect, it } from "vitest"
import { withCauses } from "../../src/conditions/Causes.ts"
import { type Condition, conditionOf } from "../../src/conditions/Conditions.ts"
import { diagnosisOf } from "../../src/conditions/Diagnosis.ts"
import { shortened } from "../../src/conditions/Lists.ts"

const down = (node: number) => conditionOf({ _tag: "down" }, node)
const lagging = (topic: string, ...nodes: Array<number>) =>
  conditionOf({ _tag: "under-replicated", topic, partitions: 1, nodes })
const many = <A>(make: (name: string) => A) => Array.from({ length: 200 }, (_, i) => make(`t${i}`))
const causes = (...conditions: Array<Condition>) => withCauses(conditions).map(({ causedBy }) => causedBy)

const saying = (observation: string, ...advice: Array<string>) => ({
  message: [observation, ...advice].join(" "),
  observation,
  advice
})
const fromOlderNode = ({ observation: _, advice: __, ...condition }: Condition): Condition => condition

const linesOf = (conditions: ReadonlyArray<Condition>) =>
  diagnosisOf(conditions).flatMap(({ lines, advice, effects }) => [
    ...lines.map(({ text }) => text),
    ...(advice === "" ? [] : [advice]),
    ...effects.map(({ severity, text }) => `> ${severity}: ${text}`)
  ])

it("a failure explains an effect only if every node of the effect has one", () => {
  expect(causes(down(3), lagging("a", 3), lagging("b", 2), lagging("c", 2, 3), lagging("d", 3, 4))).toEqual([
    undefined,
    "down",
    undefined,
    undefined,
    undefined
  ])
})

it("a failed replica explains only its own topic", () => {
  const failed = conditionOf({ _tag: "replica-failed", topic: "a", partition: 0, state: "offline", cause: "" }, 3)
  expect(causes(failed, lagging("a", 3), lagging("b", 3))).toEqual([undefined, "replica-failed", undefined])
})

it("an effect of an effect belongs to the first cause", () => {
  const cutOff = conditionOf({ _tag: "no-controller", state: "no-contact" }, 1)
  const rejecting = conditionOf({ _tag: "rejecting-writes", topic: "a", partitions: 1, nodes: [1] })
  expect(causes(conditionOf({ _tag: "no-quorum" }), cutOff, rejecting)).toEqual([undefined, "no-quorum", "no-quorum"])
})

it("a code of a newer release is a cause of its own", () => {
  const newer = { ...down(1), ...saying("It is new.", "Wait."), code: "new" }
  expect(linesOf(withCauses([newer]))).toEqual(["On node 1: It is new. Wait."])
})

it.each([
  ["all conditions", (all: ReadonlyArray<Condition>) => all],
  ["a shortened list", shortened]
])("nodes that are down take a line, and so does each kind of effect, from %s", (_, list) => {
  const lost = conditionOf({ _tag: "leaderless", topic: "single", partitions: 2, nodes: [3] })
  const all = withCauses([down(3), down(4), ...many((name) => lagging(name, 3, 4)), lagging("slow", 2), lost])
  expect(linesOf(list(all))).toEqual([
    "Nodes 3, 4, down: The controller receives no heartbeats from it. Start the node, or check its log and its network.",
    "> problem: Topic single has 2 partitions without a leader.",
    "> warning: Topic t0 has 1 partition with replicas that are lagging or down, on nodes 3, 4. 199 more cases like this, such as t1, t2, t3.",
    lagging("slow", 2).message
  ])
})

it.each([
  ["all conditions", (all: ReadonlyArray<Condition>) => all],
  ["a shortened list", shortened]
])("many causes of one kind share their advice, from %s", (_, list) => {
  const lines = linesOf(list(many((topic) => conditionOf({ _tag: "unfinished-restore", topic }))))
  expect(lines.slice(4)).toEqual([
    "The restore of topic t4 is unfinished, so clients cannot use it.",
    "195 more cases like this, such as t5, t6, t7.",
    'If "restore" is not running, run it again, or delete the topic.'
  ])
})

it("an effect whose cause is not in the list is shown in full", () => {
  const [, effect] = withCauses([down(3), lagging("a", 3)])
  expect(linesOf([effect!])).toEqual([effect!.message])
})

it("an effect is shown in full if the code of its cause belongs only to another effect", () => {
  const lost = conditionOf({ _tag: "leaderless", topic: "a", partitions: 1, nodes: [3] })
  const effect = { ...lagging("b", 2), causedBy: "leaderless" }
  expect(linesOf([...withCauses([down(3), lost]), effect]).at(-1)).toBe(effect.message)
})

it("only counts further cases that have no name", () => {
  const nameless = [..."ABCDEFG"].map((message) => ({ ...conditionOf({ _tag: "no-quorum" }), ...saying(message) }))
  expect(linesOf(nameless).at(-1)).toBe("2 more cases like this.")
})

it("a group belongs to no node, so a cause on any node explains it, but only in the cause's topic", () => {
  const state = { _tag: "unknown", cause: "no-leader" } as const
  const unknown = (topic: string) =>
    conditionOf({ _tag: "group-lag-unknown", group: "g", topic, partition: 0, partitions: 1, state })
  const lost = conditionOf({ _tag: "leaderless", topic: "a", partitions: 1, nodes: [3] })
  const unchecked = (node?: number) => conditionOf({ _tag: "groups-unchecked", cause: "" }, node)
  expect(causes(lost, unknown("a"), unknown("b"))).toEqual([undefined, "leaderless", undefined])
  expect(causes(down(3), unchecked(), unchecked(2), lagging("a"))).toEqual([undefined, "down", undefined, undefined])
})

it("a condition that nothing explains stays as it is", () => {
  const { node: _, ...newer } = { ...down(1), code: "new" }
  const stuck = { ...newer, code: "group-stuck" }
  expect(withCauses([newer, stuck])).toStrictEqual([newer, stuck])
})

it("a node's problem names its partition, and further cases are named by their partitions or nodes", () => {
  const of = (code: string, node: number, place = {}) => ({
    ...down(node),
    code,
    reason: { _tag: code, ...place },
    ...saying(`Cause ${node}.`)
  })
  const nodes = [1, 2, 3, 4, 5, 6, 7]
  const failed = linesOf(nodes.map((partition) => of("replica-failed", 1, { topic: "t", partition })))
  expect([failed[0], failed[5]]).toEqual([
    "Node 1, replica-failed on t-1: Cause 1.",
    "2 more cases like this: t-6, t-7."
  ])
  const silent = linesOf(nodes.map((node) => of("unreachable", node)))
  expect([silent[0], silent[5]]).toEqual(["Node 1, unreachable: Cause 1.", "2 more cases like this: node 6, node 7."])
})

it("shares only the entries that the advice of every cause ends with", () => {
  const cause = (...parts: Parameters<typeof saying>) => ({
    ...conditionOf({ _tag: "no-quorum" }),
    ...saying(...parts)
  })
  expect(linesOf([cause("One.", "Wait.", "Look.", "Retry."), cause("Two.", "Look.", "Retry.")])).toEqual([
    "One. Wait.",
    "Two.",
    "Look. Retry."
  ])
  expect(linesOf([cause("One.", "Wait.", "Go."), cause("Two.", "Wait.", "Stop.")])).toEqual([
    "One. Wait. Go.",
    "Two. Wait. Stop."
  ])
  expect(linesOf([cause("One. Wait."), cause("Two. Wait.")])).toEqual(["One. Wait.", "Two. Wait."])
})

it("stuck groups keep the command that names them, and share the remedy", () => {
  const state = { _tag: "not-advancing", forMs: 1, records: 1 } as const
  const stuck = (group: string) =>
    conditionOf({ _tag: "group-stuck", group, topic: "t", partition: 0, partitions: 1, state })
  expect(linesOf([stuck("a"), stuck("b")])).toEqual([
    expect.stringMatching(/^Group a, .* alter group a --set \S+$/),
    expect.stringMatching(/^Group b, .* alter group b --set \S+$/),
    stuck("a").remedy
  ])
})

it("shows the whole message of a condition without parts, as a cause and as an effect", () => {
  const [own, older] = [lagging("a", 3), fromOlderNode(lagging("b", 3))]
  expect(linesOf([own, older])).toEqual([own.message, older.message])
  expect(linesOf(withCauses([down(3), older])).at(-1)).toBe(`> warning: ${older.message}`)
})

it("an effect has its whole observation, even if a quoted error has several sentences", () => {
  const full = conditionOf({ _tag: "out-of-descriptors", cause: "EMFILE." }, 1)
  const paused = conditionOf({ _tag: "flush-paused", cause: "Cannot open a. Too many files are open." }, 1)
  expect(linesOf(withCauses([full, paused])).at(-1)).toMatch(/^> warning: On node 1: .* Too many files are open\.$/)
})

it("counts the conditions that a list leaves out, even if it shows all the others", () => {
  expect(linesOf([{ ...lagging("a", 3), omitted: 4 }]).at(-1)).toBe("4 more cases like this.")
})

it("advises waiting for a changed retention only while that is deleting something", () => {
  const low = (expiringBytes?: number) =>
    conditionOf({ _tag: "low-disk-space", node: 1, freeBytes: 1, totalBytes: 100, expiringBytes }).remedy
  expect(low(0)).toBe(low())
  expect(low(2_048)).toMatch(/deleting 2(\.0)? ?Ki?B/)
})
