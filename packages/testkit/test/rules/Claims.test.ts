import { beforeEach, expect, test } from "vitest"
import { Claims } from "../../src/rules/Claims.ts"

const ORDERS = { topic: "orders", partition: 0 }
let claims: Claims

beforeEach(() => {
  claims = new Claims()
})

const assign = (group: string, memberId = "m") => claims.assigned(group, memberId, "app", [ORDERS])
const fetch = (connection: number, offset = 0, clientId = "app") =>
  claims.fetched({ ...ORDERS, topicId: "id", clientId, connection, offset })
const status = (group: string, memberId = "m") => claims.status(group, { memberId, clientId: "app" }, ORDERS)

test("only a Fetch after the assignment, with the member's client id, counts", () => {
  fetch(1)
  assign("a")
  fetch(2, 0, "other")
  expect(status("a").hasFetched).toBe(false)
  fetch(1)
  expect(status("a").hasFetched).toBe(true)
})

test("a kept partition needs no new Fetch, but a join or a new owner does", () => {
  assign("a")
  fetch(1)
  assign("a")
  expect(status("a").hasFetched).toBe(true)
  claims.joining("a", "m")
  assign("a")
  expect(status("a").hasFetched).toBe(false)
  fetch(1)
  assign("a", "next")
  expect([status("a").hasFetched, status("a", "next").hasFetched]).toEqual([false, false])
})

test("the connection of one group does not count for another", () => {
  assign("a")
  fetch(1, 9)
  assign("b")
  fetch(1, 9)
  expect(status("b").hasFetched).toBe(false)
  fetch(2, 0)
  expect([status("b").hasFetched, claims.start("a", "id", 0), claims.start("b", "id", 0)]).toEqual([true, 9, 0])
})

test("groups that join together wait for each other, and start at the lower offset", () => {
  assign("a")
  assign("b")
  fetch(1, 0)
  expect(status("a")).toMatchObject({ hasFetched: false, rivals: [{ group: "b", id: "m" }] })
  fetch(2, 9)
  expect([status("a").hasFetched, status("b").hasFetched, claims.start("b", "id", 0)]).toEqual([true, true, 0])
})

test("a group that has reconnected does not count for another, until it leaves", () => {
  assign("a")
  fetch(1)
  fetch(2)
  assign("b")
  fetch(2)
  expect(status("b").hasFetched).toBe(false)
  claims.left("a", "m")
  expect(status("b").hasFetched).toBe(true)
})
