/** Combines what the nodes report about their archive. The cluster keeps serving, so this is no part of `healthy`. */
import type { ArchiveStatus, ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import { ARCHIVE_CONDITIONS, type ArchiveReason } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import { type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { HealthItem, TierHealth } from "@chronik-effect/core/node/HealthReport.ts"

export interface ArchiveHealth {
  /** Null if no node runs with `--archive`. */
  readonly status: ArchiveStatus | null
  readonly problems: ReadonlyArray<string>
}

type Reports = ReadonlyMap<number, ReadonlyArray<HealthItem>>
type Node = {
  readonly node: number
  readonly status?: ArchiveStatus | null
  readonly tiers?: TierHealth
  readonly freeBytes?: number | null | undefined
}

const isKnown = (code: string): code is ArchiveReason["_tag"] => Object.hasOwn(ARCHIVE_CONDITIONS, code)

/** A newer node may send a code that this release does not know. Its message is then the only advice. */
const conditionOfWarning = ({ message, observation, advice = [], reason }: ArchiveWarning): Condition => {
  const code = reason._tag
  const { severity = "warning", remedy = message } = isKnown(code) ? ARCHIVE_CONDITIONS[code] : {}
  const parts = observation === undefined ? {} : { observation, advice }
  return { code, severity, reason, message, ...parts, remedy }
}

export const isReadOnly = (status: ArchiveStatus | null | undefined): boolean =>
  status?.warnings?.some(({ kind }) => kind === "read-only") ?? false

/** Returns whether the warning means that the archive has known damage or cannot be read. */
export const isFailure = (warning: ArchiveWarning): boolean => conditionOfWarning(warning).severity === "problem"

/** Returns the warnings that are not among the problems. */
export const warningsOf = (status: ArchiveStatus | null): ReadonlyArray<string> =>
  status?.warnings?.filter((one) => !isFailure(one)).map(({ message }) => message) ?? []

const lagReasons = ({ lagMs, lagMaxMs, problem }: ArchiveStatus): ReadonlyArray<ArchiveReason> => {
  if (problem !== null) return [{ _tag: "archive-failing", cause: problem }]
  return lagMs !== null && lagMs > lagMaxMs ? [{ _tag: "archive-behind", lagMs, lagMaxMs }] : []
}

/** Returns whether the archive may lack more than the records of the next round. */
export const isBehind = (status: ArchiveStatus): boolean => !isReadOnly(status) && lagReasons(status).length > 0

/** A backlog is normal between two rounds, up to this share of the free disk space. */
const BACKLOG_SHARE_MAX = 0.1

const tierReasons = ({ node, tiers, freeBytes }: Node, isLate: boolean): ReadonlyArray<ArchiveReason> => {
  const { backlogBytes: bytes = 0, readFailure: cause = null } = tiers ?? {}
  const bytesMax = isLate ? 0 : BACKLOG_SHARE_MAX * (freeBytes ?? Number.POSITIVE_INFINITY)
  return [
    ...(cause === null ? [] : [{ _tag: "tiered-reads-failing", node, cause } as const]),
    ...(bytes > bytesMax ? [{ _tag: "offload-behind", node, bytes } as const] : [])
  ]
}

const termsOf = ({ lagMaxMs, retentionMs }: ArchiveStatus) => ({ lagMaxMs, retentionMs })

const differences = (nodes: ReadonlyArray<Node>, cluster: ArchiveStatus): ReadonlyArray<ArchiveReason> => {
  const _tag = "archive-settings-differ"
  const { location } = cluster
  const settings = nodes.flatMap(({ node, status: own }): ReadonlyArray<ArchiveReason> => {
    if (!own) return [{ _tag: "archive-not-configured", node, location }]
    if (own.location !== location) return [{ _tag, node, setting: "location", own: own.location, cluster: location }]
    if (own.lagMaxMs === cluster.lagMaxMs && own.retentionMs === cluster.retentionMs) return []
    return [{ _tag, node, setting: "terms", own: termsOf(own), cluster: termsOf(cluster) }]
  })
  const hasWriter = nodes.some(({ status }) => status && !isReadOnly(status))
  const readOnly = nodes.filter(({ status }) => hasWriter && isReadOnly(status))
  return [...settings, ...readOnly.map(({ node }): ArchiveReason => ({ _tag, node, setting: "read-only" }))]
}

const nodesOf = (reports: Reports): ReadonlyArray<Node> =>
  Array.from(reports, ([node, items]) => ({
    node,
    ...items.find((one) => one.item === "archive"),
    freeBytes: items.find((one) => one.item === "disk")?.freeBytes
  }))

/** Returns undefined for a cluster without an archive. The other nodes learn the status from the controller. */
const statusOf = (nodes: ReadonlyArray<Node>, controller: number): ArchiveStatus | null | undefined => {
  if (nodes.every(({ status }) => status === undefined)) return undefined
  return nodes.find(({ node }) => node === controller)?.status ?? nodes.find(({ status }) => status)?.status ?? null
}

/** Only a node itself knows that it cannot read the archive. */
const allWarnings = (nodes: ReadonlyArray<Node>, status: ArchiveStatus): ReadonlyArray<ArchiveWarning> => [
  ...(status.warnings ?? []),
  ...nodes.flatMap((one) =>
    one.status === status ? [] : (one.status?.warnings?.filter(({ kind }) => kind === "unreadable") ?? [])
  )
]

/** Returns the lasting conditions of the archive and its tiers. `reports` has the nodes that have responded. */
export const archiveConditions = (reports: Reports, controller: number): ReadonlyArray<Condition> => {
  const nodes = nodesOf(reports)
  const status = statusOf(nodes, controller)
  if (status === undefined) return []
  if (status === null) return [conditionOf({ _tag: "archive-not-configured" })]
  const lag = lagReasons(status)
  const isIncomplete = status.lagMs === null && lag.length === 0 && !isReadOnly(status)
  return [
    ...[...differences(nodes, status), ...lag].map((reason) => conditionOf(reason)),
    ...(isIncomplete ? [conditionOf({ _tag: "archive-incomplete", location: status.location })] : []),
    ...allWarnings(nodes, status).map(conditionOfWarning),
    ...nodes.flatMap((node) => tierReasons(node, lag.length > 0)).map((reason) => conditionOf(reason))
  ]
}

/** Returns undefined for a cluster without an archive. */
export const archiveHealth = (reports: Reports, controller: number): ArchiveHealth | undefined => {
  const status = statusOf(nodesOf(reports), controller)
  if (status === undefined) return undefined
  const problems = archiveConditions(reports, controller).filter(({ severity }) => severity === "problem")
  return { status, problems: problems.map(({ message }) => message) }
}
