/**
 * `group list | describe | reset | delete | delete-offsets`, for consumer groups and share groups of any Kafka-compatible cluster.
 */

import { visibleCoordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type Position, positionsOf } from "@chronik-effect/client/admin/GroupPositions.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { withLagTimes } from "@chronik-effect/client/consume/GroupLagTimes.ts"
import { LagTimes } from "@chronik-effect/client/consume/LagTimes.ts"
import { countWaiting, jobGroupOf } from "@chronik-effect/client/jobs/GroupTopics.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { type LagTotal, totalLag } from "@chronik-effect/core/model/Lag.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { ageText } from "@chronik-effect/core/text/Units.ts"
import type { ChangeOf } from "@chronik-effect/plans/engine/Plan.ts"
import { deleteGroup, deleteOffsets } from "@chronik-effect/plans/kinds/GroupKinds.ts"
import { resetGroup } from "@chronik-effect/plans/kinds/ResetKind.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, planOf, runChange, warnAbout } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { addExecute } from "../../render/dryRun.ts"
import { warnBesideResult } from "../../render/findings.ts"
import { renderTable } from "../../render/table.ts"
import { resetTargetOf } from "./ResetTarget.ts"

const COUNT_MS_MAX = 5_000
const LAG_LIMITS = { readsPerLeader: 10_000, timeoutMs: 5_000 }

type TimedPosition = Position & { readonly lagMs: number | null }

export async function list(parsed: Parsed): Promise<number> {
  const [{ groups, isComplete }, findings] = await withClient(parsed, (client) =>
    Effect.all([GroupAdmin.listReadableGroups(client), visibleCoordinatorFindings(client, "groups")])
  )
  if (isSet(parsed, "json")) {
    print(JSON.stringify(groups.map(({ groupId, groupType, groupState }) => ({ groupId, groupType, groupState }))))
  } else if (groups.length > 0) printGroups(groups)
  else if (isComplete && findings.length === 0) print("There are no groups.")
  warnBesideResult(findings, isSet(parsed, "json"))
  if (!isComplete) throw new CliFailure(GroupAdmin.GROUPS_MISSING)
  return 0
}

function printGroups(groups: ReadonlyArray<GroupAdmin.GroupListing>): void {
  const rows = groups.map(({ groupId, groupType, groupState, protocolType }) => [
    groupId,
    groupType,
    groupState,
    protocolType
  ])
  print(renderTable([{ title: "GROUP" }, { title: "TYPE" }, { title: "STATE" }, { title: "PROTOCOL" }], rows))
}

/** Describes the queue's jobs that are in none of the group's partitions yet. A failure must not stop the command. */
const waitingJobs = (client: KafkaClient, groupId: string): Effect.Effect<string | undefined> =>
  Effect.gen(function* () {
    const group = yield* GroupAdmin.lookUpGroup(client, groupId)
    if (group?.type !== "share") return undefined
    const { topics } = yield* jobGroupOf(client, group)
    const count = yield* countWaiting(
      client,
      topics.flatMap((topic) => [topic, retryTopicOf(groupId, topic)])
    )
    return count === 0 ? undefined : plural(count, "delayed or retrying job")
  }).pipe(
    (counted) => ifAllowed(counted, undefined),
    Effect.timeoutOrElse({
      duration: COUNT_MS_MAX,
      orElse: () => Effect.fail({ message: "A broker did not respond." })
    }),
    Effect.catch(({ message }) => Effect.sync(() => void warn(`Cannot check for waiting jobs. ${message}`)))
  )

const timedPositions = Effect.fnUntraced(function* (client: KafkaClient, groupId: string) {
  const group = yield* GroupAdmin.describeGroup(client, groupId)
  const progress = yield* positionsOf(client, group)
  const positions = yield* withLagTimes(client, groupId, progress.positions, new LagTimes(), LAG_LIMITS)
  return { group, positions, total: totalLag({ ...progress, positions }) }
})

/** Losses are part of the description. The other findings qualify it, and go to stderr. */
function printFindings({ lag, isLagPartial, findings = [] }: LagTotal): void {
  for (const { reason, message } of findings) {
    if (reason._tag === "unread-records-deleted" || reason._tag === "unfinished-records-deleted") print(["", message])
    else if (reason._tag !== "group-without-offsets") warn(message)
  }
  if (isLagPartial && lag > 0) warn(`The total lag is at least ${lag}.`)
}

