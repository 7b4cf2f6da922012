/**
 * `topic create | list | describe | alter | delete`, for any Kafka-compatible cluster.
 */

import { listReassignments, type Reassignment } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { END, LOCAL_START, PAGED, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { isPermitted } from "@chronik-effect/client/admin/Permitted.ts"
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
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import type { Prepared } from "@chronik-effect/plans/engine/Engine.ts"
import { withOneSurvey } from "@chronik-effect/plans/engine/Readers.ts"
import { mayFail } from "@chronik-effect/plans/engine/Rejections.ts"
import { readTogether } from "@chronik-effect/plans/engine/Together.ts"
import { alterConfigs } from "@chronik-effect/plans/kinds/ConfigKind.ts"
import {
  type Created,
  type Creation,
  createTopic,
  creationWarnings,
  validateCreation
} from "@chronik-effect/plans/kinds/TopicCreation.ts"
import { addPartitions, deleteTopic } from "@chronik-effect/plans/kinds/TopicKinds.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr, type Text } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, planOf, type ShownPlan, type Step, warnAboutFindings } from "../../connect/Confirm.ts"
import { textIfEmpty } from "../../connect/EmptyList.ts"
import { withClient } from "../../connect/WithClient.ts"
import { changeOf, nameOf } from "../../render/problems.ts"
import { type Column, renderTable } from "../../render/table.ts"
import { optionalInt, typedPairs } from "../../settings/ConfigFlags.ts"
import { changeEach, readEach } from "./ManyTopics.ts"

const namesOf = (parsed: Parsed): ReadonlyArray<string> => [...new Set(parsed.arguments)]

export async function create(parsed: Parsed): Promise<number> {
  const settings = {
    partitions: optionalInt(parsed, "partitions", 100_000, "a partition count"),
    replicationFactor: optionalInt(parsed, "replication-factor", 1_000, "a replication factor"),
    configs: Object.fromEntries(typedPairs(parsed, "config"))
  }
  const isPlanned = isSet(parsed, "dry-run") || creationWarnings(settings).length > 0
  if (isPlanned && (await planCreations(parsed, settings)) === undefined) return 0
  const json = isSet(parsed, "json")
  const createOne = (client: KafkaClient, topic: string) =>
    Effect.gen(function* () {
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
  const program = Effect.fnUntraced(function* (client: KafkaClient) {
    const names = namesOf(parsed)
    // The checks do not wait for a broker that is still starting.
    yield* client.retry(() => client.metadata([]))
    const validate = (topic: string): Effect.Effect<boolean, ClientError> =>
      Effect.catch(Effect.as(validateCreation(client, { ...settings, topic }), true), (error) =>
        error.kind === "broker" ? Effect.succeed(mayExist(parsed, error)) : Effect.fail(error)
      )
    // A validation does not know of the other new topics.
    const mayShare = names.length > 1 && collisionsAmong(names).size === 0
    const accepted = mayShare ? yield* readTogether(names.map(validate)) : []
    const steps = names.map((name, at) => ({
      name,
      isAccepted: accepted[at] === true,
      change: createOne(client, name)
    }))
    yield* changeEach(client, steps)
  })
  await withClient(parsed, program)
  return 0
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
    Effect.flatMap(readTogether(namesOf(parsed).map((topic) => planFor(client, topic))), (plans) =>
      confirm(parsed, plans)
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
    const moves = (yield* client.at(toAny(), listReassignments))?.filter((move) => move.topic === name) ?? []
    const configs = yield* Admin.topicConfigs(client, name)
    const isTiered = configs.some((config) => config.name === TIERED && booleanOf(config.value ?? ""))
    const queries = { start: START, ...(isTiered && { local: LOCAL_START }), end: END }
    const led = partitions.flatMap(({ partitionIndex: partition, leaderId }) =>
      leaderId < 0 ? [] : { topic: name, partition }
    )
    const logs = new Map((yield* readOffsets(client, led, queries, PAGED)).map((log, at) => [led[at]!.partition, log]))
    const offsets = partitions.map(({ partitionIndex }) => logs.get(partitionIndex))
    return { topic: { ...topic, partitions }, offsets, isTiered, configs, moves }
  })

const TOPIC_SOURCE = 1

export async function describe(parsed: Parsed): Promise<number> {
  const program = Effect.fnUntraced(function* (client: KafkaClient) {
    const { results, ending } = yield* readEach(client, namesOf(parsed), (name) =>
      Effect.map(describeTopic(client, name), (described) => renderTopic(name, described, isSet(parsed, "json")))
    )
    for (const text of results) print(text)
    yield* ending
  })
  await withClient(parsed, program)
  return 0
}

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
  /** Whether the user lacks a permission that the plans have not checked. */
  readonly isDenied?: boolean
  /** The line to print afterward. */
  readonly done: string
}

/** Plans for all topics first, so that no topic has changed if the answer is no. */
async function changeTopics(
  parsed: Parsed,
  planFor: (client: KafkaClient, name: string) => Effect.Effect<TopicChange, ClientError>
): Promise<number> {
  const program = Effect.fnUntraced(function* (client: KafkaClient) {
    const names = namesOf(parsed)
    const planAll = readEach(client, names, (name) => planFor(client, name))
    const { results: changes, ending } = yield* names.length > 1 ? withOneSurvey(client, planAll) : planAll
    const plans = changes.flatMap(({ parts }) => parts.map(({ plan }) => plan))
    const step = plans.length === 0 ? "perform" : yield* confirm(parsed, plans)
    if (step === undefined) return yield* ending
    const excused = (error: ClientError) => (isExcused(parsed, error) ? Effect.void : Effect.fail(error))
    const perform = Effect.fnUntraced(function* (name: string, { parts, done }: TopicChange) {
      for (const part of parts) {
        if (part !== parts[0]) stderr.print(`The configs of ${name} have changed. Adding the partitions.`)
        yield* Effect.catch(part[step], excused)
      }
      return done
    })
    // After a question, a stale plan must stop the later topics. Each change still has its own check, right before it.
    const isCurrent = ({ parts }: TopicChange) => Effect.isSuccess(Effect.forEach(parts, ({ check }) => check))
    const current = step === "apply" && changes.length > 1 ? yield* readTogether(changes.map(isCurrent)) : []
    const steps = changes.map((change, at) => ({
      name: names[at]!,
      isAccepted:
        current[at] !== false && !change.isDenied && !change.parts.some(({ plan }) => plan.findings.some(mayFail)),
      change: perform(names[at]!, change)
    }))
    yield* changeEach(client, steps)
    yield* ending
  })
  await withClient(parsed, program)
  return 0
}

const isExcused = (parsed: Parsed, { code }: ClientError): boolean =>
  code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && isSet(parsed, "if-exists")

export const remove = (parsed: Parsed): Promise<number> =>
  changeTopics(parsed, (client, name) =>
    planOf(deleteTopic, client, { call: "deleteTopic", topic: name }).pipe(
      // Apache Kafka cannot rehearse a deletion.
      Effect.zip(parsed.arguments.length > 1 ? isPermitted(client, Operation.DELETE, name) : Effect.succeed(true)),
      Effect.map(([part, mayDelete]) => ({ parts: [part], isDenied: !mayDelete, done: `Topic ${name} deleted.` })),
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
