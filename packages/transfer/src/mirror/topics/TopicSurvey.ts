/** Compares the topics of both clusters, and decides what each one needs. It changes nothing. */

import { replicationFactors } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import { brokerError, ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type MirrorPhase, mirrorPhase, mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { hasTier } from "@chronik-effect/core/config/RestoredTier.ts"
import { IMPORT_SOURCE, MAX_MESSAGE_BYTES_LIMIT, UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import {
  type ConfigChanges,
  describeAt,
  type NewCopy,
  readConfigs,
  TOPICS_PER_REQUEST,
  type TopicConfigs
} from "../../import/TopicRequests.ts"

import { type Bounds, pollBounds } from "../source/Bounds.ts"
import { belongsToCluster } from "../source/SystemTopics.ts"
import type { Mirror, MirroredTopic, Topics } from "../state/Mirror.ts"
import { failureOf, type MirrorReason } from "../state/MirrorReason.ts"
import { movedId } from "../state/State.ts"
import { BATCH_BYTES, configChanges, translateConfigs } from "./TopicConfigs.ts"
import { describeTarget, hasRegistry, type Target, wrongSource } from "./TopicTarget.ts"
import { mayBeCompacted, withStandIns } from "./UnknownConfigs.ts"

interface Sides {
  readonly name: string
  readonly original: TopicMetadata
  readonly copy: TopicMetadata | undefined
  /** The copy's `import.source`, or "". */
  readonly mark: string
}

export interface Wanted extends NewCopy, Omit<MirroredTopic, "phase"> {
  /** `empty`: the target has a topic of this name that is not yet a copy. */
  readonly state: "new" | "empty" | MirrorPhase
  readonly mark: string
  readonly targetPartitions: number
  readonly isSourceTiered: boolean
  readonly changes: ConfigChanges
  readonly notes: ReadonlyArray<string>
  /** Everything about the topic that each survey reads. */
  readonly signature: string
}

export interface Survey {
  readonly target: Target
  readonly wanted: Array<Wanted>
  readonly moved: Array<Topics["moved"][number]>
  readonly leftOut: Array<string>
  readonly problems: Array<MirrorReason>
}

/** The topics that needed no change. While a signature stays the same, the other configs are not read again. */
export type Settled = Map<string, Wanted>

/** Returns the mark of an existing topic that is closed to producers, but is not yet known to be empty. */
export const preparing = (clusterId: string): string => mirrorSource("mirror", clusterId, "preparing")

/** The source's configs that matter before the cutover. */
const URGENT = ["cleanup.policy", "min.compaction.lag.ms", BATCH_BYTES]

/** Returns why a topic of the target cannot become a copy. */
function useOf(topic: string, partitions: ReadonlyArray<Bounds | ClientError>): MirrorReason | undefined {
  if (partitions.some((one) => "end" in one && one.end > 0)) return { _tag: "target-topic-used", topic }
  const error = partitions.find((one) => one instanceof ClientError)
  return error && { _tag: "target-topic-unread", topic, ...failureOf(error) }
}

const byName = (topics: ReadonlyArray<TopicMetadata>): ReadonlyMap<string, TopicMetadata> =>
  new Map(topics.map((topic) => [topic.name!, topic]))

export const surveyTopics = Effect.fnUntraced(function* (
  mirror: Mirror,
  settled: Settled,
  knownTarget?: Target,
  isPlan: boolean = false
): Effect.fn.Return<Survey, ClientError> {
  const { source, target, clusterId, state } = mirror
  // The target is read first, so that no copy is newer than what the source reports.
  const here = yield* target.retry(() => target.metadata(null))
  const there = yield* source.retry(() => source.metadata(null))
  const mistake = wrongSource(here, there, clusterId)
  if (mistake !== undefined) return yield* clientError("unsupported", `${mistake} Check --from and -b.`)
  const described = knownTarget ?? (yield* describeTarget(target, here))
  const survey: Survey = { target: described, wanted: [], moved: [], leftOut: [], problems: [] }
  const [originals, copies] = [byName(there.topics), byName(here.topics)]
  const marks = yield* readConfigs(target, [...copies.keys()], [IMPORT_SOURCE])
  // A cutover saves its end offsets before it removes a mark.
  yield* state.refresh
  const candidates: Array<Sides> = []
  const mismatches = new Map<string, MirrorReason>()
  for (const name of [...new Set([...originals.keys(), ...copies.keys()])].sort()) {
    const [original, copy, configs] = [originals.get(name), copies.get(name), marks(name)]
    const mark = typeof configs === "string" ? "" : (configs.own[IMPORT_SOURCE] ?? "")
    const phase = mirrorPhase(mark)
    const isCopy = phase !== undefined && mark.startsWith(mirrorSource(phase, clusterId, ""))
    // Only a new start mirrors a topic again that was deleted after its cutover.
    const targetId = mark === "" && (copy || !isPlan) ? movedId(state, name, copy?.topicId) : undefined
    const isMoved = targetId !== undefined
    if ((original === undefined && !isCopy) || !mirror.wantsTopic(name, isCopy || isMoved)) continue
    const reject = (reason: MirrorReason): void => void survey.problems.push(reason)
    const error = original?.errorCode || copy?.errorCode
    if (original === undefined) mismatches.set(name, { _tag: "source-topic-deleted", topic: name })
    else if (original.isInternal || belongsToCluster(name)) survey.leftOut.push(name)
    else if (
      name === SCHEMAS_TOPIC &&
      !isCopy &&
      !isMoved &&
      (survey.target.canValidate || (yield* hasRegistry(target, here)))
    )
      survey.leftOut.push(name)
    else if (error) reject({ _tag: "topic-metadata-failed", topic: name, ...failureOf(brokerError(error, "Metadata")) })
    else if (copy !== undefined && typeof configs === "string")
      reject({ _tag: "topic-configs-unreadable", topic: name, side: "target", detail: configs })
    else if (isMoved) {
      if (!copy)
        mirror.warn(
          `Topic ${name} was deleted in the target after its cutover. Only a new start of "mirror" copies it again.`
        )
      survey.moved.push({ name, sourceId: original.topicId, targetId, partitions: original.partitions.length })
    } else if (!isCopy && mark !== "")
      reject({ _tag: "target-topic-importing", topic: name, importSource: mark, isMirrored: phase !== undefined })
    else if (isCopy && mark !== preparing(clusterId) && mark !== mirrorSource(phase, clusterId, original.topicId))
      mismatches.set(name, { _tag: "source-topic-recreated", topic: name })
    else if (copy !== undefined && copy.partitions.length > original.partitions.length)
      mismatches.set(name, {
        _tag: "copy-has-more-partitions",
        topic: name,
        sourcePartitions: original.partitions.length,
        targetPartitions: copy.partitions.length
      })
    else candidates.push({ name, original, copy, mark })
  }
  if (mismatches.size > 0) survey.problems.push(...(yield* confirmed(mirror, mismatches, originals)))
  yield* addWanted(mirror, survey, candidates, settled)
  return survey
})

/** Advises a deletion only if all brokers of the source agree, because one of them can have stale metadata. */
const confirmed = Effect.fnUntraced(function* (
  { source }: Mirror,
  mismatches: ReadonlyMap<string, MirrorReason>,
  originals: ReadonlyMap<string, TopicMetadata>
): Effect.fn.Return<ReadonlyArray<MirrorReason>, ClientError> {
  const { results, failures } = yield* source.atResponding((at) => describeAt(at, [...mismatches.keys()]))
  const views = results.map(byName)
  const shape = (topic?: TopicMetadata): string =>
    topic?.partitions.length ? `${topic.topicId} ${topic.partitions.length}` : ""
  return Array.from(mismatches, ([name, reason]): MirrorReason => {
    if (views.some((view) => view.get(name)?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED))
      return { _tag: "topic-hidden", topic: name }
    if (failures.length > 0 || views.some((view) => shape(view.get(name)) !== shape(originals.get(name))))
      return { _tag: "topic-metadata-disputed", topic: name }
    return reason
  })
})

const addWanted = Effect.fnUntraced(function* (
  mirror: Mirror,
  { target, wanted, problems }: Survey,
  candidates: ReadonlyArray<Sides>,
  settled: Settled
): Effect.fn.Return<void, ClientError> {
  const names = (topics: ReadonlyArray<Sides>): ReadonlyArray<string> => topics.map(({ name }) => name)
  const urgent = yield* readConfigs(
    mirror.source,
    names(candidates).filter((name) => settled.has(name)),
    URGENT
  )
  const changed = candidates.filter((sides) => {
    const [known, configs] = [settled.get(sides.name), urgent(sides.name)]
    if (known === undefined || typeof configs === "string" || known.signature !== signatureOf(sides, configs))
      return true
    wanted.push(known.mark === sides.mark ? known : { ...known, mark: sides.mark, state: mirrorPhase(sides.mark)! })
    return false
  })
  const add = Effect.fnUntraced(function* (some: ReadonlyArray<Sides>) {
    const existing = some.filter(({ copy }) => copy !== undefined)
    const ofCopy = yield* readConfigs(mirror.target, names(existing), null)
    const ofOriginal = yield* readConfigs(mirror.source, names(some), null)
    const atSource = yield* replicationFactors(
      mirror.source,
      some.map(({ original }) => original)
    )
    const atTarget = yield* replicationFactors(
      mirror.target,
      existing.map(({ copy }) => copy!)
    )
    const open = existing.flatMap(({ name, copy, mark }) =>
      mark === "" ? { name, partitions: copy!.partitions.length } : []
    )
    const bounds = open.length === 0 ? undefined : yield* pollBounds(mirror.target, open)
    for (const sides of some) {
      const { name, copy, mark } = sides
      settled.delete(name)
      const use =
        mark === "" && copy
          ? useOf(
              name,
              copy.partitions.map((_, at) => bounds!(name, at))
            )
          : undefined
      const factors = { factor: atSource.factorOf(sides.original), copyFactor: copy && atTarget.factorOf(copy) }
      const found = wantedOf(mirror, { ...sides, ...factors }, ofOriginal(name), copy && ofCopy(name), target)
      if ("_tag" in found) problems.push(found)
      else if (use !== undefined) problems.push(use)
      else wanted.push(found)
    }
  })
  // One cluster works on a request while the other's response is decoded.
  yield* Effect.forEach(chunksOf(changed, TOPICS_PER_REQUEST / 2), add, { concurrency: 2, discard: true })
  wanted.sort((a, b) => (a.name < b.name ? -1 : 1))
})

/** It leaves out the phase, so that a cutover makes no command read all configs again. */
const signatureOf = ({ original, copy, mark }: Sides, { all }: TopicConfigs): string =>
  [
    mark.slice(mirrorPhase(mark)?.length),
    copy?.topicId,
    original.partitions.length,
    ...URGENT.map((name) => all[name])
  ].join(" ")

/** Returns what the copy should be, or why there can be none. */
function wantedOf(
  { clusterId, holdsJobs }: Mirror,
  sides: Sides & { readonly factor: number; readonly copyFactor: number | undefined },
  source: TopicConfigs | string,
  current: TopicConfigs | string | undefined,
  target: Target
): Wanted | MirrorReason {
  const { name, original, copy, mark, factor, copyFactor } = sides
  if (typeof source === "string")
    return { _tag: "topic-configs-unreadable", topic: name, side: "source", detail: source }
  if (typeof current === "string")
    return { _tag: "topic-configs-unreadable", topic: name, side: "target", detail: current }
  if (source.own[IMPORT_SOURCE]) return { _tag: "source-topic-importing", topic: name }
  const replicationFactor = copyFactor ?? target.factorFor(factor)
  const own = current?.own ?? {}
  const translation = translateConfigs(withStandIns(source, own), own, replicationFactor, target)
  if (typeof translation === "string") return { _tag: "topic-configs-unsupported", topic: name, detail: translation }
  const { configs, notes } = translation
  if (target.canKeepUnfinished && !(UNFINISHED in configs) && holdsJobs?.(name)) {
    configs[UNFINISHED] = "keep"
    notes.push(`${UNFINISHED}=keep is set, because the topic belongs to a job queue.`)
  }
  const reason = factor === 2 && replicationFactor > 2 ? ", because two replicas tolerate no failure here" : ""
  if (replicationFactor !== factor)
    notes.push(`The replication factor is ${replicationFactor} instead of ${factor}${reason}.`)
  const changes = current === undefined ? [] : configChanges(current.own, configs)
  for (const [key, value] of changes)
    if (value === null) notes.push(`${key} is removed in the target, to match the source.`)
  return {
    name,
    sourceId: original.topicId,
    targetId: copy?.topicId ?? "",
    partitions: original.partitions.length,
    targetPartitions: copy?.partitions.length ?? 0,
    replicationFactor,
    state: copy === undefined ? "new" : mark === preparing(clusterId) ? "empty" : (mirrorPhase(mark) ?? "empty"),
    mark,
    configs: { ...configs, [IMPORT_SOURCE]: mirrorSource("mirror", clusterId, original.topicId) },
    changes,
    notes,
    isCompacted: mayBeCompacted(source),
    isTiered: hasTier(configs),
    isSourceTiered: hasTier(source.all),
    batchBytesMax: Number(source.all[BATCH_BYTES] ?? MAX_MESSAGE_BYTES_LIMIT),
    signature: signatureOf(sides, source)
  }
}
