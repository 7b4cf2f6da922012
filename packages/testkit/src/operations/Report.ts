/**
 * Describes a harness in about one screen, for a wait that timed out or a test that failed: the errors of failed jobs,
 * the nodes that are down, the groups, the faults and the last requests. It never fails, and does not wait long for a node.
 */

import { listGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { countWaiting } from "@chronik-effect/client/jobs/GroupTopics.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { Cause, Effect, Option } from "effect"
import type { InstalledFault } from "../harness/FaultTable.ts"
import type { Harness } from "../harness/Harness.ts"
import { type ClientCall, withClient } from "../harness/KitClient.ts"
import { queueMembers } from "../harness/QueueClients.ts"
import type { LogEntry } from "../harness/RequestLog.ts"
import type { TopicPartition } from "../rules/Claims.ts"
import { failedJobLines, type StoredFailures, storedFailures } from "./FailedJobs.ts"
import { type GroupView, type Position, totalLag, viewGroup } from "./Groups.ts"
import { atMost, counted } from "./Text.ts"

const GROUPS_MAX = 3
const FAILURES_MAX = 3
const MEMBERS_MAX = 4
const PARTITIONS_MAX = 6
const FAULTS_MAX = 5
const REQUESTS_MAX = 10
const IDLE_KINDS_MAX = 4
const LINE_LENGTH_MAX = 160
/** A stack frame has its line number at the end of an absolute path. */
const ERROR_LINE_LENGTH_MAX = 400
/** Requests that only open a connection. */
const HANDSHAKES: ReadonlySet<string> = new Set(["ApiVersions", "SaslHandshake", "SaslAuthenticate"])

export interface ReportOptions {
  /** The group to list first. */
  readonly group?: string | undefined
  /** How long the nodes may take to describe the groups. */
  readonly withinMs?: number | undefined
}

const indented = (lines: ReadonlyArray<string>): ReadonlyArray<string> => lines.map((line) => `  ${line}`)

const section = (title: string, lines: ReadonlyArray<string>): ReadonlyArray<string> =>
  lines.length === 0 ? [] : [`${title}:`, ...indented(lines)]

const listing = (title: string, groups: ReadonlyArray<string>): ReadonlyArray<string> =>
  groups.length === 0 ? [] : [`${title}: ${atMost(GROUPS_MAX, groups).join(", ")}`]

const cut = (max: number) => (line: string) => {
  const text = printable(line)
  return text.length > max ? `${text.slice(0, max)}…` : text
}

export async function report(harness: Harness, { group, withinMs = 2_000 }: ReportOptions = {}): Promise<string> {
  const down = harness.nodes.filter(({ isServing }) => !isServing).map(({ values }) => values.nodeId)
  const faults = harness.faults.all.filter((fault) => fault.isArmed || fault.waiting.size > 0 || fault.failure)
  const requests = requestLines(harness)
  const { stored, groups } =
    down.length === harness.nodes.length
      ? { stored: new Map<string, StoredFailures>(), groups: [] }
      : await Effect.runPromise(askNodes(harness, group, withinMs))
  const lines = [
    ...(down.length === 0 ? [] : [`Nodes that are not serving: ${down.join(", ")}`]),
    ...groups,
    ...section("Faults", atMost(FAULTS_MAX, faults.map(faultLine))),
    ...(requests.length === 0 ? ["No client has sent a request."] : requests)
  ]
  return [...errorLines(harness, stored).map(cut(ERROR_LINE_LENGTH_MAX)), ...lines.map(cut(LINE_LENGTH_MAX))].join("\n")
}

function errorLines(harness: Harness, stored: ReadonlyMap<string, StoredFailures>): ReadonlyArray<string> {
  const printed = Array.from(harness.printedFailures, ([id, all]) => ({
    id,
    lines: [...atMost(FAILURES_MAX, [...all.values()].reverse()), "The test kit has printed the details to stderr."]
  }))
  const read = Array.from(stored, ([id, failures]) => ({ id, lines: failedJobLines(failures) }))
  const failed = [...printed, ...read].filter(({ lines }) => lines.length > 0)
  const others = failed.slice(GROUPS_MAX).map(({ id }) => id)
  return [
    ...failed.slice(0, GROUPS_MAX).flatMap(({ id, lines }) => section(`Failed jobs of group "${id}"`, lines)),
    ...listing("Other groups with failed jobs", others)
  ]
}

const askNodes = Effect.fnUntraced(function* (harness: Harness, first: string | undefined, withinMs: number) {
  const ask = <A>(call: ClientCall<A, Error>, ms: number) =>
    withClient(harness, call).pipe(
      Effect.timeoutOrElse({
        duration: ms,
        orElse: () => Effect.fail(new Cause.TimeoutError("its coordinator or a leader did not respond"))
      })
    )
  // Listing needs every node. The groups that clients have joined are known without it.
  const listed = yield* Effect.orElseSucceed(ask(listGroups, withinMs / 3), () => [])
  const workers = [...queueMembers(harness).values()]
  const joined = [...[...harness.claims.groups()].reverse(), ...workers]
  const ids = [
    ...new Set([...(first === undefined ? [] : [first]), ...joined, ...listed.map(({ groupId }) => groupId)])
  ].filter((id) => id === first || !id.startsWith(WAIT_PREFIX))
  const withJobs = new Set([
    ...workers,
    ...listed.flatMap(({ groupId, groupType }) => (groupType === "share" ? groupId : []))
  ])
  const jobGroups = ids.filter((id) => withJobs.has(id) && !harness.printedFailures.has(id))
  const askForJobs = jobGroups.map((id) =>
    ask((client) => storedFailures(client, harness, id), (withinMs * 2) / 3).pipe(
      Effect.map((failures) => [id, failures] as const),
      Effect.option
    )
  )
  const describe = ids.slice(0, GROUPS_MAX).map((id) =>
    Effect.catch(
      ask((client) => describeGroup(client, harness, id), (withinMs * 2) / 3),
      ({ message }) => Effect.succeed([`Group "${id}": ${message}`])
    )
  )
  const together = { concurrency: "unbounded" } as const
  const [found, described] = yield* Effect.all(
    [Effect.all(askForJobs, together), Effect.all(describe, together)],
    together
  )
  const stored = new Map(found.flatMap(Option.toArray))
  const unread = jobGroups.filter((id) => !stored.has(id))
  const groups = [
    ...described.flat(),
    ...listing("Other groups", ids.slice(GROUPS_MAX)),
    ...listing("Groups whose dead letters and retries could not be read", unread)
  ]
  return { stored, groups }
})

const describeGroup = Effect.fnUntraced(function* (client: KafkaClient, harness: Harness, id: string) {
  const view = yield* viewGroup(client, harness, id)
  if (view === undefined) return []
  const waiting = yield* countWaiting(client, [...new Set(view.positions.map(({ topic }) => topic))])
  const hint = `  ${counted(waiting, "delayed or retrying job")}: advance the clock with clock.advance()`
  return [...groupLines(view), ...(waiting === 0 ? [] : [hint])]
})

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`

function positionLine({ committed, end, lag, deliveries, ...place }: Position): string {
  const offset = deliveries ? `start ${committed ?? "not chosen"}` : `committed ${committed ?? "nothing"}`
  const counts = Object.entries(deliveries ?? {}).map(([name, count]) => (count === 0 ? "" : `, ${name} ${count}`))
  return `${nameOf(place)}: ${offset}, end ${end}, lag ${lag}${counts.join("")}`
}

function groupLines(view: GroupView): ReadonlyArray<string> {
  const { group, positions } = view
  const members = group.members.map(({ memberId, clientId, assignment }) => {
    const partitions = atMost(PARTITIONS_MAX, assignment.map(nameOf)).join(", ") || "no partitions"
    return `member ${memberId}${memberId.startsWith(clientId) ? "" : ` (${clientId})`}: ${partitions}`
  })
  const partitions = positions.toSorted((a, b) => Math.sign(b.lag) - Math.sign(a.lag)).map(positionLine)
  return [
    `Group "${group.groupId}": ${group.state}, ${counted(members.length, "member")}, lag ${totalLag(view)}`,
    ...indented([...atMost(MEMBERS_MAX, members), ...atMost(PARTITIONS_MAX, partitions)])
  ]
}

function faultLine({ definition, hits, waiting, failure }: InstalledFault): string {
  const holding = waiting.size === 0 ? "" : `, holding ${counted(waiting.size, "request")}`
  const failed = failure === undefined ? "" : `, disabled because its condition threw ${failure.cause}`
  return `${definition.description}: ${counted(hits, "hit")}${holding}${failed}`
}

function requestLine({ api, clientId, parts, outcome, errors, faults }: LogEntry, node: string): string {
  const subjects = parts.map(({ topic, partition, offset }) =>
    topic === undefined
      ? ""
      : `${topic}${partition === undefined ? "" : `-${partition}`}${offset === undefined ? "" : `@${offset}`}`
  )
  const named = [...new Set([parts[0]?.group ?? parts[0]?.transactionalId ?? "", ...subjects])].filter(Boolean)
  const results = [...errors, ...(outcome === "pending" || outcome === "disconnected" ? [outcome] : [])]
  return (
    `${clientId ?? "(no client id)"}${node}: ${[api, ...atMost(4, named)].join(" ")}` +
    `${results.length === 0 ? "" : ` -> ${results.join(", ")}`}${faults.length === 0 ? "" : " (fault)"}`
  )
}

/** Returns the last `max` distinct lines, each at its last occurrence and with its count. */
function folded(harness: Harness, entries: ReadonlyArray<LogEntry>, max: number): ReadonlyArray<string> {
  const counts = new Map<string, number>()
  for (const entry of entries.toReversed()) {
    const line = requestLine(entry, harness.nodes.length > 1 ? ` to node ${entry.node}` : "")
    if (!counts.has(line) && counts.size === max) break
    counts.set(line, (counts.get(line) ?? 0) + 1)
  }
  return Array.from(counts, ([line, count]) => (count === 1 ? line : `${line} (${count} times)`)).reverse()
}

function requestLines(harness: Harness): ReadonlyArray<string> {
  const all = harness.requests.find()
  const isRoutine = ({ api, outcome, errors }: LogEntry) =>
    HANDSHAKES.has(api) && outcome === "answered" && errors.length === 0
  const telling = all.filter((entry) => !entry.isIdle && !isRoutine(entry))
  const idle = all.filter(({ isIdle, outcome }) => isIdle && outcome === "answered")
  const busy = telling.length === 0 ? all.filter(isRoutine) : telling
  return [
    ...section("Last requests, oldest first", folded(harness, busy, REQUESTS_MAX)),
    ...section("Empty Fetches and heartbeats", folded(harness, idle, IDLE_KINDS_MAX))
  ]
}
