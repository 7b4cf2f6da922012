/**
 * `topic create | list | describe | alter | delete`, for any Kafka-compatible cluster.
 */

import { listReassignments, type Reassignment } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { END, LOCAL_START, offsetsOf, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { replicationFactors } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { importingMessage } from "@chronik-effect/core/config/MirrorSource.ts"
import { TIERED } from "@chronik-effect/core/config/TierConfigs.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { collisionsAmong } from "@chronik-effect/core/metadata/NameCollisions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import type { Prepared } from "@chronik-effect/plans/engine/Engine.ts"
import { withOneSurvey } from "@chronik-effect/plans/engine/Readers.ts"
import { alterConfigs } from "@chronik-effect/plans/kinds/ConfigKind.ts"
import {
  type Created,
  type Creation,
  createTopic,
  creationWarnings
} from "@chronik-effect/plans/kinds/TopicCreation.ts"
import { addPartitions, deleteTopic } from "@chronik-effect/plans/kinds/TopicKinds.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr, type Text } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, planOf, type ShownPlan, type Step, warnAboutFindings } from "../../connect/Confirm.ts"
import { textIfEmpty } from "../../connect/EmptyList.ts"
import { explainUnknownTopic } from "../../connect/UnknownTopic.ts"
import { withClient } from "../../connect/WithClient.ts"
import { changeOf, nameOf } from "../../render/problems.ts"
import { type Column, renderTable } from "../../render/table.ts"
import { optionalInt, typedPairs } from "../../settings/ConfigFlags.ts"

/** Runs `action` for each topic argument in order, and prints its result. Stops at the first failure. */
async function forEachTopic(
  parsed: Parsed,
  action: (client: KafkaClient, name: string) => Effect.Effect<Text, ClientError | CliFailure>
): Promise<number> {
  await withClient(parsed, (client) =>
    Effect.forEach(new Set(parsed.arguments), (name) =>
      action(client, name).pipe(
        Effect.map((text) => print(text)),
        Effect.catch((error) => explainUnknownTopic(client, [name], error))
      )
    )
  )
  return 0
}

export async function create(parsed: Parsed): Promise<number> {
  const settings = {
    partitions: optionalInt(parsed, "partitions", 100_000, "a partition count"),
    replicationFactor: optionalInt(parsed, "replication-factor", 1_000, "a replication factor"),
    configs: Object.fromEntries(typedPairs(parsed, "config"))
  }
  const isPlanned = isSet(parsed, "dry-run") || creationWarnings(settings).length > 0
  if (isPlanned && (await planCreations(parsed, settings)) === undefined) return 0
  const json = isSet(parsed, "json")
  return forEachTopic(parsed, (client, topic) =>
    Effect.gen(function* () {
      // The checks do not wait for a broker that is still starting.
      yield* client.atAny(() => client.metadata([]))
      const created = yield* createTopic.perform(client, { ...settings, topic })
      if (!isPlanned) warnAboutFindings(created.findings)
      return json
        ? JSON.stringify({ name: topic, created: true, ...created })
        : `Topic ${topic} created${sizeOf(created)}.`
    }).pipe(
      Effect.catchIf(
        (error) => mayExist(parsed, error),
        () =>
          Effect.succeed(
            json ? JSON.stringify({ name: topic, created: false, findings: [] }) : `Topic ${topic} already exists.`
          )
      )
    )
  )
}

const mayExist = (parsed: Parsed, { code }: ClientError): boolean =>
  code === ErrorCode.TOPIC_ALREADY_EXISTS && isSet(parsed, "if-not-exists")

async function planCreations(parsed: Parsed, settings: Omit<Creation, "topic">): Promise<Step | undefined> {
  const [collision] = collisionsAmong(parsed.arguments).values()
  if (collision !== undefined) throw new CliFailure(`${collision}.`)
  const planFor = (client: KafkaClient, topic: string): Effect.Effect<ShownPlan, ClientError> =>
    planOf(createTopic, client, { ...settings, topic }).pipe(
      Effect.map(({ plan }) => plan),
      Effect.catchIf(
        (error) => mayExist(parsed, error),
        () => Effect.succeed({ effects: [], warnings: [], unknowns: [] })
      )
    )
  return withClient(parsed, (client) =>
    Effect.flatMap(
      Effect.forEach(new Set(parsed.arguments), (topic) => planFor(client, topic)),
      (plans) => confirm(parsed, plans)
    )
  )
}

const sizeOf = (made: Created): string =>
  made.partitions < 0
    ? ""
    : ` with ${plural(made.partitions, "partition")} and replication factor ${made.replicationFactor}`

export async function list(parsed: Parsed): Promise<number> {
  const { topics, factorOf, none } = await withClient(
    parsed,
    Effect.fnUntraced(function* (client) {
      const all = yield* Admin.listTopics(client)
      const topics = all.filter((topic) => isSet(parsed, "internal") || !topic.isInternal)
      const { factorOf } = yield* replicationFactors(client, isSet(parsed, "json") ? [] : all)
      return { topics, factorOf, none: yield* textIfEmpty(client, "topics", topics) }
    })
  )
  if (isSet(parsed, "json")) {
    print(JSON.stringify(topics.map((topic) => ({ name: topic.name, partitions: topic.partitions.length }))))
    return 0
  }
  if (none !== undefined) {
    print(none)
    return 0
  }
  const columns: ReadonlyArray<Column> = [
    { title: "TOPIC" },
    { title: "PARTITIONS", align: "right" },
    { title: "REPLICAS", align: "right" }
  ]
  const rows = topics.map((topic) => [topic.name ?? "", String(topic.partitions.length), String(factorOf(topic))])
  print(renderTable(columns, rows))
  return 0
}

interface Described {
  readonly topic: TopicMetadata
  /** Undefined for a partition without a leader. */
  readonly offsets: ReadonlyArray<{ readonly start: number; readonly local?: number; readonly end: number } | undefined>
  readonly isTiered: boolean
  readonly configs: ReadonlyArray<Admin.ConfigEntry>
  /** Empty for a user who may not list reassignments. */
  readonly moves: ReadonlyArray<Reassignment>
}

const describeTopic = (client: KafkaClient, name: string): Effect.Effect<Described, ClientError> =>
  Effect.gen(function* () {
    const topic = yield* Admin.findTopic(client, name)
    const partitions = [...topic.partitions].sort((a, b) => a.partitionIndex - b.partitionIndex)
    const moves = (yield* client.atAny(listReassignments))?.filter((move) => move.topic === name) ?? []
    const configs = yield* Admin.topicConfigs(client, name)
    const isTiered = configs.some((config) => config.name === TIERED && booleanOf(config.value ?? ""))
    const queries = { start: START, ...(isTiered && { local: LOCAL_START }), end: END }
    const offsets = yield* Effect.forEach(
      partitions,
      ({ partitionIndex: partition, leaderId }) =>
        leaderId < 0 ? Effect.undefined : offsetsOf(client, { topic: name, partition }, queries),
      { concurrency: 16 }
    )
    return { topic: { ...topic, partitions }, offsets, isTiered, configs, moves }
  })

const TOPIC_SOURCE = 1

export const describe = (parsed: Parsed): Promise<number> =>
  forEachTopic(parsed, (client, name) =>
    Effect.map(describeTopic(client, name), (described) => renderTopic(name, described, isSet(parsed, "json")))
  )

function renderTopic(name: string, { topic, offsets, isTiered, configs, moves }: Described, json: boolean): Text {
  const own = configs.filter((config) => config.source === TOPIC_SOURCE)
  if (json) {
    const changes = new Map(moves.map(({ partition, adding, removing }) => [partition, { adding, removing }]))
    const partitions = topic.partitions.map((partition, i) => ({
      partition: partition.partitionIndex,
      leader: partition.leaderId,
      leaderEpoch: partition.leaderEpoch,
      replicas: partition.replicaNodes,
      isr: partition.isrNodes,
      ...changes.get(partition.partitionIndex),
      startOffset: offsets[i]?.start ?? null,
      ...(isTiered && { localStartOffset: offsets[i]?.local ?? null }),
      endOffset: offsets[i]?.end ?? null
    }))
    const set = Object.fromEntries(own.map((config) => [config.name, config.value]))
    return JSON.stringify({ name, topicId: topic.topicId, internal: topic.isInternal, partitions, configs: set })
  }
  const titles = [
    "PARTITION",
    "LEADER",
    "EPOCH",
    "REPLICAS",
    "ISR",
    "START",
    "END",
    "RECORDS",
    ...(isTiered ? ["LOCAL START"] : [])
  ]
  const rows = topic.partitions.map((partition, i) => [
    String(partition.partitionIndex),
    partition.leaderId < 0 ? "none" : String(partition.leaderId),
    String(partition.leaderEpoch),
    partition.replicaNodes.join(","),
    partition.isrNodes.join(",") || "-",
    String(offsets[i]?.start ?? "-"),
    String(offsets[i]?.end ?? "-"),
    offsets[i] === undefined ? "-" : String(offsets[i].end - offsets[i].start),
    ...(isTiered ? [String(offsets[i]?.local ?? "-")] : [])
  ])
  const columns = titles.map((title): Column => ({ title, align: "right" }))
  return [
    `Topic ${name}  id ${topic.topicId}${topic.isInternal ? "  internal" : ""}`,
    ...own.map((config) => `  ${config.name} = ${config.value ?? ""}`),
    ...own.flatMap(({ name, value }) => (name === IMPORT_SOURCE && value ? importingMessage(value) : [])),
    ...renderTable(columns, rows),
    ...moves.map((move) => `  ${nameOf(move)}  ${changeOf(move)}`)
  ]
}

interface TopicChange {
  readonly parts: ReadonlyArray<Prepared>
  /** The line to print afterward. */
  readonly done: string
}

/** Like `forEachTopic`, but plans for all topics first, so that no topic has changed if the answer is no. */
async function changeTopics(
  parsed: Parsed,
  planFor: (client: KafkaClient, name: string) => Effect.Effect<TopicChange, ClientError>
): Promise<number> {
  const program = Effect.fnUntraced(function* (client: KafkaClient) {
    const changes = new Map<string, TopicChange>()
    const names = new Set(parsed.arguments)
    const planAll = Effect.forEach(names, (name) =>
      planFor(client, name).pipe(
        Effect.map((change) => changes.set(name, change)),
        Effect.catch((error) => explainUnknownTopic(client, [name], error))
      )
    )
    const planning = yield* Effect.exit(names.size > 1 ? withOneSurvey(client, planAll) : planAll)
    const plans = [...changes.values()].flatMap(({ parts }) => parts.map(({ plan }) => plan))
    const step = plans.length === 0 ? "perform" : yield* confirm(parsed, plans)
    if (step === undefined) return yield* planning
    for (const [name, { parts, done }] of changes) {
      for (const part of parts) {
        if (part !== parts[0]) stderr.print(`The configs of ${name} have changed. Adding the partitions.`)
        yield* Effect.catch(part[step], (error) =>
          isExcused(parsed, error) ? Effect.void : explainUnknownTopic(client, [name], error)
        )
      }
      print(done)
    }
    return yield* planning
  })
  await withClient(parsed, program)
  return 0
}

const isExcused = (parsed: Parsed, { code }: ClientError): boolean =>
  code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && isSet(parsed, "if-exists")

export const remove = (parsed: Parsed): Promise<number> =>
  changeTopics(parsed, (client, name) =>
    planOf(deleteTopic, client, { call: "deleteTopic", topic: name }).pipe(
      Effect.map((part) => ({ parts: [part], done: `Topic ${name} deleted.` })),
      Effect.catch((error) =>
        isExcused(parsed, error)
          ? Effect.succeed({ parts: [], done: `Topic ${name} does not exist.` })
          : Effect.fail(error)
      )
    )
  )

/** Adds partitions, changes configs, or both. */
export function alter(parsed: Parsed): Promise<number> {
  const partitions = optionalInt(parsed, "partitions", 100_000, "a partition count")
  const set = Object.fromEntries(typedPairs(parsed, "config"))
  const reset = (parsed.flags.get("unset") ?? []).map((config) => config.trim())
  const hasConfigs = Object.keys(set).length + reset.length > 0
  if (partitions === undefined && !hasConfigs) {
    throw usage("Specify a change with --partitions N, --config NAME=VALUE or --unset NAME.")
  }
  return changeTopics(parsed, (client, name) =>
    Effect.gen(function* () {
      const change = { call: "alterConfigs", kind: "topic", name, set, reset } as const
      const configs = hasConfigs ? [yield* planOf(alterConfigs, client, change)] : []
      const growth = partitions
        ? [yield* planOf(addPartitions, client, { call: "addPartitions", topic: name, partitions })]
        : []
      const changed = [
        ...(partitions === undefined ? [] : [plural(partitions, "partition")]),
        ...Object.entries(configs[0]?.plan.change.set ?? {}).map(([config, value]) => `${config} = ${value}`),
        ...reset.map((config) => `the default ${config}`)
      ]
      return { parts: [...configs, ...growth], done: `Topic ${name} now has ${changed.join(", ")}.` }
    })
  )
}
