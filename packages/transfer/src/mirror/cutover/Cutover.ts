/** `mirror cutover`: makes mirrored topics writable, if the source's clients have stopped (docs/internals/mirror.md). */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type MirrorPhase, mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import { findingsOf, textsOf } from "../../errors/Findings.ts"
import { TransferError } from "../../errors/TransferError.ts"
import { swapImportSources } from "../../import/ImportState.ts"
import { readFences } from "../fence/Fence.ts"
import { moveGroups, readGroups } from "../groups/Groups.ts"
import { strandedGroups } from "../groups/NamedGroups.ts"
import { carryRedrives } from "../groups/Redrives.ts"
import { awaitRemovedMembers, ifStopped, removeStoppedMembers } from "../groups/StoppedMembers.ts"
import { Copies, type OnFailure } from "../records/Copies.ts"
import { doubtReasons } from "../records/Doubts.ts"
import { lateWrites } from "../records/LateWrites.ts"
import { pollBounds, readBounds } from "../source/Bounds.ts"
import { requireCurrentLeaders } from "../source/StaleBrokers.ts"
import type { CutoverReport, Findings, Follower, Mirror, MirroredTopic, Topics } from "../state/Mirror.ts"
import { keyOfReason, type MirrorReason, mirrorText, named } from "../state/MirrorReason.ts"
import { cutoverKey, originKey, pauseKey, saveMoved } from "../state/State.ts"
import { surveyTopics } from "../topics/TopicSurvey.ts"
import { syncTopics } from "../topics/Topics.ts"
import { type Decision, decide, IDLE_MS, type Observations, pausingProducers, type Reading } from "./Decision.ts"
import { unconfirmedEnds } from "./LaggingEnds.ts"
import { savedUnknowns, unknownEntries } from "./SavedUnknowns.ts"
import { readHistories } from "./Tails.ts"

export interface CutoverOptions {
  readonly followers: ReadonlyArray<Follower>
  /** Keeps the selection of the job queue's topics up to date. */
  readonly queues?: Follower
  /** How long the source must not change. Default: 2 s, or longer if a topic's producers often pause. */
  readonly idleMs?: number | undefined
  readonly removesMembers?: boolean
  readonly inform: (line: string) => void
}

const INFORM_MS = 3_000
const REPEAT_MS = 100
const AT_ONCE = { concurrency: "unbounded" } as const

type Failure = ClientError | TransferError
type Mirrored = ReadonlyArray<MirroredTopic>

const abort: OnFailure = (_, error) => Effect.fail(error)

const requireNone = (reasons: ReadonlyArray<MirrorReason>): Effect.Effect<void, TransferError> => {
  const findings = findingsOf("problem", reasons, mirrorText)
  return findings.length === 0 ? Effect.void : new TransferError({ _tag: "cutover-rejected", findings })
}

const reportOf = (reasons: ReadonlyArray<MirrorReason>): Pick<CutoverReport, "unknowns" | "findings"> => {
  const findings = findingsOf("unknown", reasons, mirrorText)
  return { unknowns: textsOf(findings), findings }
}

const changePhase = ({ target, clusterId }: Mirror, topics: Mirrored, from: MirrorPhase, to: MirrorPhase | "") =>
  swapImportSources(
    target,
    topics.map(({ name, sourceId }) => [
      name,
      mirrorSource(from, clusterId, sourceId),
      to && mirrorSource(to, clusterId, sourceId)
    ])
  )

/** Fails if the decision is a refusal. */
const judge = (observed: Observations): Effect.Effect<Decision, TransferError> =>
  Effect.tap(
    Effect.sync(() => decide(observed)),
    (decision) => (decision._tag === "Refuse" ? requireNone(decision.reasons) : Effect.void)
  )

const topicChanges = (before: Mirrored, after: Topics): Array<MirrorReason> => {
  const keyOf = ({ name, targetId, partitions }: MirroredTopic) => `${name} ${targetId} ${partitions}`
  const known = new Set(before.map(keyOf))
  const changed = after.mirrored.filter((topic) => !known.has(keyOf(topic)))
  const released = after.mirrored.filter((topic) => known.has(keyOf(topic)) && topic.phase !== "cutover")
  return [
    ...after.problems,
    ...released.map(({ name }): MirrorReason => ({ _tag: "topic-released", topic: name })),
    ...changed.map(({ name }): MirrorReason => ({ _tag: "topic-changed", topic: name }))
  ]
}

