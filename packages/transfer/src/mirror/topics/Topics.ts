/** Makes the target's topics, partitions and configs follow the source's. It never deletes a topic. */
import { addPartitions } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { NEW_PARTITIONS_MAX } from "@chronik-effect/core/metadata/Decide.ts"
import * as Effect from "effect/Effect"
import { importedEnd } from "../../import/Importer.ts"
import { swapImportSources } from "../../import/ImportState.ts"
import { alterCopies, createCopies, type Failures } from "../../import/TopicRequests.ts"
import type { Mirror, MirroredTopic, Topics } from "../state/Mirror.ts"
import { failureOf, type MirrorReason } from "../state/MirrorReason.ts"
import { cutoverEnds, saveMoved } from "../state/State.ts"
import { differencesOf } from "./TopicPlan.ts"
import { preparing, type Settled, type Survey, surveyTopics, type Wanted } from "./TopicSurvey.ts"
import type { Target } from "./TopicTarget.ts"

export { planTopics, type TopicRow } from "./TopicPlan.ts"

interface Memory {
  readonly settled: Settled
  /** It is read again only before a change, because that adds lines to the target's audit log. */
  target?: Target | undefined
}

const CONCURRENT = { concurrency: 16 } as const
/** A topic takes at most three: a creation that a client overtakes, an adoption, and a change. */
const STEPS_MAX = 4
const TOPICS_PER_TURN = 200

/** Brings all selected topics up to date. */
export const syncTopics = (mirror: Mirror): Effect.Effect<Topics, ClientError> =>
  Effect.suspend(() => sync(mirror, { settled: new Map() }))

/** Returns a cheaper `syncTopics` to repeat. The configs that matter only after a cutover take turns, so they can lag. */
export function makeTopicSync(mirror: Mirror): Effect.Effect<Topics, ClientError> {
  const settled: Settled = new Map()
  const memory: Memory = { settled }
  return Effect.suspend(() => {
    for (const name of [...settled.keys()].slice(0, TOPICS_PER_TURN)) settled.delete(name)
    return sync(mirror, memory)
  })
}

/** Looks again after each step, so an error counts only if its change is still needed. Another command may have made it. */
const sync = Effect.fnUntraced(function* (mirror: Mirror, memory: Memory): Effect.fn.Return<Topics, ClientError> {
  const { settled, target: earlier } = memory
  const failures = new Map<string, MirrorReason>()
  const attemptOf = ({ name, mark, targetId }: Wanted): string => `${name} ${targetId} ${mark}`
  for (let step = 0; ; step++) {
    const { wanted, moved, problems, target }: Survey = yield* surveyTopics(mirror, settled, memory.target)
    memory.target = target
    yield* saveMoved(mirror.state, moved)
    const mirrored: Array<MirroredTopic> = []
    const due = new Map<string, Wanted>()
    for (const topic of wanted) {
      const { name, sourceId, targetId, partitions, state, isCompacted, isTiered, batchBytesMax } = topic
      if (state !== "new" && state !== "empty" && topic.changes.length === 0 && topic.targetPartitions === partitions) {
        settled.set(name, topic)
        mirrored.push({ name, sourceId, targetId, partitions, phase: state, isCompacted, isTiered, batchBytesMax })
      } else if (step < STEPS_MAX && !failures.has(attemptOf(topic))) due.set(name, topic)
      else problems.push(failures.get(attemptOf(topic)) ?? { _tag: "topic-change-pending", topic: name })
    }
    if (due.size === 0) return { mirrored, moved, problems }
    if (target === earlier) {
      memory.target = undefined
      return yield* sync(mirror, memory)
    }
    if (step === 0) for (const line of differencesOf([...due.values()], target.nodes)) mirror.warn(line)
    for (const [name, error] of yield* advance(mirror, [...due.values()]))
      failures.set(attemptOf(due.get(name)!), { _tag: "topic-change-rejected", topic: name, ...failureOf(error) })
  }
})

const advance = Effect.fnUntraced(function* (
  mirror: Mirror,
  topics: ReadonlyArray<Wanted>
): Effect.fn.Return<Failures, ClientError> {
  const { target } = mirror
  const each = (
    some: ReadonlyArray<Wanted>,
    call: (topic: Wanted) => Effect.Effect<void, ClientError>
  ): Effect.Effect<Failures> =>
    Effect.forEach(
      some,
      (topic) =>
        Effect.match(call(topic), {
          onSuccess: (): Failures => [],
          onFailure: (error): Failures => [[topic.name, error]]
        }),
      CONCURRENT
    ).pipe(Effect.map((all) => all.flat()))
  const copies = topics.filter(({ state }) => state !== "new" && state !== "empty")
  // The target rejects a change if the mark has changed since it was read.
  const guarded = copies
    .filter(({ changes }) => changes.length > 0)
    .map(({ name, changes, mark }) => ({ name, changes: [...changes, [IMPORT_SOURCE, `${mark}>${mark}`] as const] }))
  const fresh = topics.filter(({ state }) => state === "new")
  const empty = topics.filter(({ state }) => state === "empty")
  const short = copies.filter(({ targetPartitions, partitions }) => targetPartitions < partitions)
  return [
    ...(yield* alterCopies(target, guarded)),
    ...(yield* each(short, (one) =>
      addPartitions(target, one.name, Math.min(one.partitions, one.targetPartitions + NEW_PARTITIONS_MAX))
    )),
    ...(yield* createCopies(target, fresh, false)),
    ...(yield* each(empty, (topic) => adopt(mirror, topic)))
  ]
})

/** Takes over an empty topic, such as one that a client has created automatically. */
const adopt = Effect.fnUntraced(function* (
  { target, state, clusterId }: Mirror,
  { name, configs }: Wanted
): Effect.fn.Return<void, ClientError> {
  const source = preparing(clusterId)
  yield* swapImportSources(target, [[name, "", source]])
  // Since the survey, the topic may have got records or partitions, or have been adopted and cut over.
  const { topicId, partitions } = yield* target.retry(() => target.placement(name, true))
  const ends = yield* Effect.forEach(
    partitions.keys(),
    (partition) => importedEnd(target, { topic: name, topicId, partition, source }),
    CONCURRENT
  )
  yield* state.refresh
  const isInUse = ends.some((end) => end > 0) || cutoverEnds(state, topicId) !== undefined
  yield* swapImportSources(target, [[name, source, isInUse ? "" : configs[IMPORT_SOURCE]!]])
})
