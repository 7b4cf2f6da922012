/** `mirror cutover`: makes mirrored topics writable, if the source's clients have stopped (docs/internals/mirror.md). */
import type { ClientError } from "@chronik-effect/client/ClientError.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { type MirrorPhase, mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { swapImportSources } from "@chronik-effect/server/client/restore/ImportState.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { CliFailure } from "../CliFailure.ts"
import { groupChanges, moveGroups, readGroups } from "./groups/Groups.ts"
import type { CutoverReport, Follower, Mirror, MirroredTopic, Topics } from "./Mirror.ts"
import { idleMsLeft } from "./records/Activity.ts"
import { type Bounds, type ByPartition, readBounds } from "./records/Bounds.ts"
import { Copies, type OnFailure } from "./records/Copies.ts"
import { lateWrites } from "./records/LateWrites.ts"
import { cutoverKey, originKey, saveMoved } from "./State.ts"
import { requireCurrentLeaders } from "./topics/StaleBrokers.ts"
import { syncTopics } from "./topics/Topics.ts"

export interface CutoverOptions {
  readonly followers: ReadonlyArray<Follower>
  /** How long the source must not change. Default: `IDLE_MS`, or longer if a topic's producers often pause. */
  readonly idleMs?: number | undefined
  readonly inform: (line: string) => void
}

const IDLE_MS = 2_000
const LEARNED_IDLE_MS_MAX = 60_000
const INFORM_MS = 3_000
const LINES_MAX = 20
const AT_ONCE = { concurrency: "unbounded" } as const

type Failure = ClientError | CliFailure
type Mirrored = ReadonlyArray<MirroredTopic>

const abort: OnFailure = (_, error) => Effect.fail(error)