const copyAndVerify = (copies: Copies, inform: CutoverOptions["inform"]): Effect.Effect<void, Failure> => {
  const work = Effect.gen(function* () {
    while (yield* copies.copy(abort));
    yield* copies.verify(copies.all, abort)
  })
  const progress = Effect.andThen(Effect.sleep(INFORM_MS), () => {
    const left = (done: "end" | "verified") =>
      copies.all.reduce((sum, copy) => sum + Math.max(0, (copy.bounds?.end ?? 0) - copy[done]), 0)
    inform(`Offsets left: ${left("end")} to copy, ${left("verified")} to verify.`)
    return copies.save
  })
  return Effect.raceFirst(work, Effect.forever(progress))
}

/** Learns the producers' pauses, and waits them out. Returns the topics with what it has learned. */
const watchProducers = Effect.fnUntraced(function* (
  mirror: Mirror,
  mirrored: Mirrored,
  start: Observations,
  copies: Copies,
  { idleMs, inform }: CutoverOptions
): Effect.fn.Return<Observations["topics"], Failure> {
  const activities = new Map(copies.activities())
  const histories = idleMs === 0 ? undefined : yield* readHistories(mirror, mirrored, start.first.bounds)
  const topics = mirrored.map((one) => ({
    ...one,
    activity: activities.get(one.name),
    history: histories?.get(one.name)
  }))
  const decision = yield* judge({ ...start, topics })
  if (decision._tag !== "Wait") return topics
  const ms = Math.max(0, decision.untilMs - (yield* Clock.currentTimeMillis))
  if (decision.topic !== undefined)
    inform(
      `Waiting ${Math.ceil(ms / 1_000)} s, because the producers of ${decision.topic} often pause. --idle sets another time.`
    )
  return yield* Effect.as(Effect.sleep(ms), topics)
})

/** The source may have revoked a permission or got another queue during the copy, so those follow once more. */
const readAgain = Effect.fnUntraced(function* (
  mirror: Mirror,
  found: Topics,
  { followers, queues }: CutoverOptions
): Effect.fn.Return<Reading, Failure> {
  const topics = found.mirrored
  const again = [...(queues ? [queues] : []), ...followers.filter(({ protectsRecords }) => protectsRecords)]
  const problems = yield* Effect.forEach(again, ({ sync }) => sync(found), AT_ONCE)
  const atMs = yield* Clock.currentTimeMillis
  const [bounds, groups, topicsNow] = yield* Effect.all(
    [
      readBounds(mirror.source, topics),
      readGroups(mirror, topics),
      syncTopics(mirror),
      requireCurrentLeaders(mirror.source, topics)
    ],
    AT_ONCE
  )
  return {
    atMs,
    bounds,
    groups: groups.groups,
    problems: [...topicChanges(topics, topicsNow), ...groups.problems, ...problems.flat()],
    unknowns: [
      ...groups.unknowns,
      ...(yield* unconfirmedEnds(mirror.source, topics, bounds)),
      ...doubtReasons(mirror.state, topics),
      ...[queues, ...followers].flatMap((one) => one?.unknowns?.() ?? [])
    ]
  }
})