export async function describe(parsed: Parsed): Promise<number> {
  const groupId = parsed.arguments[0]!
  const [{ group, positions, total }, waiting] = await withClient(parsed, (client) =>
    Effect.all([
      timedPositions(client, groupId),
      isSet(parsed, "json") ? Effect.undefined : waitingJobs(client, groupId)
    ])
  )
  if (isSet(parsed, "json")) {
    const shown = positions.map((position) => ({
      topic: position.topic,
      partition: position.partition,
      committed: position.committed ?? null,
      end: position.end ?? null,
      lag: position.lag ?? null,
      ...(position.deleted ? { deleted: position.deleted } : {}),
      member: position.member?.memberId ?? null,
      ...(group.type === "share" ? { members: position.members.map(({ memberId }) => memberId) } : {}),
      lagMs: position.lagMs
    }))
    const { subscribed: _, ...described } = group
    print(JSON.stringify({ ...described, positions: shown, ...total }))
    return 0
  }
  const { type, state, assignor, members } = group
  const by = assignor === "" ? "" : `  assignor ${printable(assignor)}`
  print(`Group ${groupId}  ${type}  ${state}  ${plural(members.length, "member")}${by}`)
  if (total.findings?.some(({ reason }) => reason._tag === "group-without-offsets")) {
    print(`The group has no ${type === "share" ? "start" : "committed"} offsets and no assigned partitions.`)
  } else if (positions.length > 0) print(type === "share" ? shareTables(group, positions) : offsetsTable(positions))
  printFindings(total)
  if (waiting) print(["", `The lag does not include ${waiting}. See "group jobs".`])
  return 0
}

const numberColumns = (...titles: ReadonlyArray<string>) => titles.map((title) => ({ title, align: "right" as const }))

const offsetCells = ({ topic, partition, committed, end, lag }: Position): ReadonlyArray<string> =>
  [topic, partition, committed, end, lag].map((cell) => String(cell ?? "-"))

const lagTimeCell = ({ lagMs }: TimedPosition): string => (lagMs === null ? "-" : ageText(lagMs))

const clientOf = ({ clientId, clientHost }: GroupAdmin.GroupMember): string => `${clientId} ${clientHost}`

const offsetsTable = (positions: ReadonlyArray<TimedPosition>): ReadonlyArray<string> =>
  renderTable(
    [
      { title: "TOPIC" },
      ...numberColumns("PARTITION", "COMMITTED", "END", "LAG"),
      { title: "MEMBER" },
      { title: "CLIENT" },
      ...numberColumns("LAG-TIME")
    ],
    positions.map((one) => [
      ...offsetCells(one),
      one.member?.memberId ?? "-",
      one.member ? clientOf(one.member) : "-",
      lagTimeCell(one)
    ])
  )

/** Lists the members separately, because many can share a partition. */
function shareTables(
  { members }: GroupAdmin.DescribedGroup,
  positions: ReadonlyArray<TimedPosition>
): ReadonlyArray<string> {
  const offsets = renderTable(
    [{ title: "TOPIC" }, ...numberColumns("PARTITION", "START", "END", "LAG", "MEMBERS", "LAG-TIME")],
    positions.map((one) => [...offsetCells(one), String(one.members.length), lagTimeCell(one)])
  )
  if (members.length === 0) return offsets
  const rows = members.map((member) => [member.memberId, clientOf(member), String(member.assignment.length)])
  return [
    ...offsets,
    "",
    ...renderTable([{ title: "MEMBER" }, { title: "CLIENT" }, ...numberColumns("PARTITIONS")], rows)
  ]
}

/** Parses `orders` or `orders:0,2`. */
function topicsOf(parsed: Parsed): ChangeOf<"resetGroup">["topics"] {
  return parsed.flags.get("topic")?.map((text) => {
    const [, name, numbers = ""] = /^([^:]+)(?::( *\d{1,9} *(?:, *\d{1,9} *)*),?)?$/.exec(text) ?? []
    if (name === undefined) {
      throw usage(`--topic must be a topic with optional partitions, such as orders or orders:0,2, but is "${text}".`)
    }
    return { topic: name, partitions: numbers ? [...new Set(numbers.match(/\d+/g)?.map(Number))] : undefined }
  })
}

