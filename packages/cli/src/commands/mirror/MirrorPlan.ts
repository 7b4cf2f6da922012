/** Collects the plan of `mirror` from its parts, and renders it. */

import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { findingsOf, type TransferFinding, textsOf } from "@chronik-effect/transfer/errors/Findings.ts"
import { type FencePlan, planFence, type SourceAccess } from "@chronik-effect/transfer/mirror/fence/FencePlan.ts"
import { planGroups } from "@chronik-effect/transfer/mirror/groups/Groups.ts"
import { planClients } from "@chronik-effect/transfer/mirror/settings/Clients.ts"
import type { Follower, Mirror, PlanPart } from "@chronik-effect/transfer/mirror/state/Mirror.ts"
import { mirrorText } from "@chronik-effect/transfer/mirror/state/MirrorReason.ts"
import { planTopics, type TopicRow } from "@chronik-effect/transfer/mirror/topics/Topics.ts"
import * as Effect from "effect/Effect"
import { renderTable } from "../../render/table.ts"

export interface Plan extends Pick<PlanPart, "counts" | "differences"> {
  readonly problems: ReadonlyArray<string>
  /** The problems, and the differences that are unknowns. */
  readonly findings?: ReadonlyArray<TransferFinding>
  readonly topics: ReadonlyArray<TopicRow>
  /** What every client may notice, whatever its topics are. */
  readonly clients?: ReadonlyArray<string>
  readonly fence?: FencePlan
}

const ROWS_MAX = 20
const LINES_MAX = 50
const COMMAND_CHARACTERS_MAX = 4_000
const RESTART_MS_MAX = 5_000
const STATES = { new: "new", empty: "empty", mirror: "mirrored", cutover: "in cutover", moved: "cut over" }
const COLUMNS = [
  { title: "TOPIC" },
  ...["PARTITIONS", "OFFSETS", "SIZE"].map((title) => ({ title, align: "right" as const })),
  { title: "COPY" }
]

export const makePlan = Effect.fnUntraced(function* (
  mirror: Mirror,
  followers: ReadonlyArray<Follower>,
  access: SourceAccess
): Effect.fn.Return<Plan, ClientError> {
  const first = yield* planTopics(mirror)
  const parts = [first, ...(yield* Effect.all([planGroups(mirror), ...followers.map(({ plan }) => plan)]))]
  const problems = findingsOf(
    "problem",
    parts.flatMap(({ problems }) => problems),
    mirrorText
  )
  const unknowns = findingsOf(
    "unknown",
    parts.flatMap(({ unknowns = [] }) => unknowns),
    mirrorText
  )
  return {
    topics: first.topics,
    counts: Object.assign({}, ...parts.map(({ counts }) => counts)),
    differences: parts.flatMap(({ differences }) => differences),
    problems: textsOf(problems),
    findings: [...problems, ...unknowns],
    clients: yield* planClients(mirror),
    fence: yield* planFence(
      mirror.source,
      first.topics.map(({ name }) => name),
      access
    )
  }
})

/** A node that is down can hold up a plan, but must not hold up a mirror that resumes. */
export const tryPlan = (
  mirror: Mirror,
  followers: ReadonlyArray<Follower>,
  access: SourceAccess
): Effect.Effect<Plan | undefined> =>
  makePlan(mirror, followers, access).pipe(
    Effect.timeoutOrElse({
      duration: RESTART_MS_MAX,
      orElse: () => clientError("timeout", "It takes too long. --dry-run waits for it.")
    }),
    Effect.catch(({ message }) => Effect.sync(() => void mirror.warn(`Resuming without a plan. ${message}`)))
  )

const more = (count: number): ReadonlyArray<string> => (count > 0 ? [`... and ${count} more (--json lists all)`] : [])

const section = (title: string, lines: ReadonlyArray<string>): ReadonlyArray<string> =>
  lines.length === 0
    ? []
    : ["", title, ...lines.slice(0, LINES_MAX).map((line) => `  - ${line}`), ...more(lines.length - LINES_MAX)]

function renderFence(fence: FencePlan): ReadonlyArray<string> {
  const block = (title: string, key: keyof FencePlan): ReadonlyArray<string> => {
    if (fence[key].join().length > COMMAND_CHARACTERS_MAX)
      return [`  ${title} see fence.${key} in the output of --json.`]
    return fence[key].length === 0 ? [] : [`  ${title}`, ...fence[key].map((command) => `    ${command}`)]
  }
  return [
    ...section("Fence:", fence.notes),
    ...block("To block writes in the source, just before the cutover:", "add"),
    ...block("To undo that:", "lift"),
    ...block(
      "To lift the fence that the source already has, unless those topics should stay read-only:",
      "liftExisting"
    )
  ]
}

/** Lists only the largest topics. */
export function renderPlan({
  topics,
  counts,
  differences,
  problems,
  clients = [],
  fence
}: Plan): ReadonlyArray<string> {
  const rows = topics
    .toSorted((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0) || (b.offsets ?? 0) - (a.offsets ?? 0))
    .slice(0, ROWS_MAX)
    .map(({ name, partitions, offsets, bytes, state }) => [
      name,
      `${partitions}`,
      `${offsets ?? "?"}`,
      bytes === null ? "?" : sizeText(bytes),
      STATES[state]
    ])
  const bytes = topics.reduce((sum, { bytes, state }) => sum + (state === "moved" ? 0 : (bytes ?? Number.NaN)), 0)
  const totals = Object.entries(counts).map(([kind, count]) =>
    plural(count, kind === "acls" ? "ACL" : kind.slice(0, -1))
  )
  return [
    ...(rows.length === 0 ? [] : ["", ...renderTable(COLUMNS, rows), ...more(topics.length - ROWS_MAX)]),
    "",
    `To mirror: ${totals.join(", ")}. Size: ${Number.isNaN(bytes) ? "unknown" : `${sizeText(bytes)} per replica`}.`,
    ...section("Differences:", differences),
    ...section("Clients:", clients),
    ...(fence ? renderFence(fence) : []),
    ...section("Problems:", problems)
  ]
}
