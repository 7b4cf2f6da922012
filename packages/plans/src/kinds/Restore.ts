/**
 * The plan of a restore: of topics from a backup or an archive, or of a whole cluster. Its observation is the restore's
 * own checks (`transfer/import/Outline.ts`). No question follows the plan, so it is performed at once, and has no basis.
 */

import { type Finding, findingOf, type Sentences, sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { lostText } from "@chronik-effect/transfer/import/CopyReason.ts"
import type { LeftRecords } from "@chronik-effect/transfer/import/Omissions.ts"
import {
  type CheckedRestore,
  type Omission,
  type RestoreCheck,
  type RestoreOutline,
  type TopicOutline,
  totalOf
} from "@chronik-effect/transfer/import/Outline.ts"
import * as Effect from "effect/Effect"
import { type Prepared, prepare } from "../engine/Engine.ts"
import { counted, digits, type Kind, listed, type PlanEffect, present } from "../engine/Plan.ts"

export interface RestoreChange {
  readonly call: "restore"
  readonly location: string
  /** The plan pins the fields below. A one-time backup has no timeline, and brings its own time. */
  readonly time?: string
  readonly timeline?: string
  readonly topics?: ReadonlyArray<TopicOutline>
  readonly omissions?: ReadonlyArray<Omission>
}

const OMISSIONS_SHOWN_MAX = 10

const INCOMPLETE: Readonly<Record<RestoreCheck, string>> = {
  "archived-objects":
    'Only a part of this large archive was searched for missing objects. "archive verify" checks all.',
  "later-records": "Some points have expired or were not read, so more records may be left out than the plan says.",
  "earlier-records":
    'Not all points were searched for deleted records. "restore --topic NAME --dry-run" searches for one topic.',
  "deleted-topics": "The list of deleted topics is incomplete, because the archive has not recorded all of them."
}

const SENTENCES: Sentences<{ readonly _tag: "restore-check-incomplete"; readonly check: RestoreCheck }> = {
  "restore-check-incomplete": ({ check }) => INCOMPLETE[check]
}

const recordsText = (records: number | null, noun = "record"): string =>
  records === null ? `the ${noun}s` : counted(records, noun)

const withCommand = (text: string, { command }: LeftRecords): string => `${text}. For those, run "${command}"`

const laterText = (left: LeftRecords): string =>
  withCommand(`${recordsText(left.records)} of ${left.topic} from later points, up to ${left.time}`, left)

const OMISSIONS: Sentences<Omission> = {
  "later-records": laterText,
  "later-points": laterText,
  "later-timeline": (left) =>
    withCommand(`${recordsText(left.records)} that ${left.topic} had in another cluster at ${left.time}`, left),
  "absent-topic": (left) =>
    withCommand(`topic ${left.topic}, with ${recordsText(left.records)} as of ${left.time}`, left),
  // The archive does not say whether "restore" has filled the present topic from that one.
  "recreated-topic": ({ topic, records, time, command }) =>
    `another topic named ${topic}, with ${recordsText(records)} as of ${time}. ` +
    `Unless you have already restored those, run "${command}"`,
  "deleted-records": (left) => {
    const which = left.available === left.records ? "them" : `${digits(left.available)} of them`
    const deleted = `${recordsText(left.records, "deleted record")} of ${left.topic}`
    return withCommand(`${deleted}. The last point with ${which} is ${left.time}`, left)
  },
  "later-user": ({ user, time }) => `user ${user}, who exists as of ${time}`,
  "damaged-records": (range) => `the damaged ${lostText(range)}`
}

const omissionEffect = (omission: Omission): PlanEffect => ({
  kind: "left-out",
  text: `Left out: ${sentenceOf(OMISSIONS, omission)}.`
})

const hasCommand = (omission: Omission): omission is Omission & LeftRecords => "command" in omission

/** Takes omissions of one kind. A node has no other output, so each one with a command is shown, the largest first. */
const omissionEffects = (omissions: ReadonlyArray<Omission>): ReadonlyArray<PlanEffect> => {
  const shown = omissions.every(hasCommand)
    ? omissions.toSorted((a, b) => (b.records ?? 0) - (a.records ?? 0))
    : omissions.slice(0, OMISSIONS_SHOWN_MAX)
  const count = omissions.length - shown.length
  return present<PlanEffect>([
    ...shown.map(omissionEffect),
    count > 0 && { kind: "left-out", count, text: `Left out: ${digits(count)} more of that kind.` }
  ])
}

const topicsEffect = (topics: ReadonlyArray<TopicOutline>, time: string): PlanEffect => {
  const names = topics.map(({ name, savedName }) => (name === savedName ? name : `${savedName} as ${name}`))
  const which = names.length > 0 ? `: ${listed(names)}` : ""
  return { kind: "partitions", text: `${counted(names.length, "topic")} will be restored as of ${time}${which}.` }
}

const effectsOf = ({ topics, groups, omissions }: RestoreOutline, time: string): ReadonlyArray<PlanEffect> => {
  const byTime = topics.length === 0 ? [[time, []] as const] : Map.groupBy(topics, (one) => one.time ?? time)
  const shared = totalOf(topics, "sharedBytes")
  const stays = shared > 0 ? `, and ${sizeText(shared)} of tiered records will stay in the archive` : ""
  return present<PlanEffect>([
    ...[...byTime].map(([at, some]) => topicsEffect(some, at)),
    { kind: "records", text: `${sizeText(totalOf(topics, "copiedBytes"))} will be copied${stays}.` },
    groups === "all"
      ? { kind: "offsets", text: "All group offsets, users, ACLs and quotas will be restored." }
      : groups > 0 && {
          kind: "offsets",
          count: groups,
          text: `${counted(groups, "group")} will get the saved offsets.`
        },
    ...[...Map.groupBy(omissions, ({ _tag }) => _tag).values()].flatMap(omissionEffects)
  ])
}

interface Checks<Result, E> {
  /** Runs at most once. */
  readonly checked: Effect.Effect<CheckedRestore<Result, E>, E>
  readonly warnings: ReadonlyArray<Finding>
}

type Seen = RestoreOutline & Pick<Checks<unknown, unknown>, "warnings">

const restoreKind = <Result, E>(): Kind<RestoreChange, Seen, Result, Checks<Result, E>, E> => ({
  observe: ({ checked, warnings }) => Effect.map(checked, ({ outline }) => ({ ...outline, warnings })),
  decide: (seen, asked) => {
    const change = { ...asked, ...seen.point, topics: seen.topics, omissions: seen.omissions }
    const unknowns = seen.incomplete.map((check) =>
      findingOf("unknown", SENTENCES, { _tag: "restore-check-incomplete", check })
    )
    return { change, effects: effectsOf(seen, change.time!), warnings: [...seen.warnings, ...unknowns], basis: {} }
  },
  perform: ({ checked }) => Effect.flatMap(checked, ({ run }) => run)
})

/** Runs the checks, and returns the plan. `warnings` is the list to which the checks add theirs as they print them. */
export const planRestore = <Result, E>(
  change: RestoreChange,
  check: Effect.Effect<CheckedRestore<Result, E>, E>,
  warnings: ReadonlyArray<Finding>
): Effect.Effect<Prepared<Result, E, RestoreChange, Seen>, E> =>
  Effect.flatMap(Effect.cached(check), (checked) => prepare(restoreKind<Result, E>(), { checked, warnings }, change))