const requireNone = (problems: ReadonlyArray<string>): Effect.Effect<void, CliFailure> => {
  if (problems.length === 0) return Effect.void
  const more = problems.length > LINES_MAX ? [`There are ${problems.length - LINES_MAX} more problems.`] : []
  const lines = [...problems.slice(0, LINES_MAX), ...more].map((line) => `  - ${line}`)
  return Effect.fail(new CliFailure(["This run has cut over no topic:", ...lines]))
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

const partitionsOf = ({ partitions }: MirroredTopic): Array<number> =>
  Array.from({ length: partitions }, (_, index) => index)

const producerProblems = (topics: Mirrored, before: ByPartition<Bounds>, after: ByPartition<Bounds>): Array<string> =>
  topics.flatMap((topic) => {
    const [{ name }, partitions] = [topic, partitionsOf(topic)]
    if (partitions.some((index) => before(name, index).end !== after(name, index).end))
      return `Topic ${name} still gets records in the source. Stop its producers.`
    const open = partitions.find((index) => after(name, index).stable < after(name, index).end)
    if (open === undefined) return []
    return (
      `Partition ${name}-${open} has an open transaction in the source, at offset ${after(name, open).stable}. Stop its ` +
      "producer. The transaction of a killed producer ends after its transaction.timeout.ms."
    )
  })

const requireIdle = ({ source }: Mirror, topics: Mirrored, ends: ByPartition<Bounds>): Effect.Effect<void, Failure> =>
  Effect.flatMap(readBounds(source, topics), (now) => requireNone(producerProblems(topics, ends, now)))

const topicChanges = (before: Mirrored, after: Topics): Array<string> => {
  const keyOf = ({ name, targetId, partitions }: MirroredTopic) => `${name} ${targetId} ${partitions}`
  const known = new Set(before.map(keyOf))
  const changed = after.mirrored.filter((topic) => !known.has(keyOf(topic)))
  const released = after.mirrored.filter((topic) => known.has(keyOf(topic)) && topic.phase !== "cutover")
  return [
    ...after.problems,
    ...released.map(({ name }) => `Another cutover has released topic ${name}. Run one at a time.`),
    ...changed.map(({ name }) => `Topic ${name} was created or enlarged during the cutover. Run it again.`)
  ]
}

/** Returns the time until which the source must be idle, judging by the pauses that `mirror` has seen. */
const learnedIdleEnd = ({ warn }: Mirror, copies: Copies, inform: CutoverOptions["inform"], nowMs: number): number => {
  const waits = copies.activities().map(([name, activity]) => ({ name, ms: idleMsLeft(activity, nowMs) }))
  for (const { name } of waits.filter(({ ms }) => ms > LEARNED_IDLE_MS_MAX))
    warn(`Topic ${name} gets records too seldom to tell whether its producers have stopped. Make sure that they have.`)
  const [longest] = waits.filter(({ ms }) => ms > IDLE_MS && ms <= LEARNED_IDLE_MS_MAX).sort((a, b) => b.ms - a.ms)
  if (longest === undefined) return 0
  inform(
    `Waiting ${Math.ceil(longest.ms / 1_000)} s, because the producers of ${longest.name} often pause. --idle sets another time.`
  )
  return nowMs + longest.ms
}

/** Repeats `check` during a long copy. */
const copyAndVerify = (
  copies: Copies,
  inform: CutoverOptions["inform"],
  check: Effect.Effect<void, Failure>
): Effect.Effect<void, Failure> => {
  const work = Effect.gen(function* () {
    while (yield* copies.copy(abort));
    yield* copies.verify(copies.all, abort)
  })
  const progress = Effect.andThen(Effect.sleep(INFORM_MS), () => {
    const left = (done: "end" | "verified") =>
      copies.all.reduce((sum, copy) => sum + Math.max(0, (copy.bounds?.end ?? 0) - copy[done]), 0)
    inform(`Offsets left: ${left("end")} to copy, ${left("verified")} to verify.`)
    return Effect.andThen(copies.save, check)
  })
  return Effect.raceFirst(work, Effect.forever(progress))
}

/** Does everything but open the topics. */
const prepare = Effect.fnUntraced(function* (
  mirror: Mirror,
  found: Topics,
  { followers, idleMs, inform }: CutoverOptions
): Effect.fn.Return<Pick<CutoverReport, "partitions" | "groups" | "copiedBytes">, Failure> {
  const topics = found.mirrored.map((topic): MirroredTopic => ({ ...topic, phase: "cutover" }))
  yield* requireNone(found.problems)
  const readSource = (isLast: boolean) =>
    Effect.all([readBounds(mirror.source, topics), readGroups(mirror, topics, isLast)], AT_ONCE)
  const [ends, groups] = yield* readSource(false)
  const startMs = yield* Clock.currentTimeMillis
  yield* requireNone([...producerProblems(topics, ends, ends), ...groups.problems])
  yield* changePhase(mirror, topics, "mirror", "cutover")
  const copies = new Copies(mirror)
  copies.select(topics)
  yield* copies.observe(abort, readBounds)
  const observed = Map.groupBy(copies.all, ({ topic }) => topic.name)
  yield* requireNone(producerProblems(topics, ends, (topic, partition) => observed.get(topic)![partition]!.bounds!))
  const nowMs = yield* Clock.currentTimeMillis
  const idleEndMs = Math.max(
    startMs + (idleMs ?? IDLE_MS),
    idleMs === undefined ? learnedIdleEnd(mirror, copies, inform, nowMs) : 0
  )
  const [moved] = yield* Effect.all(
    [
      copyAndVerify(copies, inform, requireIdle(mirror, topics, ends)).pipe(
        Effect.andThen(() => moveGroups(mirror, topics, groups, copies.copiedEnd)),
        Effect.tap(({ problems }) => requireNone(problems))
      ),
      Effect.forEach(
        followers,
        ({ sync }) => Effect.flatMap(sync({ ...found, mirrored: topics }), requireNone),
        AT_ONCE
      ),
      Effect.sleep(Math.max(0, idleEndMs - nowMs))
    ],
    AT_ONCE
  )
  const [[endsNow, groupsNow], topicsNow] = yield* Effect.all(
    [readSource(true), syncTopics(mirror), requireCurrentLeaders(mirror.source, topics)],
    AT_ONCE
  )
  yield* requireNone([
    ...topicChanges(topics, topicsNow),
    ...producerProblems(topics, ends, endsNow),
    ...groupsNow.problems,
    ...groupChanges(groups, groupsNow)
  ])
  const short = copies.all.filter(({ source, end }) => end !== ends(source.topic, source.partition).end)
  yield* requireNone(short.map(({ name }) => `The source deleted records of ${name} during the cutover. Run it again.`))
  assert(
    copies.all.every(({ verified, end }) => verified === end),
    "A cutover verifies every partition to its end."
  )
  yield* mirror.state.set(
    topics.flatMap(
      ({ name, sourceId, targetId }): Array<[string, unknown]> => [
        [originKey(targetId), sourceId],
        [cutoverKey(targetId), observed.get(name)!.map(({ end }) => end)]
      ]
    )
  )
  return { partitions: copies.all.length, groups: moved.groups, copiedBytes: copies.copiedBytes }
})

export const cutover = Effect.fnUntraced(function* (
  mirror: Mirror,
  options: CutoverOptions
): Effect.fn.Return<CutoverReport, Failure> {
  const found = yield* syncTopics(mirror)
  const { mirrored, moved, problems } = found
  const names = { topics: mirrored.map(({ name }) => name), earlierTopics: moved.map(({ name }) => name) }
  const late = yield* lateWrites(mirror, moved, readBounds)
  if (mirrored.length === 0) {
    yield* requireNone([...problems, ...late])
    yield* requireNone(moved.length > 0 ? [] : ["None of the selected topics is mirrored."])
    return { ...names, partitions: 0, groups: 0, copiedBytes: 0 }
  }
  // They are no reason to hold up other topics.
  for (const problem of late) mirror.warn(problem)
  // This also releases the topics of a cutover that was killed.
  const release = Effect.catch(changePhase(mirror, mirrored, "cutover", "mirror"), ({ message }) =>
    Effect.sync(() => mirror.warn(`Some topics may not be mirrored until you run "mirror cutover" again. ${message}`))
  )
  const counts = yield* Effect.onError(prepare(mirror, found, options), () => release)
  yield* changePhase(mirror, mirrored, "cutover", "").pipe(
    Effect.andThen(saveMoved(mirror.state, mirrored)),
    Effect.mapError(
      (cause) =>
        new CliFailure([
          cause.message,
          "Some topics may be writable already. Keep the clients stopped, and run the command again."
        ])
    ),
    Effect.uninterruptible
  )
  return { ...names, ...counts }
})