/** Does everything but open the topics. `earlier` has what was found before it. */
const prepare = Effect.fnUntraced(function* (
  mirror: Mirror,
  found: Topics,
  earlier: Findings,
  options: CutoverOptions
): Effect.fn.Return<Omit<CutoverReport, "topics" | "earlierTopics">, Failure> {
  const topics = found.mirrored.map((topic): MirroredTopic => ({ ...topic, phase: "cutover" }))
  const taken: Topics = { ...found, mirrored: topics }
  yield* requireNone(earlier.problems)
  if (options.removesMembers) yield* removeStoppedMembers(mirror, topics, options.inform)
  const unknowns = [...earlier.unknowns, ...(yield* awaitRemovedMembers(mirror, topics, options.inform))]
  const [bounds, groups] = yield* Effect.all(
    [readBounds(mirror.source, topics), readGroups(mirror, topics, false)],
    AT_ONCE
  )
  const first: Reading = { ...groups, bounds, unknowns, atMs: yield* Clock.currentTimeMillis }
  const start: Observations = { topics, first, last: first, idleMs: options.idleMs }
  const check = (news: Partial<Reading>) => judge({ ...start, last: { ...first, ...news } })
  yield* judge(start)
  const follow = ({ sync }: Follower) => Effect.flatMap(sync(taken), (problems) => check({ problems }))
  yield* changePhase(mirror, topics, "mirror", "cutover")
  const copies = new Copies(mirror)
  copies.select(topics)
  yield* copies.observe(abort, readBounds)
  const observed = Map.groupBy(copies.all, ({ topic }) => topic.name)
  const copyOf = (topic: string, partition: number) => observed.get(topic)![partition]!
  yield* check({ bounds: (topic, partition) => copyOf(topic, partition).bounds! })
  yield* Effect.forEach(
    options.followers.filter(({ protectsRecords }) => protectsRecords),
    follow
  )
  const move = copyAndVerify(copies, options.inform).pipe(
    Effect.andThen(() => moveGroups(mirror, topics, groups, copies.copiedEnd)),
    Effect.tap(({ problems }) => check({ problems }))
  )
  const settings = options.followers.filter(({ protectsRecords }) => !protectsRecords).map(follow)
  const poll = Effect.flatMap(readBounds(mirror.source, topics), (bounds) => check({ bounds }))
  const [moved, watched] = yield* Effect.raceFirst(
    Effect.all([move, watchProducers(mirror, topics, start, copies, options), Effect.all(settings, AT_ONCE)], AT_ONCE),
    Effect.forever(Effect.delay(poll, INFORM_MS))
  )
  const known = { ...start, topics: watched, fences: yield* readFences(mirror.source, topics), copies: copyOf }
  const conclude = Effect.flatMap(readAgain(mirror, taken, options), (last) => judge({ ...known, last }))
  let decision = yield* conclude
  // The clock may have been set back.
  while (decision._tag !== "Proceed") decision = yield* Effect.delay(conclude, REPEAT_MS)
  const foundAgain = [
    ...earlier.unknowns,
    ...pausingProducers(decision.pauses, 0, known.fences),
    ...(options.queues?.unknowns?.() ?? [])
  ].map(keyOfReason)
  const lasting = decision.unknowns.filter((one) => !foundAgain.includes(keyOfReason(one)))
  yield* mirror.state.set(unknownEntries(topics, lasting))
  const pauses = new Map(decision.pauses.map(({ name, untilMs }) => [name, untilMs]))
  yield* mirror.state.set(
    topics.flatMap(
      ({ name, sourceId, targetId }): Array<[string, unknown]> => [
        [originKey(targetId), sourceId],
        [pauseKey(targetId), pauses.get(name)],
        [cutoverKey(targetId), observed.get(name)!.map(({ end }) => end)]
      ]
    )
  )
  return {
    partitions: copies.all.length,
    groups: moved.groups,
    copiedBytes: copies.copiedBytes,
    ...reportOf(decision.unknowns)
  }
})

/** A broker that only the topics of earlier cutovers need must not hold up this one. */
const checkEarlier = Effect.fnUntraced(function* (
  mirror: Mirror,
  { mirrored, moved }: Topics
): Effect.fn.Return<Findings, Failure> {
  const atMs = yield* Clock.currentTimeMillis
  const pauses = moved.flatMap(({ name, targetId }) => {
    const untilMs = mirror.state.get(pauseKey(targetId), Schema.Number)
    return untilMs === undefined ? [] : { name, untilMs }
  })
  const fences = pauses.length === 0 ? undefined : yield* readFences(mirror.source, pauses)
  const unknowns = [...pausingProducers(pauses, atMs, fences), ...doubtReasons(mirror.state, moved)]
  const bounds = yield* (mirrored.length === 0 ? readBounds : pollBounds)(mirror.source, moved)
  const late = yield* lateWrites(mirror, moved, () => Effect.succeed(bounds))
  if (mirrored.length === 0) return { problems: late, unknowns }
  for (const problem of late) mirror.warn(mirrorText(problem))
  const unread = moved
    .filter(({ name, partitions }) =>
      [...Array(partitions).keys()].some((at) => bounds(name, at) instanceof ClientError)
    )
    .map(({ name }) => name)
  // Whether the operator has produced late records again is unknown too.
  return { problems: [], unknowns: [...late, ...named("late-writes-unknown", unread), ...unknowns] }
})

