import { repeatsState, summarizeStates, worstOf } from "@chronik-effect/core/model/GroupCauses.ts"
import type { GroupPartitionState } from "@chronik-effect/core/model/GroupPartitionState.ts"
import { diagnosisOf, STATES } from "@chronik-effect/core/model/StateTexts.ts"
import { expect, it } from "vitest"

const summarize = (...states: ReadonlyArray<GroupPartitionState>) =>
  summarizeStates(states.map((state, partition) => ({ topic: "t", partition, diagnosis: diagnosisOf(state) })))

it("starts with the worst state, marks the partition that a time is from, and omits those that are caught up", () => {
  const summaries = summarize(
    { _tag: "caught-up" },
    { _tag: "no-member" },
    { _tag: "not-advancing", forMs: 20_000 },
    { _tag: "not-advancing", forMs: 90_000 }
  )
  expect(summaries).toMatchObject([
    { label: "not advancing", count: 2, causes: [expect.stringMatching(/^t-3 \(worst\), t-2: .* for 1m30s/)] },
    { label: "no member", count: 1, causes: [expect.stringMatching(/^t-1: /)] }
  ])
})

it("names the oldest of many transactions, and gives their remedy once", () => {
  const blocked = (_: unknown, at: number) => ({ _tag: "blocked", offset: 0, producerId: at, forMs: at }) as const
  const named = [499, 498, 497, 496, 495].map((at) =>
    expect.stringContaining(`t-${at}: A transaction of producer ${at}`)
  )
  expect(summarize(...Array.from({ length: 500 }, blocked))).toEqual([
    {
      label: "blocked",
      count: 500,
      causes: [...named, "Similar causes affect 495 more partitions."],
      remedy: STATES.blocked.remedy
    }
  ])
})

it.each([
  { _tag: "not-advancing", isPassedOver: false },
  { _tag: "no-member", hasTimedOut: false },
  { _tag: "advancing", trend: "falling-behind", isHot: false }
] as const)("gives the usual remedy if another node sends a flag of $_tag as false", (state) => {
  expect(diagnosisOf(JSON.parse(JSON.stringify(state))).remedy).toBe(STATES[state._tag].remedy)
})

it("does not put a remedy under the partitions that need none", () => {
  expect(summarize({ _tag: "no-commit" }, { _tag: "no-commit", forMs: 60_000 })).toMatchObject([
    { causes: [expect.stringMatching(/^t-1: /)], remedy: STATES["no-commit"].remedy },
    { causes: [expect.stringMatching(/^t-0: /)], remedy: undefined }
  ])
})

it("adds up the most that the lag can be without commits, and so replaces the findings about an unknown lag", () => {
  const diagnosis = diagnosisOf({ _tag: "no-commit" })
  const causesOf = (...bounds: ReadonlyArray<number | undefined>) =>
    summarizeStates(bounds.map((lagMax, partition) => ({ topic: "t", partition, lagMax, diagnosis })))[0]!.causes
  expect(causesOf(3, undefined, 4)).toEqual([expect.stringContaining("at most 7 records")])
  expect(causesOf(undefined)).toEqual([`t-0: ${diagnosis.message}`])
  const findings = ["lag-from-log-start", "lag-unknown", "lag-topics-hidden"].map((_tag) => ({ reason: { _tag } }))
  expect(findings.map(repeatsState)).toEqual([true, true, false])
})

it("gives each partition at which members keep joining its own offset", () => {
  const [summary] = summarize(...[3, 7].map((offset) => ({ _tag: "no-member", joins: 4, offset }) as const))
  expect(summary!.causes).toEqual([
    expect.stringMatching(/^t-0: .*offset 3/),
    expect.stringMatching(/^t-1: .*offset 7/)
  ])
})

it("promises no progress of a consumer if the commits may be resets", () => {
  const state = { _tag: "advancing", trend: "catching-up", catchUpMs: 60_000 } as const
  expect(summarize(state, { ...state, hasNoMember: true })[0]!.causes).toEqual([
    expect.stringMatching(/^t-0: The group is advancing/),
    expect.stringMatching(/^t-1: No member is assigned.* so do resets\. At that rate/)
  ])
})

it("calls a group caught up only if all partitions are, and its lag is complete", () => {
  const [done, gone] = (["caught-up", "no-member"] as const).map((_tag) => ({ diagnosis: diagnosisOf({ _tag }) }))
  expect(worstOf([done!, gone!], { isLagPartial: true })).toEqual(gone)
  expect([worstOf([done!], {}), worstOf([done!], { isLagPartial: true })]).toEqual([done, {}])
})

it("counts the partitions of the causes that it omits", () => {
  const blocked = (_: unknown, at: number) => ({ _tag: "blocked", offset: 0, producerId: at % 6 }) as const
  expect(summarize(...Array.from({ length: 18 }, blocked))[0]!.causes.at(-1)).toContain("3 more partitions")
})
