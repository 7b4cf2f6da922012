import { expect, it } from "@effect/vitest"
import { atOnce } from "../../src/base/Work.ts"
import type { Api } from "../../src/protocol/codec/Api.ts"
import { ProtocolError } from "../../src/protocol/codec/ProtocolError.ts"
import { decodeResponse, encodeResponseFrame } from "../../src/protocol/Frame.ts"
import { decodingList, encodingList } from "../../src/protocol/LongLists.ts"
import { ListGroupsApi } from "../../src/protocol/messages/16_ListGroups.ts"
import { ListTransactionsApi } from "../../src/protocol/messages/66_ListTransactions.ts"

it.each([
  [0, 0],
  [1_000, 3]
])("a list of %i has the ordinary encoding in every version, and pauses %i times", (length, pauses) => {
  const ids = Array.from({ length }, (_, index) => `é-${index}`)
  const transactionStates = ids.map((transactionalId, producerId) => ({ transactionalId, producerId }))
  const responses: ReadonlyArray<readonly [Api, object]> = [
    [ListGroupsApi, { errorCode: 56, groups: ids.map((groupId) => ({ groupId, groupState: "Empty" })) }],
    [ListTransactionsApi, { throttleTimeMs: 3, unknownStateFilters: ["x"], transactionStates, coverage: [1, 0, 2] }]
  ]
  for (const [api, value] of responses) {
    for (let version = 0; version <= api.maxVersion; version++) {
      const frame = Buffer.concat(encodeResponseFrame(api, version, 7, value))
      const encoding = () => encodingList(api, version, 7, value)
      const decoding = (end?: number) => decodingList(api, version, frame.subarray(4, end))
      expect(Buffer.concat(atOnce(encoding())).equals(frame)).toBe(true)
      expect(atOnce(decoding())).toEqual(decodeResponse(api, version, frame, 4, frame.length).value)
      expect([[...encoding()].length, [...decoding()].length]).toEqual([pauses, pauses])
      expect(() => atOnce(decoding(-1))).toThrow(ProtocolError)
    }
  }
})