export const cutover = Effect.fnUntraced(function* (
  mirror: Mirror,
  options: CutoverOptions
): Effect.fn.Return<CutoverReport, Failure> {
  const found = yield* syncTopics(mirror)
  const { mirrored, moved } = found
  const names = { topics: mirrored.map(({ name }) => name), earlierTopics: moved.map(({ name }) => name) }
  const late = yield* checkEarlier(mirror, found)
  const problems = [
    ...found.problems,
    ...late.problems,
    ...(yield* strandedGroups(mirror, [...mirrored, ...moved])),
    ...(options.queues ? yield* options.queues.sync(found) : [])
  ]
  if (mirrored.length === 0) {
    yield* carryRedrives(mirror)
    yield* requireNone(problems)
    yield* requireNone(moved.length > 0 ? [] : [{ _tag: "nothing-mirrored" }])
    const unknowns = [...late.unknowns, ...savedUnknowns(mirror, moved), ...(options.queues?.unknowns?.() ?? [])]
    return { ...names, partitions: 0, groups: 0, copiedBytes: 0, ...reportOf(unknowns) }
  }
  // This also releases the topics of a cutover that was killed.
  const release = Effect.catch(changePhase(mirror, mirrored, "cutover", "mirror"), ({ message }) =>
    Effect.sync(() => mirror.warn(`Some topics may not be mirrored until you run "mirror cutover" again. ${message}`))
  )
  const counts = yield* Effect.onError(prepare(mirror, found, { ...late, problems }, options), () => release)
  yield* changePhase(mirror, mirrored, "cutover", "").pipe(
    Effect.andThen(saveMoved(mirror.state, mirrored)),
    Effect.mapError((cause) => new TransferError({ _tag: "cutover-unfinished", detail: cause.message })),
    Effect.uninterruptible
  )
  yield* carryRedrives(mirror)
  return { ...names, ...counts }
})

export interface CutoverPlan extends Pick<CutoverReport, "topics" | "partitions" | "groups" | "unknowns"> {
  /** The source's groups that would lose their stopped members. */
  readonly emptiedGroups: ReadonlyArray<string>
}

/**
 * Makes the checks of a cutover that need no copy, and changes neither cluster. It watches the source for `idleMs` only,
 * and does not learn the pauses of its producers.
 */
export const checkCutover = Effect.fnUntraced(function* (
  mirror: Mirror,
  { followers, queues, idleMs, removesMembers }: CutoverOptions
): Effect.fn.Return<CutoverPlan, Failure> {
  const { wanted, moved, problems } = yield* surveyTopics(mirror, new Map(), undefined, true)
  const topics = wanted.map((topic): MirroredTopic => ({ ...topic, phase: "mirror" }))
  const found: Topics = { mirrored: topics, moved, problems }
  const earlier = yield* checkEarlier(mirror, found)
  const plans = yield* Effect.forEach(followers, ({ plan }) => plan)
  yield* requireNone([
    ...[found, earlier, ...plans].flatMap((part) => part.problems),
    ...(yield* strandedGroups(mirror, [...topics, ...moved])),
    ...(queues ? yield* queues.sync(found) : [])
  ])
  yield* requireNone(topics.length + moved.length === 0 ? [{ _tag: "nothing-mirrored" }] : [])
  const read = Effect.gen(function* () {
    const seen = yield* readGroups(mirror, topics)
    const blocking = seen.groups.filter(({ groupId }) => removesMembers && seen.consuming.includes(groupId))
    const stopped = yield* Effect.forEach(blocking, (one) => ifStopped(mirror.source, one.groupId, one.offsets.length))
    const emptiedGroups = stopped.flatMap((group) => group?.groupId ?? [])
    const problems = seen.problems.filter((one) => one._tag !== "group-consuming" || !emptiedGroups.includes(one.group))
    const bounds = yield* readBounds(mirror.source, topics)
    return { ...seen, problems, emptiedGroups, bounds, atMs: yield* Clock.currentTimeMillis }
  })
  const first = yield* read
  yield* judge({ topics, first, last: first, idleMs })
  const last = yield* Effect.delay(read, idleMs ?? IDLE_MS)
  yield* judge({ topics, first, last, idleMs })
  const unknowns = [
    ...[earlier, last, ...plans].flatMap((part) => part.unknowns ?? []),
    ...(queues?.unknowns?.() ?? [])
  ]
  return {
    topics: topics.map(({ name }) => name),
    partitions: topics.reduce((sum, { partitions }) => sum + partitions, 0),
    groups: last.groups.filter(({ offsets }) => offsets.length > 0).length,
    emptiedGroups: last.emptiedGroups,
    unknowns: reportOf(unknowns).unknowns
  }
})
