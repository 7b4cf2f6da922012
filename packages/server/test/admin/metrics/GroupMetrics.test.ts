import { TopicLag } from "@chronik-effect/core/group/TopicLags.ts"
import { expect, it } from "vitest"
import { reportMetrics } from "../../../src/admin/metrics/GroupMetrics.ts"
import { MetricPage } from "../../../src/observe/MetricPage.ts"
import { GroupReport } from "../../../src/progress/GroupReport.ts"
import type { GroupSurvey, TopicSurvey } from "../../../src/progress/GroupSurvey.ts"

const DAY_MS = 86_400_000

function surveyOf(group: string, lag: number, committedAtMs: number): TopicSurvey {
  const sums = new TopicLag(group, "t")
  sums.add({ topic: "t", partition: 0, committed: 0, end: lag, lag, state: { _tag: "no-member" } }, committedAtMs)
  return { sums, omitted: 0, causes: [] }
}

const groupsOf = (kind: string, length: number, lag: number): Array<GroupSurvey> =>
  Array.from({ length }, (_, index) => ({
    groupId: `${kind}-${index}`,
    groupType: "classic",
    groupState: kind === "live" ? "Stable" : "Empty",
    members: kind === "live" ? 1 : 0,
    positions: [],
    topics: [surveyOf(`${kind}-${index}`, lag + index, kind === "recent" ? DAY_MS : 0)]
  }))

it.each([
  [3, 2, [3, 2, 195]],
  [3, 300, [3, 197, 0]],
  [300, 2, [198, 2, 0]],
  [300, 300, [150, 50, 0]]
])("names %i live and %i recent groups before abandoned ones with more lag", (live, recent, expected) => {
  const page = new MetricPage()
  const groups = [...groupsOf("old", 500, 1e6), ...groupsOf("recent", recent, 1e3), ...groupsOf("live", live, 0)]
  const report = new GroupReport(DAY_MS)
  for (const group of groups) report.add(group)
  reportMetrics(page, report)
  expect(["live", "recent", "old"].map((kind) => page.text().split(`records{group="${kind}`).length - 1)).toEqual(
    expected
  )
  expect(page.text()).toContain(`{group="live-${live - 1}",topic="t"} ${live - 1}\n`)
  expect(page.text()).toContain(`chronik_group_lag_records_unnamed ${groups.length - 200}\n`)
})

it("keeps a limited number of causes and of offsets, and a flood of one code hides no other", () => {
  const report = new GroupReport(DAY_MS)
  const add = (group: GroupSurvey, _tag: "unread-records-deleted" | "jobs-discarded"): void => {
    const causes = [{ reason: { _tag, group: group.groupId, topic: "t", records: 1 }, forMs: 0 }]
    report.add({ ...group, topics: [{ ...group.topics![0]!, causes }] })
  }
  for (const group of groupsOf("old", 20_005, 0)) add(group, "unread-records-deleted")
  add(groupsOf("recent", 1, 0)[0]!, "jobs-discarded")
  expect([report.causes.items.length, report.causes.omitted]).toEqual([20_000, 6])
  expect(Array.from(report.causesByCode.values(), ({ items }) => items.length)).toEqual([200, 1])
  const { items, omitted } = report.timed.others
  expect([items.length, omitted, items[0]!.group, items[1]!.group]).toEqual([10_000, 10_006, "recent-0", "old-20004"])
})
