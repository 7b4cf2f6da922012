/** What each warning that predicts something says, by the real state and the real outcome. */
import type { Change } from "@chronik-effect/core/admin/PlanRpcs.ts"
import type { Account } from "./Account.ts"
import { isLoss, waits } from "./Losses.ts"
import { WAITING } from "./SeededCluster.ts"
import { nodesIn, type Snapshot } from "./Snapshot.ts"

/** A plan with such a warning says that the change fails. */
export const FAILURES: ReadonlyArray<string> = [
  "active-members",
  "deletion-forbidden",
  "unknown-node",
  "not-permitted",
  "change-rejected",
  "move-rejected"
]

type Reasons = ReadonlyArray<Readonly<Record<string, unknown>>>

/** Returns the fields of each warning that the plan must have, or undefined if the run cannot tell. */
type Truth = (account: Account, change: Change) => Reasons | undefined

const when = (holds: boolean, fields: Readonly<Record<string, unknown>> = {}): Reasons => (holds ? [fields] : [])

const groupsIn = (snapshot: Snapshot): ReadonlyArray<string> =>
  [...new Set(snapshot.under("groups").map((path) => path.split("/")[1]!))].sort()

const cancels = (change: Change): boolean => change.call === "reassign" && change.replicas === null

/** The topic whose records the change is meant to delete. */
const targetOf = (change: Change): string | undefined => {
  if (change.call === "alterConfigs") return change.kind === "topic" ? change.name : undefined
  return change.call === "deleteTopic" || change.call === "deleteRecords" ? change.topic : undefined
}

/** Counts the offsets of a topic that the group had not read, and that are gone. */
const unreadLoss = ({ before, after }: Account, group: string, topic: string): number =>
  before.logs(topic).reduce((sum, { partition, start, end }) => {
    const from = Math.max(start, Number(before.get(`groups/${group}/offsets/${topic}/${partition}`) ?? 0))
    return sum + Math.max(0, (after.logs(topic)[partition]?.start ?? end) - from)
  }, 0)

const TRUTHS: Readonly<Record<string, Truth>> = {
  "unread-records-lost": (account, change) => {
    const topic = targetOf(change)
    if (topic === undefined) return change.call === "alterConfigs" ? undefined : []
    if (account.plan.effects.some(waits)) return undefined
    const { before } = account
    const groups = groupsIn(before)
      .filter(
        (group) =>
          before.under(`groups/${group}/offsets/${topic}`).length > 0 ||
          before.subscriptions.get(group)?.includes(topic)
      )
      .map((group) => ({ group, records: unreadLoss(account, group, topic) }))
      .filter(({ records }) => records > 0)
    return when(groups.length > 0, { topic, groups })
  },
  "unread-records": ({ before, after }, change) => {
    if (change.call !== "deleteGroup" && change.call !== "deleteOffsets") return []
    const lost = before.under(`groups/${change.group}/offsets`).filter((path) => after.get(path) === undefined)
    const records = lost.reduce((sum, path) => {
      const [topic, partition] = path.split("/").slice(-2)
      const { start, end } = before.logs(topic!)[Number(partition)]!
      return sum + end - Math.max(start, Number(before.get(path)))
    }, 0)
    return when(records > 0, { group: change.group, records })
  },
  "topic-emptied": ({ before, after }, change) =>
    change.call === "deleteRecords"
      ? when(before.size(change.topic) > 0 && after.size(change.topic) === 0, { records: before.size(change.topic) })
      : [],
  "active-readers": ({ before }, change) => {
    if (change.call !== "deleteTopic") return []
    const groups = [...before.subscriptions].flatMap(([group, topics]) =>
      topics.includes(change.topic) ? [group] : []
    )
    return when(groups.length > 0, { groups })
  },
  "records-deleted": ({ plan }, change) => {
    const losses = plan.effects.filter((effect) => isLoss(effect, change) && effect.count !== 0)
    return change.call === "alterConfigs"
      ? when(losses.length > 0, { topics: losses.map(({ topic }) => topic) })
      : undefined
  },
  "mirror-without-cutover": ({ before, after }) => {
    const path = "topics/mirrored/configs/import.source"
    return when(before.get(path) !== after.get(path) && after.image.topic("mirrored") !== undefined)
  },
  "keys-move": ({ before }, change) => when(change.call === "addPartitions" && before.size(change.topic) > 0),
  "group-created": ({ before, after }, change) =>
    groupsIn(after).flatMap((group) =>
      when(change.call === "resetGroup" && !before.get(`groups/${group}/type`), { group })
    ),
  "last-user": ({ before, after }) =>
    when(before.under("scramUsers").length > 0 && after.under("scramUsers").length === 0),
  "topic-has-jobs": ({ before }, change) => {
    const jobs = before.under(`topics/${WAITING}/1/records`).length
    return when(change.call === "deleteTopic" && change.topic === "jobs" && jobs > 0, { jobs })
  },
  "target-node-down": ({ before, after }, change) => {
    if (!["reassign", "setReplicationFactor", "spreadReplicas"].includes(change.call) || cancels(change)) return []
    const has = (snapshot: Snapshot, path: string, node: number): boolean =>
      path.endsWith("/replicas") && nodesIn(snapshot.get(path)).includes(node)
    const gains = (node: number): boolean =>
      before.under("topics").some((path) => has(after, path, node) && !has(before, path, node))
    return [...before.image.brokers].flatMap(([node, { fenced }]) => when(fenced && gains(node), { node }))
  },
  "fewer-replicas": ({ before, after }, change) => {
    if (change.call === "removeNode" || cancels(change)) return []
    return before.under("topics").flatMap((path) => {
      const [from, to] = [before, after].map((one) => one.get(path)?.toString().split(",").length)
      return when(path.endsWith("/replicas") && to !== undefined && to < from!, { topic: path.split("/")[1], from, to })
    })
  }
}

/** Compares the warnings of an applied plan with the truth, in both directions. */
export function checkWarnings(account: Account): void {
  const { change, findings = [] } = account.plan
  for (const [tag, truthOf] of Object.entries(TRUTHS)) {
    const real = truthOf(account, change)
    if (real === undefined) continue
    const fields = Object.keys(real[0] ?? {})
    const stated = findings.flatMap(({ reason }) => (reason._tag === tag ? [reason] : []))
    const textsOf = (all: Reasons): ReadonlyArray<string> =>
      [...new Set(all.map((one) => JSON.stringify(fields.length > 0 ? fields.map((name) => one[name]) : tag)))].sort()
    account.equal(`the warning ${tag} with [${fields}]`, textsOf(stated), textsOf(real))
  }
}
