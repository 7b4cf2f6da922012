/** `group describe`: shows how far a group has come in each partition, and why it is behind. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type Membership, membershipOf } from "@chronik-effect/client/admin/GroupMembers.ts"
import { type Position, positionsOf } from "@chronik-effect/client/admin/GroupPositions.ts"
import { type RejectedMember, rejectedMembersOf } from "@chronik-effect/client/admin/GroupStates.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { withLagTimes } from "@chronik-effect/client/consume/GroupLagTimes.ts"
import { LagTimes } from "@chronik-effect/client/consume/LagTimes.ts"
import { countWaiting, jobGroupOf } from "@chronik-effect/client/jobs/GroupTopics.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { repeatsState, summarizeStates } from "@chronik-effect/core/model/GroupCauses.ts"
import {
  byAttention,
  rebalanceText,
  subscriptionText,
  throttleText,
  UNREAD_LABELS
} from "@chronik-effect/core/model/GroupMembers.ts"
import { type LagTotal, totalLag } from "@chronik-effect/core/model/Lag.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { ageText } from "@chronik-effect/core/text/Units.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { withClient } from "../../connect/WithClient.ts"
import { numberColumns, renderTable } from "../../render/table.ts"

const COUNT_MS_MAX = 5_000
const MEMBER_ROWS_MAX = 100
const LAG_LIMITS = { readsPerLeader: 10_000, readsPerRequest: 128, timeoutMs: 5_000 }

type TimedPosition = Position & { readonly lagMs: number | null }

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
    (counted) => ifAllowed(askingFirst(counted), undefined),
    Effect.timeoutOrElse({
      duration: COUNT_MS_MAX,
      orElse: () => Effect.fail({ message: "A broker did not respond." })
    }),
    Effect.catch(({ message }) => Effect.sync(() => void warn(`Cannot check for waiting jobs. ${message}`)))
  )

const rejectedText = ({ clientId, host, attempts, ageMs }: RejectedMember): string =>
  `rejected ${printable(clientId)} ${host} (${plural(attempts, "attempt")}, the last ${ageText(ageMs)} ago)`

const errorText = ({ error, message }: RejectedMember): string => `${error}: ${printable(message)}`

/** A group that has rejected its first member does not exist, so its rejections come before that error. */
const describeOrExplain = (client: KafkaClient, groupId: string) =>
  Effect.tapError(GroupAdmin.describeGroup(client, groupId), ({ code }) =>
    Effect.gen(function* () {
      if (code !== ErrorCode.GROUP_ID_NOT_FOUND) return
      for (const member of yield* rejectedMembersOf(client, groupId))
        warn(`The group has ${rejectedText(member)}. ${errorText(member)}`)
    })
  )

const timedPositions = Effect.fnUntraced(function* (client: KafkaClient, groupId: string) {
  const group = yield* describeOrExplain(client, groupId)
  const progress = yield* positionsOf(client, group)
  const positions = yield* withLagTimes(client, groupId, progress.positions, new LagTimes(), LAG_LIMITS)
  const membership = yield* membershipOf(client, group, progress)
  return {
    group,
    positions,
    membership,
    rejectedMembers: progress.rejectedMembers,
    total: totalLag({ ...progress, positions })
  }
})

function printStates(positions: ReadonlyArray<Position>): void {
  for (const { label, count, causes, remedy } of summarizeStates(positions)) {
    const lines = [...causes, ...(remedy === undefined ? [] : [`Remedy: ${remedy}`])]
    print(["", `${label} (${plural(count, "partition")})`, ...lines.map((line) => `  ${printable(line)}`)])
  }
}

/** Losses are part of the description. The other findings qualify it, and go to stderr. */
function printFindings({ lag, lagMin = lag, isLagPartial, lagMax, findings = [] }: LagTotal): void {
  for (const { reason, message } of findings.filter((one) => !repeatsState(one))) {
    if (reason._tag === "unread-records-deleted" || reason._tag === "unfinished-records-deleted") print(["", message])
    else if (reason._tag !== "group-without-offsets") warn(message)
  }
  if (isLagPartial && lagMax === undefined && lagMin > 0) warn(`The total lag is at least ${lagMin}.`)
}

