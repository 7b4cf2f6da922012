import { EventFeed, type Merged, type NodeEvents } from "@chronik-effect/core/admin/EventFeed.ts"
import { expect, it } from "vitest"

type Given = readonly [atMs: number, text: string, change?: number]

const of = (node: number, given: ReadonlyArray<Given>, more: Partial<NodeEvents> = {}): NodeEvents => ({
  node,
  run: 1,
  next: given.length,
  events: given.map(([atMs, text, change], id) => ({ id, node, atMs, kind: "rebalanced", text, change })),
  gaps: [],
  ...more
})
const lines = ({ events }: Merged): string => events.map(({ node, text }) => `${node}${text}`).join(" ")

it("has each change of the cluster once, also if a node reports it late", () => {
  const feed = new EventFeed()
  const [a, b]: [Given, Given] = [
    [1, "a", 7],
    [1, "b", 7]
  ]
  expect(lines(feed.start([of(1, [a, b, [5, "own"]]), of(2, [a, b, [3, "own"]])], 9))).toBe("1a 1b 2own 1own")
  expect(lines(feed.advance([of(1, [[6, "a", 8]]), of(2, [])]))).toBe("1a")
  const replayed: ReadonlyArray<Given> = [
    [7, "old", 2],
    [7, "a", 8],
    [7, "joined", 9]
  ]
  expect(lines(feed.advance([of(1, []), of(3, replayed)]))).toBe("3joined")
  expect(feed.positions.map(({ node }) => node)).toEqual([1, 2, 3])
  expect(lines(feed.advance([of(1, [[8, "wiped", 1]], { run: 2 })]))).toBe("1wiped")
})

it("names only the gaps in the time that the list covers", () => {
  const gaps = [2, 6].map((untilMs) => ({ untilMs, text: `until ${untilMs}` }))
  const nodes = [of(1, [[1, "a"]], { gaps }), of(2, [[5, "b"]])]
  expect(new EventFeed().start(nodes, 1)).toMatchObject({ events: [{ text: "b" }], gaps: ["until 6"] })
  expect(new EventFeed().start(nodes, 3).gaps).toEqual(["until 2", "until 6"])
})

it("leaves out the past of a node that responds only later, if the reader wants none", () => {
  const feed = new EventFeed()
  expect(lines(feed.start([of(1, [[5, "a"]])], 0))).toBe("")
  expect(lines(feed.advance([of(1, []), of(2, [[4, "past"]]), of(3, [[6, "new"]])]))).toBe("3new")
})
