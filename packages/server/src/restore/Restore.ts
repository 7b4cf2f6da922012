/** Carries out the plan of a cluster's restore. Every step can be repeated, and skips what an earlier run has done. */

import { bytesOf, extentsEndingIn } from "@chronik-effect/core/archive/Catalog.ts"
import type { ArchivedTopic, ClusterState } from "@chronik-effect/core/archive/ClusterState.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import {
  changedDefaults,
  defaultsCommand,
  discardCommands,
  finalCommands,
  type PointAge,
  restoredConfigs,
  restoredFactor,
  storableTopic
} from "@chronik-effect/core/archive/StateCommands.ts"
import { IS_MIRRORED, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { hasTier, spaceWarning, withoutTier } from "@chronik-effect/core/config/RestoredTier.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { type Decision, decideCreatePartitions, NEW_PARTITIONS_MAX } from "@chronik-effect/core/metadata/Decide.ts"
import { RESTORED_FROM } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { dropUnusedTiers, hasRecords, isTiered, presetTier } from "@chronik-effect/core/metadata/Tiers.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { loadPoint } from "@chronik-effect/transfer/archive/LostEntries.ts"
import { timeText } from "@chronik-effect/transfer/archive/Points.ts"
import { Losses, lossSummary } from "@chronik-effect/transfer/import/Losses.ts"
import type { Point } from "@chronik-effect/transfer/import/Point.ts"
import { logsOf, type RestoreProgress, restoreLogs, sourceOf } from "@chronik-effect/transfer/import/RestoreLogs.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect, Random, Result } from "effect"
import { unenforceable } from "../access/OpenPeerPort.ts"
import { ownershipsOf, variableOf } from "../archive/journal/Ownership.ts"
import { randomId } from "../archive/service/RandomId.ts"
import { Upgrade } from "../cluster/Upgrade.ts"
import { usesSasl } from "../config/Listeners.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { decide, randomUuid } from "../metadata/TopicCreation.ts"
import { inProcessClients } from "../security/InProcessClient.ts"
import { notNew } from "./Claim.ts"
import { boundariesOf, checkTiers, chooseTiers, megabytes, passOnDamage } from "./InheritedTiers.ts"
import {
  commit,
  commitConfigs,
  type Metadata,
  type OpenStore,
  planOf,
  propose,
  RestoreFailed,
  setVariable,
  until,
  updatePlan
} from "./Plan.ts"
import { restoreGroups, restoreRedrives } from "./Positions.ts"
import { awaitInheritance, checkFormat, isOwnArchive } from "./Sharing.ts"

const NODES_WAIT_MS = 30_000
const PROGRESS_MS = 5_000
/** As in Kafka, only this client id may produce to an internal topic. */
const CLIENT_ID = "__admin_client"
const PRODUCER_ID_GAP_MIN = 2 ** 32
const PRODUCER_ID_GAP_MAX = 2 ** 50
const TIER_ADVICE =
  "To keep it tiered, start with empty data directories and --archive. For a rehearsal, also set archive.read.only=true."

/** Returns the size of the records from each partition's boundary on. */
const bytesOfTopic = ({ catalog }: Point, topic: ArchivedTopic, boundaries: ReadonlyArray<number> = []): number =>
  logsOf(catalog, topic).reduce((sum, log) => sum + bytesOf(extentsEndingIn(log, boundaries[log.partition] ?? 0)), 0)

/** An archive does not have the nodes' own settings, so an operator can forget those that its contents need. */
const checkSettings = Effect.fnUntraced(function* ({ acls, users, topics }: ClusterState) {
  const config = yield* NodeConfig
  const { broker, listeners } = config
  const message = acls.map((acl) => unenforceable(config, acl)).find(Boolean)
  if (message !== undefined) return yield* new RestoreFailed({ message })
  if (acls.length > 0 && !broker.text("authorizer.class.name"))
    yield* Effect.logWarning("The archive has ACLs, but this node does not enforce them without authorizer.class.name.")
  if (users.length > 0 && !listeners.some(({ protocol }) => usesSasl(protocol)))
    yield* Effect.logWarning("The archive has users, but this node has no listener with SASL.")
  if (topics.some(({ name }) => name === SCHEMAS_TOPIC) && !broker.boolean("schema.registry.enable"))
    yield* Effect.logWarning("The archive has schemas. To serve them, start the nodes with --schema-registry.")
})

/** Waits for the other nodes, so that they get their share of the replicas, and the cluster gets its newest format. */
const awaitNodes = Effect.fnUntraced(function* (metadata: Metadata) {
  const { peers = [] } = yield* NodeConfig
  const absent = (): ReadonlyArray<number> =>
    peers.map(({ node }) => node).filter((node) => !metadata.image().brokers.has(node))
  yield* Effect.timeoutOrElse(
    until(metadata, () => absent().length === 0),
    {
      duration: NODES_WAIT_MS,
      orElse: () =>
        Effect.logWarning(`Node ${absent().join(", ")} has not started, so the restore continues without it.`)
    }
  )
  yield* Effect.timeoutOption((yield* Upgrade).settle, NODES_WAIT_MS)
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
    : Effect.fail(new RestoreFailed({ message: `Cannot restore the topic ${topic}: ${decision.failure.message}` }))

/** Returns the commands that preset its tiers, and the step that then creates the topic. */
const prepareTopic = Effect.fnUntraced(function* (
  metadata: Metadata,
  point: Point,
  archived: ArchivedTopic,
  age: PointAge
) {
  const { topic, warning: formatWarning } = storableTopic(archived, metadata.image())
  if (formatWarning !== undefined) yield* Effect.logWarning(formatWarning)
  const { name, internal, partitions } = topic
  const broker = metadata.brokerConfig()
  const losesTier = hasTier(topic.configs) && (yield* NodeConfig).archive === undefined
  const kept = losesTier ? { ...topic, configs: withoutTier(topic.configs) } : topic
  const { configs, warning } = restoredConfigs(point.catalog, kept, broker, age)
  const { heir } = planOf(metadata.image())!
  const settings = topicSettings({ configs: new Map(Object.entries(configs)) }, broker)
  const tiers = heir !== undefined && settings.isTiered ? chooseTiers(point, topic, settings, { ...age, heir }) : []
  const boundaries = tiers.map(({ endOffset }) => endOffset)
  const space = spaceWarning(name, topic.configs, configs, bytesOfTopic(point, topic, boundaries))
  if (space !== undefined) yield* Effect.logWarning(losesTier ? `${space} ${TIER_ADVICE}` : space)
  if (mirrorPhase(configs[IMPORT_SOURCE]))
    yield* Effect.logWarning(`Topic ${name} ${IS_MIRRORED} Start "mirror" again after the restore.`)
  const all = internal ? topic.configs : { ...configs, [IMPORT_SOURCE]: sourceOf(point, topic) }
  const request = {
    name,
    topicId: yield* randomUuid,
    numPartitions: Math.min(partitions, NEW_PARTITIONS_MAX),
    replicationFactor: internal ? -1 : restoredFactor(point.catalog.state, topic, broker),
    allowFewerReplicas: true,
    assignments: [],
    configs: Object.entries(all).map(([name, value]) => ({ name, value }))
  }
  if (warning !== undefined) yield* Effect.logWarning(warning)
  return {
    presets: tiers.flatMap((tier, partition) =>
      hasRecords(tier) ? [presetTier(request.topicId, partition, tier)] : []
    ),
    create: Effect.suspend(() => commitDecision(metadata, name, decide(metadata, request)))
  }
})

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

const createTopics = Effect.fn("Restore.createTopics")(function* (metadata: Metadata, point: Point, mayShare: boolean) {
  const { atMs, heir } = planOf(metadata.image())!
  const { state } = point.catalog
  // A request to a node without the setting may have been under way when the restore began.
  const foreign = [...metadata.image().topics()].find(
    ({ internal, configs }) => !internal && !configs.has(IMPORT_SOURCE)
  )
  if (foreign !== undefined) return yield* notNew(`the topic ${foreign.name}`)
  const missing = state.topics.filter(({ name }) => metadata.image().topic(name) === undefined)
  if (missing.length === 0) return
  yield* awaitNodes(metadata)
  const isUndecided = heir === undefined && missing.length === state.topics.length
  if (isUndecided && mayShare && (yield* checkFormat(metadata, point)))
    yield* updatePlan(metadata, { heir: randomId(), archive: (yield* NodeConfig).archive })
  yield* commitConfigs(metadata, () => [defaultsCommand(state)])
  for (const [name, value] of Object.entries(changedDefaults(state, metadata.brokerConfig())))
    yield* Effect.logInfo(`The restored topics keep the archived cluster's default ${name}=${value}.`)
  const nowMs = yield* Clock.currentTimeMillis
  const age = { nowMs, ageMs: Math.max(0, nowMs - point.name.timeMs), isChosen: atMs !== null }
  const prepared = yield* Effect.forEach(missing, (topic) => prepareTopic(metadata, point, topic, age))
  yield* commit(
    metadata,
    prepared.flatMap(({ presets }) => presets)
  )
  yield* Effect.forEach(prepared, ({ create }) => create, { concurrency: 16, discard: true })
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
    runFork(Effect.logInfo(`Restored ${megabytes(copied)} of ${megabytes(totalBytes)}.`))
  }
  return { advance, warn: (message) => void runFork(Effect.logWarning(message)) }
})

const copyRecords = Effect.fn("Restore.copyRecords")(function* (metadata: Metadata, store: ObjectStore, point: Point) {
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
      isTiered: heir === undefined && isTiered(image.topic(topic.name)!),
      firstOffsets: heir === undefined ? undefined : boundariesOf(image, topic)
    }))
  const totalBytes = targets.reduce((sum, { topic }) => sum + bytesOfTopic(point, topic), 0)
  const importedBytes = targets.reduce((sum, one) => sum + bytesOfTopic(point, one.topic, one.firstOffsets), 0)
  const progress = yield* makeProgress(importedBytes, totalBytes - importedBytes)
  const skips = (yield* NodeConfig).restore?.skipsDamaged === true
  const losses = new Losses(store, point, { skips, flag: "--restore-skip-damaged", warn: progress.warn })
  const damage = heir === undefined ? [] : yield* checkTiers(metadata, store, point, losses)
  // The packs can stand in for the imported records only if they are intact, and an earlier run may have met damage.
  const shares = heir !== undefined && stage === "topics"
  yield* updatePlan(metadata, { stage: "records", sharedLogsEnd: shares ? image.nextLogId : undefined })
  yield* awaitInheritance(metadata, store, point)
  yield* restoreLogs(client, store, point, targets, progress, losses)
  if (shares && losses.hasMetDamage) yield* updatePlan(metadata, { sharedLogsEnd: undefined })
  yield* passOnDamage(image, store, point, damage)
  yield* restoreGroups(client, store, point, losses)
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
  yield* updatePlan(metadata, { stage: "topics", heir: undefined, archive: undefined, sharedLogsEnd: undefined })
})

