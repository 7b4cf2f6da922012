/** A topic counts as unused only if each of its partitions was seen to be empty. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { UnusedTopics } from "../../src/jobs/UnusedTopics.ts"
import { ledBy, on, play, withTopics } from "../MemoryCluster.ts"

type End = number | "error" | "silent"

/** Looks at a topic of two partitions once for each pair of end offsets. */
function verdicts(...looks: ReadonlyArray<readonly [End, End]>): ReadonlyArray<boolean | "unknown"> {
  let ends = looks[0]!
  const offsets = on(ListOffsetsApi, (_, node) => {
    const end = ends[node - 2]!
    if (end === "silent") return end
    const row = end === "error" ? { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER } : { offset: end }
    return { topics: [{ name: "t", partitions: [{ partitionIndex: node - 2, ...row }] }] }
  })
  return play([withTopics({ t: ledBy(2, 3) }), offsets], (client) => {
    const unused = new UnusedTopics(client)
    return Effect.forEach(looks, (look) => {
      ends = look
      return Effect.orElseSucceed(unused.has("t"), () => "unknown" as const)
    })
  }).result
}

it.each<[End, End, boolean | "unknown"]>([
  [0, 0, true],
  [0, 1, false],
  [0, "error", "unknown"],
  [0, "silent", "unknown"],
  [1, "error", false]
])("with the ends %s and %s, the verdict is %s", (first, second, verdict) => {
  expect(verdicts([first, second])).toEqual([verdict])
})

it("remembers the partitions that were empty, and not those that it could not read", () => {
  expect(verdicts([0, "error"], [5, 0], [5, 5])).toEqual(["unknown", true, true])
  expect(verdicts([0, "error"], [0, 5])).toEqual(["unknown", false])
})