export async function describe(parsed: Parsed): Promise<number> {
  const groupId = parsed.arguments[0]!
  const [{ group, positions, membership, rejectedMembers, total }, waiting] = await withClient(parsed, (client) =>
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
      lag: position.lag ?? position.lagMax ?? null,
      lagMax: position.lagMax,
      ...(position.deleted ? { deleted: position.deleted } : {}),
      passed: position.passed,
      member: position.member?.memberId ?? null,
      ...(group.type === "share" ? { members: position.members.map(({ memberId }) => memberId) } : {}),
      lagMs: position.lagMs,
      diagnosis: position.diagnosis
    }))
    const members = group.members.map((member, at) => {
      const { subscribed, throttled } = membership.members[at]!
      return { ...member, subscribed, throttled }
    })
    print(JSON.stringify({ ...group, ...membership, members, rejectedMembers, positions: shown, ...total }))
    return 0
  }
  const { type, state, assignor, members } = group
  const by = assignor === "" ? "" : `  assignor ${printable(assignor)}`
  print(`Group ${groupId}  ${type}  ${state}  ${plural(members.length, "member")}${by}`)
  if (total.findings?.some(({ reason }) => reason._tag === "group-without-offsets")) {
    print(`The group has no ${type === "share" ? "start" : "committed"} offsets and no assigned partitions.`)
  }
  if (positions.length > 0 || membership.unreadTopics)
    print((type === "share" ? shareTable : offsetsTable)(positions, membership))
  printStates(positions)
  printMembers(membership)
  for (const member of rejectedMembers ?? []) print(["", rejectedText(member), `  ${errorText(member)}`])
  printRebalances(membership)
  printFindings(total)
  if (waiting) print(["", `The lag does not include ${waiting}. See "group jobs".`])
  return 0
}

const offsetCells = ({ topic, partition, committed, end, lag }: Position): ReadonlyArray<string> =>
  [topic, partition, committed, end, lag].map((cell) => String(cell ?? "-"))

const lagTimeCell = ({ lagMs }: TimedPosition): string => (lagMs === null ? "-" : ageText(lagMs))

const clientOf = ({ clientId, clientHost }: GroupAdmin.GroupMember): string => `${clientId} ${clientHost}`

/** Returns a row for each subscribed topic that has no position. */
const unreadRows = ({ unreadTopics = [] }: Membership, blanks: number): ReadonlyArray<ReadonlyArray<string>> =>
  unreadTopics.map(({ topic, state }) => [printable(topic), ...Array<string>(blanks).fill("-"), UNREAD_LABELS[state]])

const offsetsTable = (positions: ReadonlyArray<TimedPosition>, membership: Membership): ReadonlyArray<string> =>
  renderTable(
    [
      { title: "TOPIC" },
      ...numberColumns("PARTITION", "COMMITTED", "END", "LAG"),
      { title: "MEMBER" },
      { title: "CLIENT" },
      ...numberColumns("LAG-TIME"),
      { title: "STATE" }
    ],
    [
      ...positions.map((one) => [
        ...offsetCells(one),
        one.member?.memberId ?? "-",
        one.member ? clientOf(one.member) : "-",
        lagTimeCell(one),
        one.diagnosis.label
      ]),
      ...unreadRows(membership, 7)
    ]
  )

/** It counts the members, because many can share a partition. */
const shareTable = (positions: ReadonlyArray<TimedPosition>, membership: Membership): ReadonlyArray<string> =>
  renderTable(
    [
      { title: "TOPIC" },
      ...numberColumns("PARTITION", "START", "END", "LAG", "MEMBERS", "LAG-TIME"),
      { title: "STATE" }
    ],
    [
      ...positions.map((one) => [
        ...offsetCells(one),
        String(one.members.length),
        lagTimeCell(one),
        one.diagnosis.label
      ]),
      ...unreadRows(membership, 6)
    ]
  )

function printMembers({ members, notes = [] }: Membership): void {
  if (members.length === 0) return
  const shown = members.length > MEMBER_ROWS_MAX ? members.toSorted(byAttention).slice(0, MEMBER_ROWS_MAX) : members
  const table = renderTable(
    [
      { title: "MEMBER" },
      { title: "CLIENT" },
      ...numberColumns("PARTITIONS"),
      { title: "SUBSCRIBES" },
      { title: "THROTTLED" }
    ],
    shown.map((one) => [
      one.member,
      `${one.clientId} /${one.host}`,
      String(one.partitions),
      subscriptionText(one),
      throttleText(one)
    ])
  )
  const more = members.length - shown.length
  print(["", ...table, ...(more > 0 ? [`The table leaves out ${plural(more, "more member")}. --json lists all.`] : [])])
  if (notes.length > 0) print(["", ...notes.map(printable)])
}

function printRebalances({ rebalances = [] }: Membership): void {
  if (rebalances.length > 0)
    print(["", "Last rebalances", ...rebalances.map((one) => `  ${printable(rebalanceText(one))}`)])
}
