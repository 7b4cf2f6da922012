/** Combines what the nodes report about their archive. The cluster keeps serving, so this is no part of `healthy`. */
import type { ArchiveStatus, ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import type { HealthItem, TierHealth } from "@chronik-effect/core/node/HealthReport.ts"

export interface ArchiveHealth {
  /** Null if no node runs with `--archive`. */
  readonly status: ArchiveStatus | null
  readonly problems: ReadonlyArray<string>
}

const STOPPED =
  "This cluster had an archive, but no node runs with --archive, so nothing new is backed up. Set --archive on all " +
  'nodes again. If you have turned the archive off on purpose, set it to "off".'

const lagProblem = ({ lagMs, lagMaxMs, problem }: ArchiveStatus): string | null =>
  problem !== null || lagMs === null || lagMs <= lagMaxMs
    ? problem
    : `The archive is further behind than archive.lag.max.ms (${lagMaxMs}). Check the speed of the store, and the controller's log.`

const configsOf = ({ lagMaxMs, retentionMs }: ArchiveStatus): string =>
  `archive.lag.max.ms=${lagMaxMs} and archive.retention.ms=${retentionMs}`

export const isReadOnly = (status: ArchiveStatus | null | undefined): boolean =>
  status?.warnings?.some(({ kind }) => kind === "read-only") ?? false

/** A backlog is normal between two rounds. */
const tierProblems = (node: number, { backlogBytes, readFailure }: TierHealth, isBehind: boolean): Array<string> => [
  ...(readFailure === null
    ? []
    : [`Node ${node} has failed to read tiered records within the last minute. ${readFailure}`]),
  ...(isBehind && backlogBytes > 0
    ? [
        `Node ${node} keeps ${Math.ceil(backlogBytes / 1e6)} MB beyond the local retention until the archive catches up. Watch its free disk space.`
      ]
    : [])
]

/** Returns whether the warning means that the archive has known damage or cannot be read. */
export const isFailure = ({ kind }: ArchiveWarning): boolean =>
  kind === "tier" || kind === "damage" || kind === "unreadable"

/** Returns the warnings that are not among the problems. */
export const warningsOf = (status: ArchiveStatus | null): ReadonlyArray<string> =>
  status?.warnings?.filter((one) => !isFailure(one)).map(({ message }) => message) ?? []

/** `reports` has the nodes that have responded. Returns undefined for a cluster without an archive. */
export const archiveHealth = (
  reports: ReadonlyMap<number, ReadonlyArray<HealthItem>>,
  controller: number
): ArchiveHealth | undefined => {
  const nodes = Array.from(reports, ([node, items]) => ({
    node,
    ...items.find((one) => one.item === "archive")
  }))
  if (nodes.every(({ status }) => status === undefined)) return undefined
  // The other nodes learn the status from the controller.
  const status = nodes.find(({ node }) => node === controller)?.status ?? nodes.find(({ status }) => status)?.status
  if (!status) return { status: null, problems: [STOPPED] }
  const differences = nodes.flatMap(({ node, status: own }) => {
    if (own?.location === status.location) {
      if (configsOf(own) === configsOf(status)) return []
      return `Node ${node} has ${configsOf(own)}, but the cluster uses ${configsOf(status)}. Give all nodes the same values, because a node's own apply once it is the controller.`
    }
    const setting = own ? `archives to ${own.location}` : "runs without --archive"
    return `Node ${node} ${setting}, but the cluster's archive is ${status.location}. Give all nodes the same --archive.`
  })
  if (nodes.some((one) => one.status && !isReadOnly(one.status)))
    for (const { node } of nodes.filter((one) => isReadOnly(one.status)))
      differences.push(
        `Node ${node} has archive.read.only, but other nodes do not. Remove it for a complete backup, or set it on all nodes for a rehearsal.`
      )
  const lag = lagProblem(status)
  const unreadable = nodes.flatMap((one) => one.status?.warnings?.filter(({ kind }) => kind === "unreadable") ?? [])
  const lost = new Set([...(status.warnings?.filter(isFailure) ?? []), ...unreadable].map(({ message }) => message))
  const ofTiers = nodes.flatMap(({ node, tiers }) => (tiers ? tierProblems(node, tiers, lag !== null) : []))
  return { status, problems: [...differences, ...(lag === null ? [] : [lag]), ...lost, ...ofTiers] }
}
