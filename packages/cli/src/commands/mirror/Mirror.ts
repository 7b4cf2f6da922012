/** `mirror` and `mirror cutover`. The implementation is in `transfer/mirror`. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { MIRROR_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { anonymous } from "@chronik-effect/core/security/Principal.ts"
import { command, type Flags, flagText } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { limitHeapGrowth } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { CliFailure, EXIT_LOSSES, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr } from "@chronik-effect/platform/terminal/Output.ts"
import { type CutoverPlan, checkCutover, cutover } from "@chronik-effect/transfer/mirror/cutover/Cutover.ts"
import { follow } from "@chronik-effect/transfer/mirror/Follow.ts"
import type { SourceAccess } from "@chronik-effect/transfer/mirror/fence/FencePlan.ts"
import { naming } from "@chronik-effect/transfer/mirror/state/Entries.ts"
import type { Follower, Mirror, Progress } from "@chronik-effect/transfer/mirror/state/Mirror.ts"
import { LOCKED_OUT } from "@chronik-effect/transfer/mirror/state/MirrorReason.ts"
import { movedId, movedKey, openState } from "@chronik-effect/transfer/mirror/state/State.ts"
import { QueueSurvey } from "@chronik-effect/transfer/mirror/topics/QueueSurvey.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { readDuration } from "../../args/Time.ts"
import { accessOf, clientConfigOf, passwordLogin } from "../../connect/ClientAccess.ts"
import { CLUSTER } from "../../connect/ClientFlags.ts"
import { confirm } from "../../connect/Confirm.ts"
import { bootstrapOf } from "../../connect/WithClient.ts"
import { printDryRun } from "../../render/dryRun.ts"
import { withClusters } from "./MirrorClients.ts"
import { followersOf, forgottenSkips } from "./MirrorFollowers.ts"
import { makePlan, renderPlan, tryPlan } from "./MirrorPlan.ts"
import { MirrorProgress, stageOf } from "./MirrorProgress.ts"
import {
  addsTopics,
  cutoverWants,
  forgottenTopics,
  mirrorWants,
  SELECTION_KEY,
  Selection,
  selectionOf,
  unmatched,
  type Wants
} from "./MirrorSelection.ts"
import { BOTH_CLUSTERS } from "./SharedFlags.ts"

const SOURCE_TOPIC = "topic that this user can see on the source"

const IDLE = { unit: "seconds", minMs: 0, maxMs: 3_600_000 } as const

function quantity(parsed: Parsed, flag: string, min: number, max: number): number | undefined {
  const text = parsed.flags.get(flag)?.[0]
  return text === undefined
    ? undefined
    : readInt(toConfigUnit(".bytes", text), `--${flag}`, min, max, "a number of bytes")
}

/** After npx, the program may not be on the path. */
const programName = (): string => (process.env.npm_command === "exec" ? "npx chronik-effect" : "chronik-effect")

const flagsOf = (flags: ReadonlyArray<readonly [string, ReadonlyArray<string>]>): Flags =>
  Object.fromEntries(flags.flatMap(([name, values]) => (values.length > 0 ? [[`--${name}`, values]] : [])))

/** A token command may contain a secret, so it is not repeated. */
const shownValues = ({ flags }: Parsed, name: string): ReadonlyArray<string> =>
  (flags.get(name) ?? []).map((value) => (name.endsWith("token-command") ? "COMMAND" : value))

const connectionFlags = (parsed: Parsed): Flags =>
  flagsOf(BOTH_CLUSTERS.map(({ name }) => [name, shownValues(parsed, name)]))

async function sourceAccessOf(parsed: Parsed): Promise<SourceAccess> {
  const { login, tls } = await accessOf(parsed, "from-")
  const flags = flagsOf(
    CLUSTER.map(({ name }) => [name, shownValues(parsed, name === "bootstrap-server" ? "from" : `from-${name}`)])
  )
  // These variables hold the target's credentials, which must not reach the source.
  const cleared = CLUSTER.flatMap(({ variable }) => (variable && process.env[variable] ? `${variable}= ` : [])).join("")
  return {
    user: login ? passwordLogin({ login })?.user : tls?.cert || tls?.pfx ? undefined : anonymous.name,
    // The lines are pasted together, so a question would take the next line as its answer.
    command: (name, ...given) => command(`${cleared}${programName()} ${name}`, ...given, { "--yes": true }, flags)
  }
}

const namesOf = (topics: ReadonlyArray<TopicMetadata>): ReadonlyArray<string> =>
  topics.flatMap(({ name, isInternal }) => (name === null || isInternal ? [] : [name]))

const open = Effect.fnUntraced(function* (source: KafkaClient, target: KafkaClient, warn: Mirror["warn"]) {
  const describe = (client: KafkaClient) => client.retry(() => client.metadata(null))
  const [from, to] = yield* Effect.all([describe(source), describe(target)], { concurrency: 2 })
  const { clusterId } = from
  if (!clusterId)
    return yield* Effect.fail(new CliFailure("The source reports no cluster id, so it cannot be mirrored."))
  const state = yield* openState(target, clusterId, warn)
  return {
    clusters: { source, target, clusterId, state, warn },
    saved: state.get(SELECTION_KEY, Selection),
    names: namesOf(from.topics),
    targetNames: new Set(namesOf(to.topics))
  }
})

