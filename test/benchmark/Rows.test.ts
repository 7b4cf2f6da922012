import { expect, it } from "vitest"
import { median } from "./Numbers.ts"
import { headline, parseFigures, ROWS } from "./Rows.ts"

it("reads what the generators print", () => {
  const line = "req_s=71648 msg_s=71648 MBps=12.5 p50us=674 lost=3 errors=2 last_error=-1"
  expect(parseFigures(line)).toEqual({
    req_s: 71_648,
    msg_s: 71_648,
    MBps: 12.5,
    p50us: 674,
    lost: 3,
    errors: 2,
    last_error: -1
  })
  expect(parseFigures("")).toEqual({})
})

it("computes the median of the rounds", () => {
  expect(median([3, 1, 2])).toBe(2)
  expect(median([4, 1, 2, 3])).toBe(2.5)
  expect(median([])).toBeNaN()
})

it("compares each row by its headline figure", () => {
  const named = Object.fromEntries(ROWS.map((row) => [row.title, headline(row).name]))
  expect(named).toMatchObject({
    "produce 1 x 1, 100 B": "p50us",
    "produce 64 x 1, 100 B": "req_s",
    "produce 64 x 5, 100 x 100 B": "MBps",
    "fetch 16, 1 MiB responses": "MBps",
    "end to end, 100 B": "p50us"
  })
})
