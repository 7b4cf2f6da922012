/**
 * Works out what the restore of a cluster will do, and all that would stop it. It changes nothing in the cluster. A node
 * and a dry run both call `reviewRestore`.
 */

import { bytesOf, extentsEndingIn, type LogName } from "@chronik-effect/core/archive/Catalog.ts"
import type { ArchivedTopic, ClusterState } from "@chronik-effect/core/archive/ClusterState.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { type PointAge, restoredConfigs, restoredFactor } from "@chronik-effect/core/archive/StateCommands.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { IS_MIRRORED, mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { hasTier, spaceWarning, withoutTier } from "@chronik-effect/core/config/RestoredTier.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { decideCreateTopic, NEW_PARTITIONS_MAX } from "@chronik-effect/core/metadata/Decide.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { missingProtection, storedInArchive } from "@chronik-effect/core/metadata/Protection.ts"
import { hasRecords, type Tier } from "@chronik-effect/core/metadata/Tiers.ts"
import { OFFSETS_TOPIC, SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { loadPoint } from "@chronik-effect/transfer/archive/LostEntries.ts"
import { Obstacles } from "@chronik-effect/transfer/errors/Obstacles.ts"
import { TransferError } from "@chronik-effect/transfer/errors/TransferError.ts"
import { readGroups } from "@chronik-effect/transfer/import/ArchivedGroups.ts"
import { copyText } from "@chronik-effect/transfer/import/CopyReason.ts"
import { spaceShortage } from "@chronik-effect/transfer/import/DiskSpace.ts"
import { meetKnownLosses } from "@chronik-effect/transfer/import/KnownLosses.ts"
import { Losses } from "@chronik-effect/transfer/import/Losses.ts"
import { outlinePoint, type RestoreOutline } from "@chronik-effect/transfer/import/Outline.ts"
import type { Point } from "@chronik-effect/transfer/import/Point.ts"
import { logsOf, sourceOf } from "@chronik-effect/transfer/import/RestoreLogs.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect, Result } from "effect"
import { usesSasl } from "../config/Listeners.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { startOf } from "../config/StartProtection.ts"
import { Disk } from "../io/disk/Disk.ts"
import type { NewTopic } from "../metadata/TopicCreation.ts"
import { boundariesOf, checkTiers, chooseTiers, inheritedParts } from "./InheritedTiers.ts"
import type { OpenStore, Plan } from "./Plan.ts"
import { rejectedTopic, restoreFailed } from "./RestoreFailed.ts"
import { type Access, archiveProblem } from "./Sharing.ts"

const TIER_ADVICE =
  "To keep it tiered, start with empty data directories and --archive. For a rehearsal, also set archive.read.only=true."

/** The new cluster, once it has the archived defaults. */
export interface Site extends Access {
  readonly image: MetadataImage
  readonly broker: BrokerConfig
  /** The new timeline, if it continues on the packs of the point. */
  readonly heir: string | undefined
}

/** The point of a plan. */
export interface Source {
  readonly store: ObjectStore
  readonly point: Point
  /** Not empty if the point lacks entries. */
  readonly warnings: ReadonlyArray<string>
  readonly losses: Losses
}

export interface RestoredTopic {
  readonly topic: ArchivedTopic
  readonly request: NewTopic
  /** One for each partition, or none if the topic inherits nothing. */
  readonly tiers: ReadonlyArray<Tier>
  readonly copiedBytes: number
  /** Whether the copied records stay on the disks. Otherwise the archiver offloads them behind the import. */
  readonly staysOnDisk: boolean
}

/** Returns the size of the records from each partition's boundary on. */
export const bytesOfTopic = (
  { catalog }: Point,
  topic: ArchivedTopic,
  boundaries: ReadonlyArray<number> = []
): number =>
  logsOf(catalog, topic).reduce((sum, log) => sum + bytesOf(extentsEndingIn(log, boundaries[log.partition] ?? 0)), 0)

export const readSource = Effect.fnUntraced(function* (store: ObjectStore, { timeline, entry }: Plan) {
  const name = parseEntryName(entry)!
  const skips = (yield* NodeConfig).restore?.skipsDamaged === true
  const { catalog, warnings } = yield* loadPoint(store, timeline, name, skips)
  const point = { timeline, name, catalog }
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const warn = (message: string): void => void runFork(Effect.logWarning(message))
  const losses = new Losses(store, point, { skips, flag: "--restore-skip-damaged", warn })
  return { store, point, warnings, losses } satisfies Source
})

/** Adds an obstacle for each missing setting that has protected the archived data. */
const checkSettings = Effect.fnUntraced(function* (
  { acls, users, topics, protections = [] }: ClusterState,
  obstacles: Obstacles<Error>
) {
  const config = yield* NodeConfig
  const { broker, listeners } = config
  const problems = missingProtection(storedInArchive(protections, acls.length > 0), startOf(config))
  for (const detail of problems) obstacles.add(restoreFailed({ _tag: "protection-missing", detail }))
  // A point from before data format 21 does not say whether its users had to log in.
  if (protections.length === 0 && users.length > 0 && !listeners.some(({ protocol }) => usesSasl(protocol)))
    yield* Effect.logWarning("The archive has users, but this node has no listener with SASL.")
  if (topics.some(({ name }) => name === SCHEMAS_TOPIC) && !broker.boolean("schema.registry.enable"))
    yield* Effect.logWarning("The archive has schemas. To serve them, start the nodes with --schema-registry.")
})

/** For a node that does not make the whole review. */
export const requireSettings = (state: ClusterState): Effect.Effect<void, Error, NodeConfig> => {
  const obstacles = new Obstacles<Error>()
  return Effect.andThen(checkSettings(state, obstacles), obstacles.requireNone)
}

const reviewTopic = Effect.fnUntraced(function* (
  point: Point,
  topic: ArchivedTopic,
  { broker, heir }: Site,
  age: PointAge
): Effect.fn.Return<RestoredTopic, never, NodeConfig> {
  const { name, internal, partitions } = topic
  const losesTier = hasTier(topic.configs) && (yield* NodeConfig).archive === undefined
  const kept = losesTier ? { ...topic, configs: withoutTier(topic.configs) } : topic
  const { configs, warning } = restoredConfigs(point.catalog, kept, broker, age)
  const settings = topicSettings({ configs: new Map(Object.entries(configs)) }, broker)
  const tiers = heir !== undefined && settings.isTiered ? chooseTiers(point, topic, settings, { ...age, heir }) : []
  const boundaries = tiers.map(({ endOffset }) => endOffset)
  const copiedBytes = bytesOfTopic(point, topic, boundaries)
  const space = spaceWarning(name, topic.configs, configs, copiedBytes)
  if (space !== undefined) yield* Effect.logWarning(losesTier ? `${space} ${TIER_ADVICE}` : space)
  if (mirrorPhase(configs[IMPORT_SOURCE]))
    yield* Effect.logWarning(`Topic ${name} ${IS_MIRRORED} Start "mirror" again after the restore.`)
  if (warning !== undefined) yield* Effect.logWarning(warning)
  const all = internal ? topic.configs : { ...configs, [IMPORT_SOURCE]: sourceOf(point, topic) }
  const request = {
    name,
    numPartitions: Math.min(partitions, NEW_PARTITIONS_MAX),
    replicationFactor: internal ? -1 : restoredFactor(point.catalog.state, topic, broker),
    allowFewerReplicas: true,
    assignments: [],
    configs: Object.entries(all).map(([name, value]) => ({ name, value }))
  }
  const isOffloaded = settings.isTiered && heir === undefined && !broker.boolean("archive.read.only")
  return { topic, request, tiers, copiedBytes, staysOnDisk: space !== undefined || !isOffloaded }
})

/** Returns each topic as the cluster will create it, and logs how that differs from the archived one. */
const reviewTopics = Effect.fnUntraced(function* (point: Point, site: Site) {
  const nowMs = yield* Clock.currentTimeMillis
  const isChosen = (yield* NodeConfig).restore?.atMs !== undefined
  const age = { nowMs, ageMs: Math.max(0, nowMs - point.name.timeMs), isChosen }
  return yield* Effect.forEach(point.catalog.state.topics, (topic) => reviewTopic(point, topic, site, age))
})

/** A node knows only its own disk, so it takes the other nodes' disks for large enough. */
const shortageOf = Effect.fnUntraced(function* (topics: ReadonlyArray<RestoredTopic>) {
  const { nodeId, peers = [], dataDir, durability } = yield* NodeConfig
  const freeBytes = durability === "ephemeral" ? undefined : (yield* Disk).space(dataDir)?.usableBytes
  const others = peers.filter(({ node }) => node !== nodeId).map(() => Number.POSITIVE_INFINITY)
  const stored = topics
    .filter(({ topic }) => !topic.internal)
    .map(({ copiedBytes, request }) => ({ bytes: copiedBytes, replicas: request.replicationFactor }))
  return freeBytes === undefined ? undefined : spaceShortage(stored, [freeBytes, ...others])
})

/** Fails if the topics need an archive that cannot be written. `problem` says why it cannot. */
const checkRoom = Effect.fnUntraced(function* (topics: ReadonlyArray<RestoredTopic>, problem: string | undefined) {
  if (problem !== undefined && topics.some(({ tiers }) => tiers.some(hasRecords)))
    return yield* restoreFailed({ _tag: "archive-not-writable", detail: problem })
  const keepsTiers = problem !== undefined && topics.some(({ staysOnDisk }) => !staysOnDisk)
  const shortage = yield* shortageOf(topics.filter(({ staysOnDisk }) => staysOnDisk || keepsTiers))
  if (keepsTiers && shortage !== undefined)
    return yield* new TransferError({ ...shortage, _tag: "tier-cannot-be-offloaded", detail: problem })
  if (problem !== undefined)
    yield* Effect.logWarning(keepsTiers ? `${problem} Until then, the tiered topics stay on the disks.` : problem)
  if (shortage !== undefined) yield* Effect.logWarning(copyText(shortage))
})

/** Fails at the damage that can be known without copying, unless `losses` skips it. */
const outlineCluster = Effect.fnUntraced(function* (
  { store, point, losses }: Source,
  topics: ReadonlyArray<RestoredTopic>
) {
  const used = topics.filter(({ topic }) => !topic.internal || topic.name === OFFSETS_TOPIC)
  const tiers = new Map(used.map(({ topic, tiers }) => [topic.topicId, tiers]))
  const logs = point.catalog.logs.filter(({ topicId }) => tiers.has(topicId))
  const boundaryOf = ({ topicId, partition }: LogName): number => tiers.get(topicId)![partition]?.endOffset ?? 0
  const isSurveyed = yield* meetKnownLosses(store, point.timeline, logs, losses, boundaryOf)
  const found = yield* outlinePoint(store, point)
  return {
    ...found,
    topics: topics
      .filter(({ topic }) => !topic.internal)
      .map(({ topic, copiedBytes }) => ({
        name: topic.name,
        savedName: topic.name,
        partitions: topic.partitions,
        copiedBytes,
        sharedBytes: bytesOfTopic(point, topic) - copiedBytes
      })),
    groups: "all",
    omissions: [...found.omissions, ...losses.omissions],
    incomplete: isSurveyed ? found.incomplete : [...found.incomplete, "archived-objects"]
  } satisfies RestoreOutline
})

/** Reads what is written last or never, because its damage must not show only after all records were copied. */
export const readAhead = Effect.fnUntraced(function* (
  { store, point, losses }: Source,
  boundariesFor: (topic: ArchivedTopic) => ReadonlyArray<number>
) {
  const positions = yield* readGroups(store, point.timeline, point.catalog, losses)
  return { positions, damage: yield* checkTiers(store, point, inheritedParts(point, boundariesFor), losses) }
})

export type ReadAhead = Effect.Success<ReturnType<typeof readAhead>>

/** Fails with all obstacles: those that it was given, and those that it finds. */
export const reviewRestore = Effect.fnUntraced(function* (
  source: Source,
  site: Site,
  open: OpenStore,
  obstacles: Obstacles<Error>
) {
  const { point } = source
  const { image, broker } = site
  yield* checkSettings(point.catalog.state, obstacles)
  const topics = yield* reviewTopics(point, site)
  const missing = topics.filter(({ topic }) => image.topic(topic.name) === undefined)
  for (const { request } of missing.filter(({ topic }) => !topic.internal)) {
    const decision = decideCreateTopic({ ...request, topicId: ZERO_UUID }, { image, broker, start: 0 })
    if (Result.isFailure(decision)) obstacles.add(rejectedTopic(request.name, decision.failure))
  }
  const hasTiers = topics.some(({ tiers, staysOnDisk }) => !staysOnDisk || tiers.some(hasRecords))
  const problem = yield* archiveProblem(point, open, { hasTiers, mayWrite: site.mayWrite })
  yield* obstacles.check(checkRoom(topics, problem))
  // An interrupted run has committed the tiers of the topics that it has created.
  const planned = new Map(missing.map(({ topic, tiers }) => [topic.name, tiers.map(({ endOffset }) => endOffset)]))
  const ahead = yield* obstacles.check(
    readAhead(source, (topic) => planned.get(topic.name) ?? boundariesOf(image, topic))
  )
  const outline = yield* obstacles.check(outlineCluster(source, topics))
  yield* obstacles.requireNone
  return { ahead: ahead!, outline: outline!, topics, canOffload: problem === undefined }
})
