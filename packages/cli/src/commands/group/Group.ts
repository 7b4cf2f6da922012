/**
 * `group reset | delete | delete-offsets`, for consumer groups and share groups of any Kafka-compatible cluster.
 */

import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { type ChangeOf, counted, digits, listed } from "@chronik-effect/plans/engine/Plan.ts"
import { deleteGroup, deleteOffsets } from "@chronik-effect/plans/kinds/GroupKinds.ts"
import { deleteGroupsByPrefix } from "@chronik-effect/plans/kinds/GroupsByPrefix.ts"
import { resetGroup } from "@chronik-effect/plans/kinds/ResetKind.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { note, print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, planOf, runChange, warnAbout } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { addExecute } from "../../render/dryRun.ts"
import { numberColumns, renderTable } from "../../render/table.ts"
import { resetTargetOf } from "./ResetTarget.ts"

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
        `Group ${groupId} has ${plural(members.length, "member")}: ${listed(who)}. Stop all ` +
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
          for (const { kind, text } of plan.effects) if (kind !== "offsets") note(text)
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

const removeByPrefix = Effect.fnUntraced(function* (parsed: Parsed, client: KafkaClient, prefix: string) {
  const prepared = yield* planOf(deleteGroupsByPrefix, client, { prefix })
  const { idle, active, isComplete } = prepared.seen
  const warnAboutKept = (groups: ReadonlyArray<string>): void => {
    if (groups.length > 0) note(`Skipping ${counted(groups.length, "group")} with members: ${listed(groups)}.`)
  }
  warnAboutKept(active)
  if (idle.length + active.length === 0 && prefix.endsWith("*"))
    warn(`No group ID starts with "${prefix}". In --prefix, "*" is not a wildcard, so leave it out.`)
  const step = yield* confirm(parsed, [prepared.plan])
  if (step === undefined) return
  // The plan has no basis to check again.
  const { deleted, error, warnings, active: joined } = yield* prepared.perform
  warnAboutKept(joined)
  for (const warning of warnings) warn(warning)
  const count = error === undefined ? "" : `${digits(deleted)} of `
  print(`Deleted ${count}${counted(error === undefined ? deleted : idle.length, "group")} with the prefix "${prefix}".`)
  if (error !== undefined) return yield* error
  if (!isComplete) return yield* Effect.fail(new CliFailure(GroupAdmin.GROUPS_MISSING))
})

export async function remove(parsed: Parsed): Promise<number> {
  const [groupId] = parsed.arguments
  const prefix = parsed.flags.get("prefix")?.at(-1)
  if (prefix === "") throw usage("--prefix is empty, and would select every group. Specify the start of the group IDs.")
  if (prefix !== undefined && groupId === undefined)
    return withClient(parsed, (client) => Effect.as(removeByPrefix(parsed, client, prefix), 0))
  if (prefix !== undefined || groupId === undefined) throw usage("Specify either a group ID or --prefix.")
  const done = await withClient(parsed, (client) =>
    runChange(parsed, deleteGroup, client, { call: "deleteGroup", group: groupId })
  )
  if (done === undefined) return 0
  if (done.result.warning) warn(done.result.warning)
  print(`Group ${groupId} deleted.`)
  return 0
}