export const restoreCluster = Effect.fn("Restore.cluster")(function* (store: ObjectStore, open: OpenStore) {
  const metadata = yield* MetadataStore
  const plan = planOf(metadata.image())!
  const [{ timeline }, name] = [plan, parseEntryName(plan.entry)!]
  const what = `the point of ${timeText(name.timeMs)} from ${store.location}`
  yield* Effect.logInfo(`Restoring ${what}. Clients cannot connect until it is complete.`)
  const { catalog, warnings } = yield* loadPoint(store, timeline, name, (yield* NodeConfig).restore?.skipsDamaged)
  for (const warning of warnings) yield* Effect.logWarning(warning)
  const point = { timeline, name, catalog }
  yield* checkSettings(catalog.state)
  // Other nodes could not derive an inheritance from a point that lacks entries.
  const isWhole = warnings.length === 0
  const isObsolete = plan.heir !== undefined && (!isWhole || plan.archive !== (yield* NodeConfig).archive)
  if (plan.stage === "discard" || (isObsolete && plan.stage !== "state")) yield* discard(metadata)
  if (planOf(metadata.image())!.stage === "topics") {
    yield* skipProducerIds(metadata, plan.node)
    yield* commit(metadata, dropUnusedTiers(metadata.image()))
    yield* createTopics(metadata, point, isWhole && (yield* isOwnArchive(store, point, open)))
    for (const topic of catalog.state.topics) yield* growTopic(metadata, topic)
  }
  if (plan.stage !== "state") {
    yield* copyRecords(metadata, store, point)
    yield* updatePlan(metadata, { stage: "state" })
  }
  yield* commitConfigs(metadata, () => finalCommands(catalog.state, metadata.image()))
  yield* setVariable(metadata, RESTORED_FROM, timeline)
  yield* Effect.logInfo(`Restored ${what}.`)
})
