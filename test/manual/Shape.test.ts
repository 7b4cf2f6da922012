import { expect, it } from "vitest"
import { difference } from "./Shape.ts"

it.each([
  ["ready in 476 ms (fsync takes 697 µs)", "ready in 1.89 s (fsync takes 1.1 ms)"],
  ["orders-0  9MiB  1,200", "orders-2 106 B 7"],
  ["at 2026-01-31T14:05:00Z", "at 2027-11-01T01:19:28.163Z"],
  ["cluster ehmK4uVQThWmfYaDhlnGfw.", "cluster -_abcdefghijklmnopqrst."],
  ["shop-3f2b8c1e-0a1b-4c2d-8e3f-123456789abc", "shop-00000000-aaaa-4c2d-8e3f-cba987654321"],
  ["timeline 3f2b8c1e", "timeline 12345678"],
  ["Data is in /srv/shop/data.", "Data is in /home/a/b."],
  ["sync 1 ms |██  |", "sync 2 ms |   █|\n  ! event-loop process 6 ms |░░  |"],
  ["Duration 1s (import 51%, tests 49%)", "Duration 900ms (tests 60%, import 40%)"],
  ["a\n...\nb\nc", "a\nb\nx\nb\n\nc\n"],
  ["...\na\n...", "a"],
  ["Waiting for ...", "Waiting for fsync"],
  ["✓ [a] (b) 🎉 $^*+?\\", "✓ [a] (b) 🎉 $^*+?\\"]
])("%j matches %j", (text, output) => expect(difference({ text }, output)).toBeUndefined())

it.each([
  ["node 1 up", "node 1 down"],
  ["3 records", "no records"],
  ["3 records", "3 partitions"],
  ["took 3 ms", "took 3 MB"],
  ["leader 1", "leader -1"],
  ["a.c", "abc"],
  ["done", "not done"],
  ["done", "done twice"],
  ["done", ""],
  ["decade", "facade"],
  ["TopicAlreadyExistError", "GroupAlreadyExistError"],
  ["NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_OBSERVER"],
  ["GET /ready", "GET /health"],
  ["http://localhost:1/api/Topics", "http://localhost:1/api/Groups"],
  ["Waiting for ...", "Throttled by a quota"]
])("%j does not match %j", (text, output) =>
  expect(difference({ text }, output)).toBe(`The output does not have this line in its place: ${text}`)
)

it("finds surplus, missing and reordered lines", () => {
  expect(difference({ text: "a" }, "a\nwarning: b")).toBe("The page does not show this line: warning: b")
  expect(difference({ text: "a" }, "warning: b\na")).toMatch(/place: a$/)
  expect(difference({ text: "a\n...\na" }, "a")).toMatch(/place: a$/)
  expect(difference({ text: "...\na\n...\nb\n..." }, "b\na")).toMatch(/place: b$/)
})

it("lets only the named lines vary", () => {
  const shown = { text: "Produce\n  Waiting for fsync\nappend", varies: "^Waiting" }
  expect(difference(shown, "Produce\nEvent loop stall\nappend")).toBeUndefined()
  expect(difference(shown, "Produce\nWaiting for fsync\nread")).toMatch(/place: append$/)
})

it("accepts both causes of a frozen follower", () => {
  const text = "Waiting for node 3, mostly for its process or the network: 1373.6 ms"
  expect(difference({ text }, "Event loop stall on node 3: 1688.4 ms")).toBeUndefined()
  expect(difference({ text }, "Waiting for fsync on node 3: 1688.4 ms")).toMatch(/place: Waiting for node 3/)
})
