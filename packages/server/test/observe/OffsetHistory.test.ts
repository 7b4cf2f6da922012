import { OffsetHistory } from "@chronik-effect/server/observe/OffsetHistory.ts"
import { expect, it } from "vitest"

const [QUIET, BUSY] = [1, 2]

it("keeps a quiet log's exact time beside a busy one, whose times stay true bounds", () => {
  const history = new OffsetHistory()
  history.add(QUIET, 0, 0, 1, 500, 7)
  const microsOf = (offset: number): number => 1_000 + offset * 700
  const count = 300_000
  for (let offset = 0; offset < count; offset++) history.add(BUSY, 0, offset, offset + 1, microsOf(offset), offset)
  expect(history.of(QUIET, 0)).toMatchObject([{ firstMicros: 500, lastMicros: 500, detail: 7 }])
  const rows = history.of(BUSY)
  expect(rows.length).toBeLessThan(count / 10)
  expect(rows.map(({ from }) => from)).toEqual([0, ...rows.slice(0, -1).map(({ end }) => end)])
  const isTrue = ({ from, end, firstEnd, firstMicros, lastMicros, detailMax }: (typeof rows)[number]): boolean =>
    firstEnd === from + 1 && firstMicros === microsOf(from) && lastMicros === microsOf(end - 1) && detailMax === end - 1
  expect(rows.filter((row) => !isTrue(row))).toEqual([])
  expect(history.forgottenMicros).toBe(0)
})

it("drops the oldest rows that cannot merge, and says up to when", () => {
  const history = new OffsetHistory()
  for (let key = 1; key <= 40_000; key++) history.add(key, 0, 0, 1, key, 0)
  const oldest = 40_000 - 4 * 8_192 + 1
  expect([history.of(oldest - 1).length, history.of(oldest).length, history.forgottenMicros]).toEqual([0, 1, oldest])
})

it.each([
  ["writes", (partition: number) => [Math.floor(partition / 2) * 6 + (partition % 2) * 2, 0] as const],
  ["fetches", (partition: number) => [partition * 6 + 4, partition % 300] as const]
])("keeps half a minute of %s in thousands of busy partitions", (_, rowOf) => {
  const history = new OffsetHistory()
  for (let offset = 0; offset < 120; offset++) {
    for (let at = 0; at < 2_000; at++) history.add(...rowOf(at), offset, offset + 1, 1 + offset * 250_000 + at, 0)
  }
  expect(history.forgottenMicros).toBe(0)
})