const select = Effect.fnUntraced(function* (
  clusters: Omit<Mirror, "wantsTopic" | "wantsGroup">,
  wants: Wants,
  isCutover: boolean
): Effect.fn.Return<{ mirror: Mirror; queues: Follower; companions: ReadonlyArray<string> }, ClientError> {
  const survey = new QueueSurvey(clusters, wants)
  yield* survey.refresh
  const mirror: Mirror = { ...clusters, ...wants, wantsTopic: survey.wantsTopic, holdsJobs: survey.holdsJobs }
  return { mirror, queues: survey.follower(mirror, isCutover), companions: survey.companions }
})

interface Known {
  readonly saved: Selection | undefined
  readonly names: ReadonlyArray<string>
  readonly companions: ReadonlyArray<string>
}

const checkSelection = Effect.fnUntraced(function* (
  parsed: Parsed,
  { saved, names, companions }: Known,
  warn: Mirror["warn"]
): Effect.fn.Return<void, CliFailure> {
  const [isDryRun, selection] = [isSet(parsed, "dry-run"), selectionOf(parsed)]
  for (const flag of ["topic", "skip-topic"] as const) {
    const known = flag === "topic" ? names : [...names, ...companions]
    // A topic that was deleted since the last start must not stop the others.
    const added = selection[flag].filter((pattern) => !saved?.[flag].includes(pattern))
    const mistakes = unmatched(flag, added, known, SOURCE_TOPIC)
    if (mistakes.length > 0) return yield* Effect.fail(usage(mistakes))
    unmatched(flag, selection[flag], known, SOURCE_TOPIC).forEach(warn)
  }
  const before = flagsOf(Object.entries(saved ?? selection))
  const replaces = isDryRun ? "Without --dry-run, this selection would replace" : "This selection replaces"
  if (JSON.stringify(before) !== JSON.stringify(flagsOf(Object.entries(selection))))
    warn(`${replaces} that of the last start: ${flagText(before) || "all topics and groups"}.`)
})

export function mirror(parsed: Parsed): Promise<number> {
  const [isJson, isDryRun, selection] = [isSet(parsed, "json"), isSet(parsed, "dry-run"), selectionOf(parsed)]
  const bytesPerSecond = quantity(parsed, "throttle", 1_024, 2 ** 40)
  const output = new MirrorProgress(stderr)
  const cutoverCommand = command(`${programName()} mirror cutover`, connectionFlags(parsed))
  let [hasStarted, isCutOver] = [false, false]
  const report = (progress: Progress): void => {
    isCutOver = stageOf(progress) === "cut-over"
    if (isJson) print(JSON.stringify({ type: "progress", ...progress }))
    else output.report(progress, cutoverCommand)
  }
  const program = Effect.fnUntraced(function* (source: KafkaClient, target: KafkaClient) {
    const { clusters, saved, names, targetNames } = yield* open(source, target, output.warn)
    const { mirror, queues, companions } = yield* select(clusters, mirrorWants(selection), false)
    yield* checkSelection(parsed, { saved, names, companions }, output.warn)
    const followers = [queues, ...(yield* followersOf(parsed, mirror, clientConfigOf(parsed, "from-"), false))]
    const deleted = names.filter(
      (name) => !targetNames.has(name) && mirror.wantsTopic(name, false) && movedId(mirror.state, name)
    )
    naming("These topics were deleted after their cutover, and are mirrored again", deleted).forEach(output.warn)
    const isRestart = saved !== undefined && !isDryRun && !addsTopics(selection, saved, names)
    const access = yield* Effect.promise(() => sourceAccessOf(parsed))
    const plan = yield* (isRestart ? tryPlan : makePlan)(mirror, followers, access)
    if (plan !== undefined) {
      const title = `Mirror from ${parsed.flags.get("from")![0]} to ${bootstrapOf(parsed)}`
      print(isJson ? JSON.stringify({ type: "plan", ...plan }) : [title, ...renderPlan(plan), ""])
      plan.differences.forEach(output.remember)
      if (plan.problems.length > 0 && !isRestart)
        return yield* Effect.fail(
          new CliFailure(`The plan has ${plural(plan.problems.length, "problem")}. Nothing was written.`)
        )
      const leftOut = unmatched(
        "topic",
        selection.topic,
        plan.topics.map(({ name }) => name),
        "topic of the plan"
      )
      if (leftOut.length > 0 && !isRestart) return yield* Effect.fail(usage(leftOut))
    }
    const warnings = [
      ...naming(
        "The last start left out these topics, but this one does not",
        forgottenTopics(selection, saved ?? selection, names)
      ),
      ...forgottenSkips(parsed, mirror)
    ]
    if (isDryRun) {
      warnings.forEach(output.warn)
      if (!isJson) print("Nothing was written. To start, run the command without --dry-run.")
      return 0
    }
    yield* confirm(parsed, [{ effects: [], warnings, unknowns: [] }])
    yield* mirror.state.set([
      [SELECTION_KEY, selection],
      ...deleted.map((name) => [movedKey(name), undefined] as const)
    ])
    hasStarted = true
    return yield* Effect.andThen(Effect.sync(limitHeapGrowth), follow(mirror, { followers, bytesPerSecond, report }))
  })
  return withClusters(parsed, output.inform, program).catch((error: unknown) => {
    output.clear()
    if (!(error instanceof CliFailure) || !hasStarted) throw error
    const advice = "Run the same command again to resume. Mirrored topics stay read-only until their cutover."
    if (error.exitCode !== 130) throw new CliFailure([...error.lines, advice], error.exitCode, { cause: error })
    output.inform(`Stopped. ${isCutOver ? "All selected topics are cut over, so there is nothing to resume." : advice}`)
    return error.exitCode
  })
}

