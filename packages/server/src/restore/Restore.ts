import type { ArchivedTopic } from "@chronik-effect/core/archive/ClusterState.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import {
  changedDefaults,
  defaultsCommand,
  discardCommands,
  finalCommands
} from "@chronik-effect/core/archive/StateCommands.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { type Decision, decideCreatePartitions, NEW_PARTITIONS_MAX } from "@chronik-effect/core/metadata/Decide.ts"
import { RESTORED_FROM } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { dropUnusedTiers, hasRecords, isTiered, presetTier, tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { planRestore } from "@chronik-effect/plans/kinds/Restore.ts"
import { timeText } from "@chronik-effect/transfer/archive/Points.ts"
import { Obstacles } from "@chronik-effect/transfer/errors/Obstacles.ts"
import { lossSummary } from "@chronik-effect/transfer/import/Losses.ts"
import type { RestoreOutline } from "@chronik-effect/transfer/import/Outline.ts"
import type { Point } from "@chronik-effect/transfer/import/Point.ts"
import { copyLogs, openTopics, type RestoreProgress, sourceOf } from "@chronik-effect/transfer/import/RestoreLogs.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect, Random, Result } from "effect"
import { AccessControl } from "../access/AccessControl.ts"
import { ownershipsOf, variableOf } from "../archive/journal/Ownership.ts"
import { randomId } from "../archive/service/RandomId.ts"
import { pendingAdoption } from "../archive/timeline/AdoptedTimeline.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { decide, randomUuid } from "../metadata/TopicCreation.ts"
import { inProcessClients } from "../security/InProcessClient.ts"
import { notNew } from "./Claim.ts"
import { boundariesOf, passOnDamage, skipDamage } from "./InheritedTiers.ts"
import {
  commit,
  commitConfigs,
  type Metadata,
  type OpenStore,
  planOf,
  propose,
  setVariable,
  until,
  updatePlan
} from "./Plan.ts"
import { restoreGroups, restoreRedrives } from "./Positions.ts"
import { rejectedTopic, restoreFailed } from "./RestoreFailed.ts"
import {
  bytesOfTopic,
  type ReadAhead,
  type RestoredTopic,
  readAhead,
  readSource,
  requireSettings,
  reviewRestore,
  type Site,
  type Source
} from "./Review.ts"
import { archiveProblem, awaitInheritance, isOwnArchive } from "./Sharing.ts"

const NODES_WAIT_MS = 30_000
const PROGRESS_MS = 5_000
/** As in Kafka, only this client id may produce to an internal topic. */
const CLIENT_ID = "__admin_client"
const PRODUCER_ID_GAP_MIN = 2 ** 32
const PRODUCER_ID_GAP_MAX = 2 ** 50

/** Waits for the other nodes, so that they get their share of the replicas. */
const awaitNodes = Effect.fnUntraced(function* (metadata: Metadata) {
  const { peers = [] } = yield* NodeConfig
  const absent = (): ReadonlyArray<number> =>
    peers.map(({ node }) => node).filter((node) => !metadata.image().brokers.has(node))
  if (absent().length > 0)
    yield* Effect.logInfo(`The restore waits up to ${NODES_WAIT_MS / 1_000} s for node ${absent().join(", ")}.`)
  yield* Effect.timeoutOrElse(
    until(metadata, () => absent().length === 0),
    {
      duration: NODES_WAIT_MS,
      orElse: () =>
        Effect.logWarning(`Node ${absent().join(", ")} has not started, so the restore continues without it.`)
    }
  )
})

/**
 * Skips a random number of producer ids. With a fixed cluster id, a new producer would otherwise get the id of one that
 * is still running, from the archived cluster or from an earlier restore.
 */
const skipProducerIds = Effect.fnUntraced(function* (metadata: Metadata, nodeId: number) {
  if (metadata.image().nextProducerId >= PRODUCER_ID_GAP_MIN) return
  const count = yield* Random.nextIntBetween(PRODUCER_ID_GAP_MIN, PRODUCER_ID_GAP_MAX)
  yield* commit(metadata, [{ _tag: "AllocateProducerIds", nodeId, count }])
})

const commitDecision = (metadata: Metadata, topic: string, decision: Decision<Command>): ReturnType<typeof commit> =>
  Result.isSuccess(decision)
    ? commit(metadata, [decision.success])
    : Effect.fail(rejectedTopic(topic, decision.failure))

/** Adds the partitions that did not fit into the command that created the topic. */
const growTopic = Effect.fnUntraced(function* (metadata: Metadata, { name, partitions }: ArchivedTopic) {
  while (true) {
    const image = metadata.image()
    const topic = image.topic(name)!
    if (topic.partitions.length >= partitions) return
    const count = Math.min(partitions, topic.partitions.length + NEW_PARTITIONS_MAX)
    const context = { image, broker: metadata.brokerConfig(), start: image.nextLogId }
    yield* commitDecision(metadata, name, decideCreatePartitions({ topic, count, assignments: null }, context))
  }
})

/** Gives the cluster the archived defaults, and decides whether it continues on the packs of the point. */
const prepareSite = Effect.fnUntraced(function* (metadata: Metadata, point: Point, mayShare: boolean) {
  const { state } = point.catalog
  const missing = state.topics.filter(({ name }) => metadata.image().topic(name) === undefined)
  if (missing.length > 0) {
    yield* awaitNodes(metadata)
    const isUndecided = planOf(metadata.image())!.heir === undefined && missing.length === state.topics.length
    if (isUndecided && mayShare) yield* updatePlan(metadata, { heir: randomId(), archive: (yield* NodeConfig).archive })
    yield* commitConfigs(metadata, () => [defaultsCommand(state)])
    for (const [name, value] of Object.entries(changedDefaults(state, metadata.brokerConfig())))
      yield* Effect.logInfo(`The restored topics keep the archived cluster's default ${name}=${value}.`)
  }
  const image = metadata.image()
  return { image, broker: metadata.brokerConfig(), heir: planOf(image)!.heir, mayWrite: true } satisfies Site
})

const createTopics = Effect.fn("Restore.createTopics")(function* (
  metadata: Metadata,
  topics: ReadonlyArray<RestoredTopic>
) {
  // A request to a node without the setting may have been under way when the restore began.
  const foreign = [...metadata.image().topics()].find(
    ({ internal, configs }) => !internal && !configs.has(IMPORT_SOURCE)
  )
  if (foreign !== undefined) return yield* notNew(`the topic ${foreign.name}`)
  const missing = yield* Effect.forEach(
    topics.filter(({ topic }) => metadata.image().topic(topic.name) === undefined),
    ({ request, tiers }) => Effect.map(randomUuid, (topicId) => ({ request: { ...request, topicId }, tiers }))
  )
  const presets = missing.flatMap(({ request, tiers }) =>
    tiers.flatMap((tier, partition) => (hasRecords(tier) ? [presetTier(request.topicId, partition, tier)] : []))
  )
  yield* commit(metadata, presets)
  yield* Effect.forEach(missing, ({ request }) => commitDecision(metadata, request.name, decide(metadata, request)), {
    concurrency: 16,
    discard: true
  })
  for (const { topic } of topics) yield* growTopic(metadata, topic)
})

/** The import also reports the `inheritedBytes` that it passes over. */
const makeProgress = Effect.fnUntraced(function* (
  totalBytes: number,
  inheritedBytes: number
): Effect.fn.Return<RestoreProgress> {
  const clock = yield* Clock.Clock
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  let [copied, loggedMs] = [-inheritedBytes, clock.currentTimeMillisUnsafe()]
  const advance = (bytes: number): void => {
    copied += bytes
    if (copied < 0 || clock.currentTimeMillisUnsafe() - loggedMs < PROGRESS_MS) return
    loggedMs = clock.currentTimeMillisUnsafe()
    runFork(Effect.logInfo(`Restored ${sizeText(copied)} of ${sizeText(totalBytes)}.`))
  }
  return { advance, warn: (message) => void runFork(Effect.logWarning(message)) }
})

interface Checked {
  readonly ahead: ReadAhead
  /** If false, the import must not wait for the archiver, which would be forever. */
  readonly canOffload: boolean
}

/** The checks of a restore that has already created its topics. */
const checkAgain = Effect.fnUntraced(function* (metadata: Metadata, source: Source, open: OpenStore) {
  const image = metadata.image()
  const hasTiers = [...image.topics()].some(isTiered)
  const problem = yield* archiveProblem(source.point, open, { hasTiers, mayWrite: true })
  if (problem !== undefined && pendingAdoption(image) !== undefined && tiersOf(image).length > 0)
    return yield* restoreFailed({ _tag: "archive-not-writable", detail: problem })
  if (problem !== undefined) yield* Effect.logWarning(problem)
  const isInherited = planOf(image)!.heir !== undefined
  const ahead = yield* readAhead(source, (topic) => (isInherited ? boundariesOf(image, topic) : []))
  return { ahead, canOffload: problem === undefined } satisfies Checked
})

const copyRecords = Effect.fn("Restore.copyRecords")(function* (
  metadata: Metadata,
  { store, point, losses }: Source,
  { ahead: { positions, damage }, canOffload }: Checked
) {
  const { state } = point.catalog
  const client = yield* (yield* inProcessClients({ clientId: CLIENT_ID })).make
  const image = metadata.image()
  const { stage, heir } = planOf(image)!
  // What is imported above an inherited tier fits the disks, so it need not wait for the archiver.
  const targets = state.topics
    .filter((topic) => image.topic(topic.name)!.configs.get(IMPORT_SOURCE) === sourceOf(point, topic))
    .map((topic) => ({
      topic,
      name: topic.name,
      isTiered: canOffload && heir === undefined && isTiered(image.topic(topic.name)!),
      firstOffsets: heir === undefined ? undefined : boundariesOf(image, topic)
    }))
  const totalBytes = targets.reduce((sum, { topic }) => sum + bytesOfTopic(point, topic), 0)
  const importedBytes = targets.reduce((sum, one) => sum + bytesOfTopic(point, one.topic, one.firstOffsets), 0)
  const progress = yield* makeProgress(importedBytes, totalBytes - importedBytes)
  if (damage.length > 0 && losses.skips) yield* skipDamage(metadata, point, damage)
  // The packs can stand in for the imported records only if they are intact, and an earlier run may have met damage.
  const shares = heir !== undefined && stage === "topics"
  yield* updatePlan(metadata, { stage: "records", sharedLogsEnd: shares ? image.nextLogId : undefined })
  yield* awaitInheritance(metadata, store, point)
  // A later run cannot tell what this one has skipped, if the damaged object is put back in between.
  if (losses.skips) yield* updatePlan(metadata, { hasSkipped: true })
  yield* copyLogs(client, store, point, targets, progress, losses)
  yield* openTopics(client, targets)
  if (shares && losses.hasMetDamage) yield* updatePlan(metadata, { sharedLogsEnd: undefined })
  yield* passOnDamage(image, store, point, damage)
  yield* restoreGroups(client, positions)
  yield* restoreRedrives(client, store, point, losses)
  if (losses.lost.length > 0) yield* Effect.logWarning(`Restored the readable records.${lossSummary(losses.lost)}`)
}, Effect.scoped)

/** The attempt's timeline names its point, so the next attempt starts another. */
const discard = Effect.fn("Restore.discard")(function* (metadata: Metadata) {
  yield* Effect.logInfo("Discarding the unfinished restore of another point or archive.")
  yield* updatePlan(metadata, { stage: "discard" })
  yield* commitConfigs(metadata, () => discardCommands(metadata.image()))
  while (ownershipsOf(metadata.image()).length > 0) {
    const { name, value: expected } = variableOf(ownershipsOf(metadata.image())[0]!)
    yield* propose(metadata, { _tag: "CompareAndSet", name, expected, value: null })
  }
  const unset = { heir: undefined, archive: undefined, sharedLogsEnd: undefined, hasSkipped: undefined }
  yield* updatePlan(metadata, { stage: "topics", ...unset })
})

/** Logs the plan, and then runs the restore. */
const logAndPerform = Effect.fnUntraced(function* <R>(
  { location }: ObjectStore,
  outline: RestoreOutline,
  restore: Effect.Effect<void, Error, R>
) {
  const run = Effect.provideContext(restore, yield* Effect.context<R>())
  const check = Effect.succeed({ outline, run })
  const { plan, perform } = yield* planRestore({ call: "restore", location }, check, [])
  for (const { text } of plan.effects) yield* Effect.logInfo(text)
  for (const text of plan.unknowns) yield* Effect.logWarning(text)
  yield* perform
})

export const restoreCluster = Effect.fn("Restore.cluster")(function* (store: ObjectStore, open: OpenStore) {
  const metadata = yield* MetadataStore
  const plan = planOf(metadata.image())!
  const what = `the point of ${timeText(parseEntryName(plan.entry)!.timeMs)} from ${store.location}`
  yield* Effect.logInfo(`Restoring ${what}. Clients cannot connect until it is complete.`)
  const source = yield* readSource(store, plan)
  const { point, warnings, losses } = source
  const { state } = point.catalog
  for (const warning of warnings) yield* Effect.logWarning(warning)
  // Other nodes could not derive an inheritance from a point that lacks entries.
  const isWhole = warnings.length === 0
  const isObsolete = plan.heir !== undefined && (!isWhole || plan.archive !== (yield* NodeConfig).archive)
  if (plan.stage === "discard" || (isObsolete && plan.stage !== "state")) yield* discard(metadata)
  const copy = Effect.fnUntraced(function* (checked: Checked) {
    const { hasSkipped = !isWhole } = planOf(metadata.image())!
    yield* copyRecords(metadata, source, checked)
    yield* updatePlan(metadata, { stage: "state", hasSkipped: hasSkipped || losses.lost.length > 0 })
  })
  const finish = Effect.gen(function* () {
    yield* commitConfigs(metadata, () => finalCommands(state, metadata.image()))
    yield* setVariable(metadata, RESTORED_FROM, point.timeline)
    const { audit } = yield* AccessControl
    audit?.logChange(audit.node, "Restore", what, "done")
    yield* Effect.logInfo(`Restored ${what}.`)
  })
  const { stage } = planOf(metadata.image())!
  if (stage !== "topics") {
    yield* requireSettings(state)
    yield* Effect.logInfo("The restore continues where it was interrupted.")
    if (stage !== "state") yield* copy(yield* checkAgain(metadata, source, open))
    return yield* finish
  }
  yield* skipProducerIds(metadata, plan.node)
  yield* commit(metadata, dropUnusedTiers(metadata.image()))
  const site = yield* prepareSite(
    metadata,
    point,
    isWhole && (yield* isOwnArchive(store, point, open, { mayWrite: true }))
  )
  const { outline, topics, ...checked } = yield* reviewRestore(source, site, open, new Obstacles())
  const steps = Effect.all([createTopics(metadata, topics), copy(checked), finish], { discard: true })
  yield* logAndPerform(store, outline, steps)
})