const requireGroup = (client: KafkaClient, groupId: string) =>
  Effect.gen(function* () {
    if ((yield* GroupAdmin.lookUpGroup(client, groupId)) !== undefined) return
    const known = (yield* GroupAdmin.listReadableGroups(client)).groups.map((group) => group.groupId)
    return yield* Effect.fail(
      new CliFailure(
        `Group ${groupId} does not exist.${didYouMean(groupId, known)} To set offsets for a new group, specify --topic.`
      )
    )
  })

/** Fails before any question if the group has members, and names their clients. */
const rejectLiveGroup = (client: KafkaClient, groupId: string) =>
  Effect.gen(function* () {
    const group = yield* GroupAdmin.lookUpGroup(client, groupId)
    const members = group?.members ?? []
    if (members.length === 0) return
    const who = [
      ...new Set(members.map(({ clientId, clientHost }) => `${clientId} (${clientHost.replace(/^\//, "")})`))
    ]
    return yield* Effect.fail(
      new CliFailure(
        `Group ${groupId} has ${plural(members.length, "member")}: ${who.slice(0, 5).join(", ")}. Stop all ` +
          "consumers before you reset offsets. A killed consumer remains a member until its session times out."
      )
    )
  })

export async function reset(parsed: Parsed): Promise<number> {
  const groupId = parsed.arguments[0]!
  const to = resetTargetOf(parsed)
  const topics = topicsOf(parsed)
  const execute = isSet(parsed, "execute")
  const { moves, findings } = await withClient(
    parsed,
    (client) =>
      Effect.gen(function* () {
        const change = { call: "resetGroup", group: groupId, to, topics, share: isSet(parsed, "share") } as const
        const prepared = yield* planOf(resetGroup, client, change)
        const { plan } = prepared
        const { findings } = plan
        if (plan.effects.length === 0) return yield* Effect.as(requireGroup(client, groupId), { moves: [], findings })
        if (!execute) {
          if (!isSet(parsed, "json")) warnAbout([plan])
          for (const { kind, text } of plan.effects) if (kind !== "offsets") warn(text)
          return { moves: plan.effects.filter(({ kind }) => kind === "offsets"), findings }
        }
        yield* rejectLiveGroup(client, groupId)
        const step = yield* confirm(parsed, [plan])
        return { moves: step ? yield* prepared[step] : [], findings }
      }),
    topics?.map(({ topic }) => topic)
  )
  const nothing = `Group ${groupId} has no committed offsets. Specify the topics with --topic.`
  if (moves.length === 0 && execute) throw new CliFailure(nothing)
  if (isSet(parsed, "json")) {
    const shown = moves.map(({ topic, partition, from = null, to }) => ({ topic, partition, from, to }))
    print(JSON.stringify({ group: groupId, executed: execute, moves: shown, findings }))
    return 0
  }
  if (moves.length === 0) {
    print(nothing)
    return 0
  }
  print(
    renderTable(
      [{ title: "TOPIC" }, ...numberColumns("PARTITION", "FROM", "TO")],
      moves.map((move) => [move.topic, move.partition, move.from ?? "-", move.to].map(String))
    )
  )
  print(
    execute
      ? `The offsets of group ${groupId} have been reset.`
      : `Nothing has changed. ${addExecute(parsed)} to reset the offsets.`
  )
  return 0
}

export async function removeOffsets(parsed: Parsed): Promise<number> {
  const group = parsed.arguments[0]!
  const [scope] = topicsOf(parsed) ?? []
  if (scope === undefined) throw usage('Specify the topic with --topic. To delete all offsets, use "group delete".')
  const { topic } = scope
  const done = await withClient(
    parsed,
    (client) => runChange(parsed, deleteOffsets, client, { call: "deleteOffsets", group, ...scope }),
    [topic]
  )
  if (done === undefined) return 0
  const where = scope.partitions?.map((partition) => `${topic}-${partition}`).join(", ") ?? topic
  print(
    done.plan.effects.length === 0
      ? `Group ${group} has no offsets in ${where}.`
      : `The offsets of group ${group} in ${where} have been deleted.`
  )
  return 0
}

export async function remove(parsed: Parsed): Promise<number> {
  const groupId = parsed.arguments[0]!
  const done = await withClient(parsed, (client) =>
    runChange(parsed, deleteGroup, client, { call: "deleteGroup", group: groupId })
  )
  if (done === undefined) return 0
  if (done.result.warning) warn(done.result.warning)
  print(`Group ${groupId} deleted.`)
  return 0
}
