import { expect, it } from "vitest"
import { LINEAGE_FORMAT, PAGED_FORMAT } from "../../src/archive/Format.ts"
import { type Notice, noticeCopies, noticeKeys, noticesOf, parseNotice } from "../../src/archive/Notices.ts"

const NOTICE: Notice = { kind: "replaced", sequence: 7, timeMs: 12, by: "ab" }
const namesIn = (format: number) => noticeCopies("t", NOTICE, format).map((key) => key.slice(noticesOf("t").length))

it("keeps the names of format 3, and lets neither name of format 4 start with the other", () => {
  expect(namesIn(PAGED_FORMAT)).toEqual(["replaced-7-12-ab", "replaced-7-12-ab.spare"])
  expect(namesIn(LINEAGE_FORMAT)).toEqual(["replaced-7-12-ab", "replaced-7-012-ab.spare"])
})

it.each([PAGED_FORMAT, LINEAGE_FORMAT])("reads and can remove both copies of format %i", (format) => {
  expect(namesIn(format).map(parseNotice)).toEqual([NOTICE, NOTICE])
  expect(noticeKeys("t", NOTICE)).toEqual(expect.arrayContaining([...noticeCopies("t", NOTICE, format)]))
})
