/** Which records two timelines share, as the omissions of a restore show it. */
import { Effect } from "effect"
import { expect, it } from "vitest"
import { restoring, sketched } from "./SketchedArchive.ts"

const UNSURE = "later-records?"
const SOURCE = ["t1=0-2", "t1=0-5", "t1=0-9"]

it.each<[string, Parameters<typeof sketched>[0], string, ReadonlyArray<string>]>([
  ["a restore from the newest point", { a: SOURCE, b: { from: "a3", points: ["t2=0-12"] } }, "b1", []],
  [
    "a restore that has written more than it lacks",
    { a: SOURCE, b: { from: "a2", points: ["t2=0-20"] } },
    "b1",
    ["later-timeline t 4 a3"]
  ],
  [
    "the source of that restore",
    { a: SOURCE, b: { from: "a2", points: ["t2=0-20"] } },
    "a3",
    ["later-timeline t 15 b1"]
  ],
  [
    "a restore from the first point",
    { a: SOURCE, b: { from: "a1", points: ["t2=0-3"] } },
    "b1",
    ["later-timeline t 7 a3"]
  ],
  [
    "a fork of an older format",
    { a: SOURCE, b: { from: "a2", origin: "old", points: ["t1=0-20"] } },
    "b1",
    ["later-timeline t 4 a3"]
  ],
  [
    "a repair",
    { a: SOURCE, b: { from: "a1", origin: "repair", points: ["t1=0-12"] } },
    "a3",
    ["later-timeline t 3 b1"]
  ],
  ["a cluster that only shares the archive", { a: SOURCE, b: ["t2=0-20"] }, "b1", ["recreated-topic t 9 a3"]],
  [
    "a restore with added partitions",
    { a: SOURCE, b: { from: "a3", points: ["t2=0-9,0-4"] } },
    "a3",
    ["later-timeline t 4 b1"]
  ],
  [
    "two restores from different points",
    { a: SOURCE, b: { from: "a1", points: ["t2=0-7"] }, c: { from: "a3", points: ["t3=0-9"] } },
    "c1",
    ["later-timeline t 5 b1"]
  ],
  [
    "a restore of a restore",
    { a: SOURCE, b: { from: "a2", points: ["t2=0-7", "t2=0-8"] }, c: { from: "b1", points: ["t3=0-30"] } },
    "c1",
    ["later-timeline t 1 b2", "later-timeline t 4 a3"]
  ],
  [
    "a source whose records a listed restore has",
    { a: SOURCE, b: { from: "a3", points: ["t2=0-10"] } },
    "a1",
    ["later-timeline t 8 b1"]
  ],
  [
    "a topic that both have created since",
    { a: ["u1=0-1", "u1=0-1 t1=0-3"], b: { from: "a1", points: ["u2=0-1 t2=0-5"] } },
    "b1",
    ["recreated-topic t 3 a2"]
  ],
  [
    "a topic that the source has recreated since",
    { a: ["t1=0-2", "t1=0-4", "t9=0-3"], b: { from: "a2", points: ["t2=0-5"] } },
    "b1",
    ["recreated-topic t 3 a3"]
  ],
  [
    "a topic that the restored cluster has recreated",
    { a: SOURCE, b: { from: "a3", points: ["t2=0-9", "t3=0-20"] } },
    "b2",
    ["recreated-topic t 9 b1"]
  ],
  [
    "a topic that a fork has recreated",
    { a: SOURCE, b: { from: "a3", origin: "old", points: ["t1=0-10", "t3=0-20"] } },
    "a3",
    ["recreated-topic t 20 b2", "later-timeline t 1 b1"]
  ],
  [
    "a topic that the parent had recreated before the restore",
    { a: SOURCE, b: { from: "a3", points: ["t2=0-1", "t3=0-20"] }, c: { from: "b2", points: ["t4=0-20"] } },
    "c1",
    ["recreated-topic t 1 b1", "recreated-topic t 9 a3"]
  ],
  [
    "a topic beside one that was deleted",
    { a: SOURCE, b: { from: "a3", points: ["t2=0-9 u=0-0", "t2=0-9"] } },
    "b2",
    ["absent-topic u 0 b1"]
  ],
  [
    "an expired point whose ends the restore still has",
    { a: { points: SOURCE, oldest: 3 }, b: { from: "a2", points: ["t2=0-5", "t2=0-20"] } },
    "b2",
    ["later-timeline t 4 a3"]
  ],
  [
    "an expired point, and a restore that has written since",
    { a: { points: SOURCE, oldest: 3 }, b: { from: "a2", points: ["t2=0-7"] } },
    "b1",
    ["later-timeline t 2 a3", UNSURE]
  ],
  [
    "an expired point, and a restore whose offsets have passed those of its source",
    { a: { points: SOURCE, oldest: 3 }, b: { from: "a2", points: ["t2=0-20"] } },
    "b1",
    [UNSURE]
  ],
  [
    "the source of such a restore",
    { a: { points: SOURCE, oldest: 3 }, b: { from: "a2", points: ["t2=0-20"] } },
    "a3",
    ["later-timeline t 11 b1", UNSURE]
  ],
  [
    "an expired point, and a restore that has never written",
    { a: { points: SOURCE, oldest: 3 }, b: { from: "a2", isUnwritten: true, points: ["t2=0-6"] } },
    "b1",
    ["later-timeline t 3 a3"]
  ],
  [
    "an expired point of a fork",
    { a: { points: SOURCE, oldest: 3 }, b: { from: "a2", origin: "old", points: ["t1=0-7"] } },
    "b1",
    ["later-timeline t 2 a3", UNSURE]
  ],
  [
    "an expired point of a topic that the source has recreated since",
    { a: { points: ["t1=0-2", "t1=0-4", "t9=0-3"], oldest: 2 }, b: { from: "a1", points: ["t2=0-2"] } },
    "b1",
    ["recreated-topic t 3 a3", "later-timeline t 2 a2"]
  ],
  [
    "an expired point that was the last of its topic",
    { a: { points: ["t1=0-2", "t9=0-3"], oldest: 2 }, b: { from: "a1", points: ["t2=0-2"] } },
    "b1",
    ["recreated-topic t 3 a2"]
  ],
  [
    "two restores of a timeline that is gone",
    {
      a: { points: SOURCE, notice: "expired" },
      b: { from: "a2", points: ["t2=0-5", "t2=0-8"] },
      c: { from: "a3", points: ["t3=0-9"] }
    },
    "c1",
    ["later-timeline t 3 b2"]
  ],
  [
    "two restores from another archive",
    {
      b: { from: "a2", origin: "foreign", isUnwritten: true, points: ["t2=0-5"] },
      c: { from: "a3", origin: "foreign", isUnwritten: true, points: ["t3=0-9"] }
    },
    "b1",
    ["later-timeline t 4 c1"]
  ],
  [
    "a line with a timeline that is gone",
    { a: SOURCE, b: { from: "a2", notice: "expired", points: ["t2=0-5"] }, c: { from: "b1", points: ["t3=0-5"] } },
    "c1",
    ["later-timeline t 4 a3", UNSURE]
  ],
  [
    "a source whose records the result and a listed restore have between them",
    { a: SOURCE, b: { from: "a2", points: ["t2=0-6"] }, c: { from: "a3", points: ["t3=5-9"] } },
    "c1",
    ["later-timeline t 6 b1"]
  ],
  [
    "a fork that has kept its topic's id, although the name had a predecessor",
    { a: SOURCE, b: { from: "a2", origin: "copy", points: ["t9=0-0", "t1=0-7"] } },
    "a2",
    ["later-timeline t 2 b2", "later-records t 4 a3"]
  ],
  [
    "a recreated topic that the source never had",
    { a: [""], b: { from: "a1", points: ["t1=0-1", "t2=0-1"] } },
    "b2",
    ["recreated-topic t 1 b1"]
  ],
  [
    "an expired point of a copy",
    { a: { points: SOURCE, oldest: 3 }, b: { from: "a2", origin: "copy", points: ["t1=0-7"] } },
    "b1",
    ["later-timeline t 2 a3", UNSURE]
  ],
  [
    "an expired point, and a topic that both have created since",
    { a: { points: ["", "t1=0-3"], oldest: 2 }, b: { from: "a1", points: ["", "t2=0-5"] } },
    "b2",
    ["recreated-topic t 3 a2"]
  ],
  [
    "an expired point of a topic that the parent has deleted since",
    {
      a: SOURCE,
      b: { from: "a3", oldest: 2, points: ["t2=0-9", "t2=0-9", ""] },
      c: { from: "b1", points: ["t3=0-9"] }
    },
    "c1",
    []
  ],
  [
    "an expired point after which the parent has deleted the topic at once",
    { a: SOURCE, b: { from: "a3", oldest: 2, points: ["t2=0-9", ""] }, c: { from: "b1", points: ["t3=0-9"] } },
    "c1",
    []
  ],
  [
    "a repair of a timeline that is gone",
    { b: { from: "a1", origin: "repair", points: ["t1=0-2", "t1=0-3"] } },
    "b1",
    ["later-records t 1 b2"]
  ],
  [
    "two points that cannot be read",
    {
      a: { points: ["t1=0-2", "t1=0-5", "!t1=0-9"], damaged: [2] },
      b: { from: "a2", points: ["t2=0-5", "!t2=0-20"], damaged: [1] }
    },
    "b2",
    [UNSURE]
  ]
])("%s", async (_, timelines, point, expected) => {
  const { lines } = await Effect.runPromise(Effect.flatMap(sketched(timelines), (store) => restoring(store, point)))
  expect(lines).toEqual(expected)
})
