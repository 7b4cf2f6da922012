/** Chooses the point and the topics that `restore` takes from an archive. */
import { isRestoreSource, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import * as Effect from "effect/Effect"
import type { ArchiveError } from "../archive/Documents.ts"
import { choosePoint, type PointRequest } from "../archive/Points.ts"
import { TransferError } from "../errors/TransferError.ts"
import { findDeletedTopics } from "../import/DeletedTopics.ts"
import type { Point } from "../import/Point.ts"
import { pointOfSource, type Target } from "../import/RestoreLogs.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { Progress } from "./Progress.ts"
import type { RestoreOptions } from "./RestorePlan.ts"

export interface ArchiveOptions extends RestoreOptions, PointRequest {}

export interface Choice {
  readonly point: Point
  readonly targets: ReadonlyArray<Target>
}

export const timeOf = ({ name }: Pick<Point, "name">): string => new Date(name.timeMs).toISOString()

/** `sources` has the `import.source` of the unfinished topics. Without a time, their restore continues from its point. */
export const chooseTopics = Effect.fnUntraced(function* (
  store: ObjectStore,
  options: ArchiveOptions,
  sources: ReadonlyMap<string, string>,
  progress: Progress
): Effect.fn.Return<Choice, ArchiveError | StoreError | TransferError> {
  const [[unfinished, source] = []] = [...sources].filter(([, one]) => isRestoreSource(one))
  const begun = options.atMs === undefined && source !== undefined ? pointOfSource(source) : undefined
  const request = begun
    ? { ...options, atMs: begun.name.timeMs, timeline: options.timeline ?? begun.timeline }
    : options
  if (begun !== undefined)
    progress.warn(`Resuming the restore of ${unfinished} as of ${timeOf(begun)}. To start over, delete the topic.`)
  const point = yield* choosePoint(store, request)
  for (const warning of point.warnings) progress.warn(warning)
  const all = point.catalog.state.topics.filter(({ internal }) => !internal)
  const complete = new Map(
    all.filter(({ configs }) => !isRestoreSource(configs[IMPORT_SOURCE])).map((topic) => [topic.name, topic])
  )
  const lacks = (name: string): string =>
    all.some((topic) => topic.name === name)
      ? `The archive has only part of topic ${name} as of ${timeOf(point)}, because the topic was being restored.`
      : `The archive has no topic ${name} as of ${timeOf(point)}.`
  const targetOf = (topic: Target["topic"], name: string): Target => {
    const { [IMPORT_SOURCE]: mark, ...configs } = topic.configs
    if (mirrorPhase(mark))
      progress.warn(
        `Topic ${topic.name} was mirrored as of ${timeOf(point)}, and may lack records of its source. It is restored as a writable topic.`
      )
    return { topic: { ...topic, configs }, name }
  }
  if (options.topics.size === 0) {
    for (const { name } of all) if (!complete.has(name)) progress.warn(`${lacks(name)} It is left out.`)
    return { point, targets: Array.from(complete, ([name, topic]) => targetOf(topic, name)) }
  }
  const deleted = yield* findDeletedTopics(store, point, [...options.topics.keys()])
  const targets: Array<Target> = []
  for (const [saved, name] of options.topics) {
    const [topic, last] = [complete.get(saved), deleted.get(saved)]
    const earlier = last && `For the topic that was deleted, use --at ${timeOf({ name: last })}.`
    if (topic === undefined) {
      const advice = earlier ?? "Check the name, or choose another time with --at. Internal topics cannot be restored."
      return yield* Effect.fail(new TransferError(`${lacks(saved)} ${advice}`))
    }
    if (earlier !== undefined) {
      const doubt = `Topic ${saved} was deleted and created again. ${earlier}`
      if (request.atMs === undefined)
        return yield* Effect.fail(new TransferError(`${doubt} For the new topic, use --at ${timeOf(point)}.`))
      progress.warn(doubt)
    }
    const logs = point.catalog.logs.filter(({ topicId }) => topicId === topic.topicId)
    if (logs.every(({ extents }) => extents.length === 0))
      progress.warn(`Topic ${saved} has no records as of ${timeOf(point)}. For deleted records, use an earlier --at.`)
    targets.push(targetOf(topic, name))
  }
  return { point, targets }
})