function showCutover(parsed: Parsed, { topics, partitions, groups, emptiedGroups, unknowns }: CutoverPlan): void {
  const content = `${plural(topics.length, "topic")} (${plural(partitions, "partition")}) and the offsets of ${plural(groups, "group")}`
  const effects = [
    ...emptiedGroups.map((group) => `The stopped members of group ${group} will be removed in the source.`),
    ...(topics.length === 0 ? [] : [`${content} will be cut over, once the rest is copied and verified.`])
  ]
  printDryRun(parsed, effects, { unknowns })
}

export async function cutOver(parsed: Parsed): Promise<number> {
  const selection = selectionOf(parsed)
  const [idleMs] = parsed.flags.get("idle")?.map((text) => readDuration(text, "--idle", IDLE)) ?? []
  const { inform, warn } = new MirrorProgress(stderr)
  const program = Effect.fnUntraced(function* (source: KafkaClient, target: KafkaClient) {
    const { clusters, saved, names, targetNames } = yield* open(source, target, warn)
    if (saved === undefined) {
      return yield* Effect.fail(
        new CliFailure([
          `The cluster at ${bootstrapOf(parsed)} has no mirror of the cluster at ${parsed.flags.get("from")![0]} (id ${clusters.clusterId}).`,
          'Check that --from is the old cluster and --bootstrap-server the new one, and run "mirror" first.'
        ])
      )
    }
    const { mirror, queues, companions } = yield* select(clusters, cutoverWants(selection, saved), true)
    const { wantsTopic } = mirrorWants(saved)
    const mirrored = names.filter(
      (name) => targetNames.has(name) || wantsTopic(name, false) || companions.includes(name)
    )
    const mistakes = [
      ...unmatched("topic", selection.topic, mirrored, `mirrored ${SOURCE_TOPIC}`),
      ...unmatched("skip-topic", selection["skip-topic"], [...names, ...targetNames, ...companions], "topic")
    ]
    const mayBeHidden = [...targetNames].some(
      (name) => name !== MIRROR_TOPIC && !names.includes(name) && mirror.wantsTopic(name, true)
    )
    if (mistakes.length > 0) return yield* Effect.fail(usage(mayBeHidden ? [...mistakes, LOCKED_OUT] : mistakes))
    const followers = yield* followersOf(parsed, mirror, clientConfigOf(parsed, "from-"), true)
    const removesMembers = isSet(parsed, "remove-stopped-members")
    const options = { followers, queues, idleMs, removesMembers, inform }
    if (isSet(parsed, "dry-run")) return void showCutover(parsed, yield* checkCutover(mirror, options))
    return yield* cutover(mirror, options).pipe(
      Effect.onInterrupt(() =>
        Effect.sync(() => inform("The cutover may be incomplete. Run it again before you start any client."))
      )
    )
  })
  const report = await withClusters(parsed, inform, program)
  if (report === undefined) return 0
  const { topics, earlierTopics, partitions, groups, unknowns } = report
  unknowns.forEach(warn)
  const lines = [
    topics.length > 0 &&
      `Cut over ${plural(topics.length, "topic")} (${plural(partitions, "partition")}) and the offsets of ${plural(groups, "group")}.`,
    earlierTopics.length > 0 && `An earlier run has cut over ${plural(earlierTopics.length, "topic")}.`,
    `Start the clients of these topics with the address ${bootstrapOf(parsed)}.`,
    'Keep "mirror" running until all clients have moved. It reports producers that still write to the source.',
    unknowns.length > 0
      ? "It is unknown whether anything was left behind in the source. Check the warnings above."
      : "This run saw no new record in the source. It cannot see a client that is idle now and resumes later."
  ]
  print(isSet(parsed, "json") ? JSON.stringify(report) : lines.filter((line) => line !== false))
  return report.findings.some(({ reason }) => reason._tag === "late-writes") ? EXIT_LOSSES : 0
}
