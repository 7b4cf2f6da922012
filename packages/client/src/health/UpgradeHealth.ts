/** Derives the state of an upgrade from the nodes' health reports, in the same way as the controller. */
import { type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import {
  type NodeRelease,
  type Survey,
  type UpgradeStatus,
  upgradeStatus
} from "@chronik-effect/core/metadata/Upgrade.ts"
import type { NodeStatus } from "../admin/ClusterAdmin.ts"
import type { Reports } from "./ClusterWarnings.ts"

type Nodes = ReadonlyArray<Pick<NodeStatus, "node" | "alive">>

const releaseItemOf = (reports: Reports, node: number) => reports.get(node)?.find((one) => one.item === "release")

const lackingSpaceOf = (reports: Reports): ReadonlyArray<number> =>
  [...reports.keys()].filter((node) => releaseItemOf(reports, node)?.lacksSpace)

/** Returns undefined for a node without a report. */
export const releaseOf = (reports: Reports, node: number): NodeRelease | undefined =>
  releaseItemOf(reports, node)?.release

/** Returns undefined if no node has reported its release. */
export const upgradeOf = (nodes: Nodes, reports: Reports): UpgradeStatus | undefined => {
  const items = [...reports.keys()].flatMap((node) => releaseItemOf(reports, node) ?? [])
  if (items.length === 0) return undefined
  const survey: Survey = new Map([
    ...items.flatMap(({ members }) => members.map((node) => [node, undefined] as const)),
    ...nodes.map(({ node, alive }) => [node, alive ? releaseOf(reports, node) : undefined] as const)
  ])
  const status = upgradeStatus(Math.max(...items.map((one) => one.clusterFormat)), survey)
  return { ...status, unknown: [...new Set([...status.unknown, ...lackingSpaceOf(reports)])].sort((a, b) => a - b) }
}

export const upgradeConditions = (nodes: Nodes, reports: Reports): ReadonlyArray<Condition> => {
  const upgrade = upgradeOf(nodes, reports)
  if (upgrade === undefined || upgrade.state === "none") return []
  const { format, targetFormat, heldBy, older } = upgrade
  const lackingSpace = lackingSpaceOf(reports)
  return [conditionOf({ _tag: "unfinished-upgrade", format, targetFormat, heldBy, older, lackingSpace })]
}
