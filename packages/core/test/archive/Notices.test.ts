import { expect, it } from "vitest"
import { type Notice, noticeCopies, noticeKeys, noticesOf, parseNotice } from "../../src/archive/Notices.ts"

const NOTICE: Notice = { kind: "replaced", sequence: 7, timeMs: 12, by: "ab" }
const namesOf = (keys: ReadonlyArray<string>) => keys.map((key) => key.slice(noticesOf("t").length))

it("lets neither name of a notice start with the other", () => {
  expect(namesOf(noticeCopies("t", NOTICE))).toEqual(["replaced-7-12-ab", "replaced-7-012-ab.spare"])
})

it("reads and can remove both copies, and the spare of format 3", () => {
  const names = namesOf(noticeKeys("t", NOTICE))
  expect(names).toEqual(["replaced-7-12-ab", "replaced-7-012-ab.spare", "replaced-7-12-ab.spare"])
  expect(names.map(parseNotice)).toEqual([NOTICE, NOTICE, NOTICE])
})
