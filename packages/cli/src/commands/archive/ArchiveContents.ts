/** The `archive` commands that read the store, and need no cluster. */

import { bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import { holdsAll, isGivenUp, stateAmong } from "@chronik-effect/core/archive/Expiry.ts"
import { type EntryName, parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { hasOutlived, isAttempt } from "@chronik-effect/core/archive/Succession.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { ArchiveFinding } from "@chronik-effect/transfer/archive/ArchiveReason.ts"
import {
  type ChosenPoint,
  choosePoint,
  type PointRequest,
  readHistories,
  type TimelineHistory,
  timeText
} from "@chronik-effect/transfer/archive/Points.ts"
import { quickCheck } from "@chronik-effect/transfer/archive/QuickCheck.ts"
import { cancelRetirement, retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { listDeletedTopics } from "@chronik-effect/transfer/import/DeletedTopics.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm } from "../../connect/Confirm.ts"
import { printDryRun } from "../../render/dryRun.ts"
import { renderTable } from "../../render/table.ts"
import { readLocation, readPointTime, readTimeline } from "../../settings/ArchiveSettings.ts"

const OLD_TIMELINES =
  'A replaced timeline expires after archive.retention.ms. A kept one stays until a cluster is restored with all its records, or you run "archive retire". ' +
  "Never delete a timeline's folder, even after it has expired, because other timelines may use its objects."

const OTHER_TOPICS = 'These topics are only in other points. To get one back, run "restore" with its --topic.'
const UNRECORDED_TOPICS = 'Not all deleted topics are recorded. "restore --topic NAME" searches every point for one.'

function withArchive<A>(
  parsed: Parsed,
  use: (store: ObjectStore, request: PointRequest) => Effect.Effect<A, { readonly message: string }>
): Promise<A> {
  const [at] = parsed.flags.get("at")?.map((text) => readPointTime(text, "--at")) ?? []
  const [timeline] = parsed.flags.get("timeline")?.map((text) => readTimeline(text, "--timeline")) ?? []
  return openStore(readLocation(parsed.arguments[0]!, "The location"), process.env).pipe(
    Effect.flatMap((store) => use(store, { atMs: at, timeline })),
    Effect.mapError((cause) => new CliFailure(cause.message, EXIT_FAILED, { cause })),
    Effect.scoped,
    Effect.runPromise
  )
}

const timeOf = (name: EntryName | undefined): string | null => (name ? new Date(name.timeMs).toISOString() : null)

const titled = (...titles: ReadonlyArray<string>) => titles.map((title) => ({ title }))

const startOf = ({ start, base }: TimelineHistory): string | null => timeOf(parseEntryName(start?.point ?? base ?? ""))

/** `hasWrites` is null unless the timeline is a restore or a fork that records its writes. */
const describeTimeline = (all: ReadonlyArray<TimelineHistory>, one: TimelineHistory) => ({
  id: one.id,
  clusterId: one.clusterId,
  parent: one.parent ?? null,
  oldest: timeOf(one.oldest),
  newest: timeOf(one.newest),
  state: stateAmong(all, one),
  startPoint: startOf(one),
  hasWrites: one.start === undefined || one.lastWrite === undefined ? null : !isAttempt(one)
})

const startText = (one: TimelineHistory): ReadonlyArray<string> => {
  if (startOf(one) === null || isGivenUp(one)) return []
  const lack = one.parent !== undefined && one.start?.isComplete === false ? ", without its parent's later records" : ""
  const writes = isAttempt(one) ? " It has taken no writes." : ""
  return [`Timeline ${one.id} began with the point of ${startOf(one)}${lack}.${writes}`]
}

export const describePoint = ({ timeline, name, catalog, warnings }: ChosenPoint) => {
  const logs = Map.groupBy(catalog.logs, ({ topicId }) => topicId)
  const topics = catalog.state.topics.map(({ name, topicId, partitions }) => ({
    name,
    partitions,
    bytes: bytesOf(logs.get(topicId)?.flatMap(({ extents }) => extents) ?? [])
  }))
  return { timeline, time: timeOf(name), topics, warnings }
}

const unreadable = ({ message }: { readonly message: string }) => {
  const finding: ArchiveFinding = { level: "problem", reason: { _tag: "point-unreadable", detail: message }, message }
  return { problems: [message], warnings: [], findings: [finding] }
}

const checkPoint = Effect.fnUntraced(function* (store: ObjectStore, request: PointRequest) {
  const point = yield* choosePoint(store, request)
  const { problems, warnings, findings } = yield* Effect.catch(quickCheck(store, point), (error) =>
    Effect.succeed(unreadable(error))
  )
  const { topics, isComplete } = yield* listDeletedTopics(store, point)
  const deleted = topics.map(({ name, timeline, lastPoint }) => ({ name, time: timeText(lastPoint.timeMs), timeline }))
  return {
    deleted: { topics: deleted, isComplete },
    point: describePoint({ ...point, warnings: [...point.warnings, ...warnings] }),
    problems,
    findings: [...point.findings, ...findings]
  }
})

export async function status(parsed: Parsed): Promise<number> {
  const unused = parsed.command.flags.find(({ name, connection }) => connection && parsed.flags.has(name))
  if (unused !== undefined) throw usage(`Pass either a location or --${unused.name}, which is for a running cluster.`)
  const [histories, chosen] = await withArchive(parsed, (store, request) =>
    Effect.all([readHistories(store), Effect.result(checkPoint(store, request))])
  )
  const timelines = histories.map((one) => describeTimeline(histories, one))
  const { point, deleted, problems, findings } = Result.getOrElse(chosen, (error) => ({
    point: null,
    deleted: null,
    ...unreadable(error)
  }))
  if (isSet(parsed, "json")) print(JSON.stringify({ timelines, point, deleted, problems, findings }))
  else {
    const rows = timelines.map(({ id, clusterId, parent, oldest, newest, state }) =>
      [id, clusterId, parent, oldest, newest, state].map((cell) => cell ?? "-")
    )
    print([...renderTable(titled("TIMELINE", "CLUSTER", "PARENT", "OLDEST", "NEWEST", "STATE"), rows), ""])
    if (timelines.length > 1) print([...histories.flatMap(startText), OLD_TIMELINES, ""])
    if (point === null || deleted === null)
      throw new CliFailure(problems[0]!, EXIT_FAILED, { cause: Result.merge(chosen) })
    const topics = point.topics.map(({ name, partitions, bytes }) => [name, String(partitions), sizeText(bytes)])
    print(`The point of ${point.time} in timeline ${point.timeline} has ${plural(topics.length, "topic")}.`)
    if (topics.length > 0) print(renderTable(titled("TOPIC", "PARTITIONS", "SIZE"), topics))
    const others = deleted.topics.map(({ name, time }) => [name, time])
    if (others.length > 0) print(["", OTHER_TOPICS, ...renderTable(titled("TOPIC", "LAST POINT"), others)])
    if (!deleted.isComplete) print(["", UNRECORDED_TOPICS])
    for (const message of point.warnings) warn(message)
    if (problems.length > 0) throw new CliFailure(problems)
  }
  return problems.length > 0 ? EXIT_FAILED : 0
}

/** Points out what a cluster in production looks like, because its id is easily mixed up with a rehearsal's. */
const retirementWarnings = (all: ReadonlyArray<TimelineHistory>, id: string): ReadonlyArray<string> => {
  const old = all.find((one) => one.id === id)
  if (old?.newest === undefined) return []
  const { newest } = old
  const check = 'Check that "archive status --json" shows another timeline for each cluster that you keep.'
  const children = all.filter(({ parent }) => parent === id)
  const copy = children.find(({ origin }) => origin === "copy")
  if (copy !== undefined) return [`Timeline ${id} is the original, and ${copy.id} is its copy. ${check}`]
  const isNewest = all.every((one) => (one.newest?.timeMs ?? 0) <= newest.timeMs)
  if (isNewest) return [`Timeline ${id} has the archive's newest point (${timeOf(newest)}). ${check}`]
  const isRestored = children.some((child) => !isGivenUp(child) && holdsAll(child) && !hasOutlived(old, child))
  // Production goes on after a rehearsal has ended.
  const parentMs = all.find((one) => one.id === old.parent)?.newest?.timeMs ?? 0
  const isRehearsal = children.length === 0 && parentMs > newest.timeMs
  return isRestored || isRehearsal || isAttempt(old)
    ? []
    : [`No cluster was restored with all records of timeline ${id}. ${check}`]
}

const EXPIRY = "Another cluster of this archive will delete its points, by default in 2 to 4 hours."

export async function retire(parsed: Parsed): Promise<number> {
  if (!parsed.flags.has("timeline")) throw usage('Pass --timeline. "archive status LOCATION" lists the timelines.')
  if (isSet(parsed, "cancel")) return keep(parsed)
  const { timeline, state } = await withArchive(
    parsed,
    Effect.fnUntraced(function* (store, { timeline = "" }) {
      const before = yield* retireTimeline(store, timeline, true)
      const text = `Timeline ${timeline} will lose its restore points, and all records that no other timeline shares.${isSet(parsed, "dry-run") ? ` ${EXPIRY}` : ""}`
      const effects = before === "retired" || before === "expired" ? [] : [{ kind: "records", text }]
      const warnings = retirementWarnings(yield* readHistories(store), timeline)
      const step = yield* confirm(parsed, [{ effects, warnings, unknowns: [] }])
      return { timeline, state: step && (yield* retireTimeline(store, timeline)) }
    })
  )
  if (state === undefined) return 0
  if (isSet(parsed, "json")) print(JSON.stringify({ timeline, state }))
  else if (state === "expired") print(`Timeline ${timeline} has already expired.`)
  else print([`Timeline ${timeline} is retired. ${EXPIRY}`, "To undo that, repeat this command with --cancel."])
  return 0
}

async function keep(parsed: Parsed): Promise<number> {
  const isDryRun = isSet(parsed, "dry-run")
  const { timeline, state, wasRetired } = await withArchive(
    parsed,
    Effect.fnUntraced(function* (store, { timeline = "" }) {
      const all = isDryRun ? yield* readHistories(store) : []
      const wasRetired = all.some((one) => one.id === timeline && stateAmong(all, one) === "retired")
      return { timeline, wasRetired, state: yield* cancelRetirement(store, timeline, isDryRun) }
    })
  )
  const warnings =
    state === "replaced"
      ? ["A restored cluster has replaced the timeline, so it still expires after archive.retention.ms."]
      : []
  if (isDryRun) {
    printDryRun(parsed, wasRetired ? [`Timeline ${timeline} will no longer be retired.`] : [], { warnings })
    return 0
  }
  for (const text of warnings) warn(text)
  print(isSet(parsed, "json") ? JSON.stringify({ timeline, state }) : `Timeline ${timeline} is ${state}.`)
  return 0
}
