/**
 * `group list`: shows each group with its lag and its worst state.
 *
 * **Bounds** It describes a few groups at a time, and keeps only their totals. The list does not wait for all of them.
 */
import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { visibleCoordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { positionsOf } from "@chronik-effect/client/admin/GroupPositions.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { worstOf } from "@chronik-effect/core/model/GroupCauses.ts"
import { type LagTotal, lagText, totalLag } from "@chronik-effect/core/model/Lag.ts"
import type { Diagnosis } from "@chronik-effect/core/model/StateTexts.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { readDuration } from "../../args/Time.ts"
import { textIfEmpty } from "../../connect/EmptyList.ts"
import { withClient } from "../../connect/WithClient.ts"
import { warnBesideResult } from "../../render/findings.ts"
import { numberColumns, renderTable } from "../../render/table.ts"

const CONCURRENCY = 8
const LAG_TIMEOUT = { unit: "seconds", minMs: 0, maxMs: 3_600_000 } as const

type Progress = Omit<LagTotal, "findings"> & { readonly diagnosis?: Diagnosis }

/** A group has no entry if it was too late or has failed, and an undefined one if the user may not describe it. */
const progressOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  groups: ReadonlyArray<GroupAdmin.GroupListing>,
  timeoutMs: number
) {
  const found = new Map<string, Progress | undefined>()
  let failure: string | undefined
  const describe = Effect.fnUntraced(function* (groupId: string) {
    const group = yield* GroupAdmin.lookUpGroup(client, groupId)
    if (group === undefined) return undefined
    const progress = yield* positionsOf(client, group)
    const { findings: _, ...total } = totalLag(progress)
    return { ...total, ...worstOf(progress.positions, total) }
  })
  const read = ({ groupId }: GroupAdmin.GroupListing): Effect.Effect<unknown> =>
    Effect.match(ifAllowed(askingFirst(describe(groupId)), undefined), {
      onSuccess: (progress) => found.set(groupId, progress),
      onFailure: ({ message }) => (failure ??= message)
    })
  // Abandoned groups must not use up the time.
  const liveFirst = groups.toSorted((a, b) => Number(a.groupState === "Empty") - Number(b.groupState === "Empty"))
  if (timeoutMs > 0)
    yield* Effect.timeoutOption(Effect.forEach(liveFirst, read, { concurrency: CONCURRENCY, discard: true }), timeoutMs)
  return { found, failure }
})

export async function list(parsed: Parsed): Promise<number> {
  const timeoutMs = readDuration(parsed.flags.get("lag-timeout")?.at(-1) ?? "3s", "--lag-timeout", LAG_TIMEOUT)
  const { groups, isComplete, findings, none, found, failure } = await withClient(
    parsed,
    Effect.fnUntraced(function* (client) {
      const listed = yield* GroupAdmin.listReadableGroups(client)
      const findings = yield* visibleCoordinatorFindings(client, "groups")
      const none = yield* textIfEmpty(client, "group-ids", listed.groups)
      return { ...listed, findings, none, ...(yield* progressOf(client, listed.groups, timeoutMs)) }
    })
  )
  if (isSet(parsed, "json")) {
    const rows = groups.map(({ groupId, groupType, groupState }) => ({
      groupId,
      groupType,
      groupState,
      ...found.get(groupId)
    }))
    print(JSON.stringify(rows))
  } else if (none === undefined) printGroups(groups, found)
  else if (isComplete && findings.length === 0) print(none)
  warnBesideResult(findings, isSet(parsed, "json"))
  if (found.size < groups.length && timeoutMs > 0)
    warn(
      `The list lacks the lag of ${plural(groups.length - found.size, "group")}. ${failure ?? "To wait longer, raise --lag-timeout."}`
    )
  if (!isComplete) throw new CliFailure(GroupAdmin.GROUPS_MISSING)
  return 0
}

function printGroups(
  groups: ReadonlyArray<GroupAdmin.GroupListing>,
  found: ReadonlyMap<string, Progress | undefined>
): void {
  const rows = groups.map(({ groupId, groupType, groupState, protocolType }) => {
    const progress = found.get(groupId)
    const lag = progress === undefined ? "unknown" : lagText(progress, String)
    return [groupId, groupType, groupState, protocolType || "-", lag, progress?.diagnosis?.label ?? "-"]
  })
  const titles = ["GROUP", "TYPE", "STATE", "PROTOCOL"].map((title) => ({ title }))
  print(renderTable([...titles, ...numberColumns("LAG"), { title: "PROGRESS" }], rows))
}
