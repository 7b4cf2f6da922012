/**
 * `group list`: shows each group with its lag and its worst state.
 *
 * **Bounds** It reads a page of groups at a time, and keeps only their totals. The list does not wait for all of them.
 */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { coordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type GroupFacts, lagsIn, liveFirst, readGroups } from "@chronik-effect/client/admin/GroupReader.ts"
import type { ByGroup } from "@chronik-effect/client/admin/GroupRouting.ts"
import { diagnose, toldOf } from "@chronik-effect/client/admin/GroupStates.ts"
import { isForbidden, lackedAmong } from "@chronik-effect/client/admin/Permitted.ts"
import { tellsPermissions } from "@chronik-effect/client/admin/QuietCalls.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import { worstOf } from "@chronik-effect/core/model/GroupCauses.ts"
import { type LagTotal, lagText, totalLag } from "@chronik-effect/core/model/Lag.ts"
import type { Diagnosis } from "@chronik-effect/core/model/StateTexts.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { onGroup } from "@chronik-effect/core/security/Denial.ts"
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
  // A silent broker must leave the time to report the groups that do not depend on it.
  const brokerMs = timeoutMs / 2
  const visit = Effect.fnUntraced(function* (page: ByGroup<GroupFacts>) {
    const read = [...page.keys()].filter((id) => !isError(page.get(id)))
    const [lags, told] = yield* Effect.all(
      [lagsIn(client, page, { timeoutMs: brokerMs }), toldOf(client, read, brokerMs)],
      { concurrency: 2 }
    )
    const measured = []
    for (const [id, one] of lags) {
      if (!isError(one)) measured.push({ ...one, positions: one.progress.positions, told: told.get(id) })
      else if (isForbidden(one)) found.set(id, undefined)
      else failure ??= one.message
    }
    for (const [at, { positions }] of (yield* diagnose(client, measured)).entries()) {
      const { group, progress } = measured[at]!
      const { findings: _, ...total } = totalLag({ ...progress, positions })
      found.set(group.groupId, { ...total, ...worstOf(positions, total) })
    }
  })
  const readAll = Effect.gen(function* () {
    // A user who may describe the cluster lists every group. Asking about a closed one would log a denial.
    const isFiltered = groups.length > 0 && (yield* client.at(toAny(), (at) => Effect.succeed(tellsPermissions(at))))
    if (isFiltered) {
      const open = (yield* GroupAdmin.listGroupsByCoordinator(client, { onlyDescribable: true })).groups
      const ids = new Set(open.map(({ groupId }) => groupId))
      const others = groups.flatMap(({ groupId }) => (ids.has(groupId) ? [] : onGroup("DESCRIBE", groupId)))
      for (const { name } of yield* lackedAmong(client, others)) found.set(name, undefined)
    }
    yield* askingFirst(readGroups(client, liveFirst(groups.filter(({ groupId }) => !found.has(groupId))), visit))
  })
  if (timeoutMs > 0)
    yield* Effect.catch(Effect.timeoutOption(readAll, timeoutMs), ({ message }) =>
      Effect.sync(() => (failure ??= message))
    )
  return { found, failure }
})

export async function list(parsed: Parsed): Promise<number> {
  const timeoutMs = readDuration(parsed.flags.get("lag-timeout")?.at(-1) ?? "3s", "--lag-timeout", LAG_TIMEOUT)
  const { groups, isComplete, findings, none, found, failure } = await withClient(
    parsed,
    Effect.fnUntraced(function* (client) {
      const listed = yield* GroupAdmin.listReadableGroups(client)
      const findings = yield* coordinatorFindings(client, "groups", listed)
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
