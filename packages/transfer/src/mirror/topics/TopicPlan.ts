/** The topics' part of the plan: their sizes, what will differ, and what is in the way. It changes nothing. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ConnectionPurpose, type KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { fewReplicasWarning, hasFewReplicas } from "@chronik-effect/client/health/FewReplicas.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MIRROR_TOPIC, SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { type Configs, createCopies, describeAt } from "../../import/TopicRequests.ts"
import { pollBounds } from "../source/Bounds.ts"
import { planTimestamps } from "../source/Timestamps.ts"
import type { Mirror, PlanPart } from "../state/Mirror.ts"
import { aboutTopics, failureOf, type MirrorReason } from "../state/MirrorReason.ts"
import type { Side } from "../state/Sides.ts"
import { PINNED } from "./TopicConfigs.ts"
import { type Survey, surveyTopics, type Wanted } from "./TopicSurvey.ts"
import { brokerConfigs } from "./TopicTarget.ts"

export interface TopicRow {
  readonly name: string
  readonly state: Wanted["state"] | "moved"
  readonly partitions: number
  /** The number of offsets in the source, including gaps. Null if unknown. */
  readonly offsets: number | null
  /** The size of one replica on the source's disks. Null if unknown. */
  readonly bytes: number | null
}

interface Disks {
  /** The size of each partition's largest replica. */
  readonly bytes: (topic: Pick<TopicRow, "name" | "partitions">) => number | null
  readonly free: number | null
  readonly isEphemeral: boolean
}

const TESTED_REPLICAS_PER_NODE = 10_000
const BROKER_DEFAULTS = [
  "auto.create.topics.enable",
  "num.partitions",
  "log.cleaner.enable",
  "delete.topic.enable",
  "transaction.max.timeout.ms",
  "transactional.id.expiration.ms",
  "producer.id.expiration.ms",
  "offsets.retention.minutes",
  "offset.metadata.max.bytes",
  "group.min.session.timeout.ms",
  "group.max.session.timeout.ms",
  "group.max.size",
  "group.consumer.session.timeout.ms",
  "group.consumer.max.size",
  "group.share.delivery.count.limit",
  "group.share.record.lock.duration.ms",
  "group.share.max.size",
  "connections.max.idle.ms",
  "connections.max.reauth.ms"
]
const ON_COPY = ["Read", "Write", "Delete", "Alter", "DescribeConfigs", "AlterConfigs"]

const bitOf = (operation: string): number =>
  1 << Operation[operation.replace("Configs", "_Configs").toUpperCase() as keyof typeof Operation]

const sum = <A>(all: ReadonlyArray<A>, of: (one: A) => number): number => all.reduce((total, one) => total + of(one), 0)

/** Returns null if the value of a partition is unknown. */
function overPartitions(partitions: number, of: (partition: number) => number | undefined): number | null {
  const total = sum([...Array(partitions).keys()], (partition) => of(partition) ?? Number.NaN)
  return Number.isNaN(total) ? null : total
}

/** Returns one line per distinct note, with its topics. */
function grouped(notes: ReadonlyArray<readonly [topic: string, note: string]>): ReadonlyArray<string> {
  return Array.from(
    Map.groupBy(notes, ([, note]) => note),
    ([note, all]) =>
      aboutTopics(
        all.map(([name]) => name),
        note
      )
  )
}

export const differencesOf = (topics: ReadonlyArray<Wanted>, nodes: number): ReadonlyArray<string> => [
  ...grouped(topics.flatMap(({ name, notes }) => notes.map((note) => [name, note] as const))),
  ...[1, 2].flatMap((replicas) => {
    const names = topics.flatMap(({ name, replicationFactor }) => (replicationFactor === replicas ? name : []))
    return names.length > 0 && hasFewReplicas(replicas, nodes) ? fewReplicasWarning(names, replicas, nodes) : []
  })
]

/** Fails if the target is the source, or cannot have mirrored topics. */
export const planTopics = Effect.fnUntraced(function* (
  mirror: Mirror
): Effect.fn.Return<PlanPart & { readonly topics: ReadonlyArray<TopicRow> }, ClientError> {
  const { source, target } = mirror
  const survey = yield* surveyTopics(mirror, new Map(), undefined, true)
  const { wanted, moved } = survey
  const all = [...wanted, ...moved.map((topic) => ({ ...topic, state: "moved" as const }))]
  const [there, here] = [yield* readDisks(source), yield* readDisks(target)]
  const bounds = yield* pollBounds(source, all)
  const topics = all.map(({ name, state, partitions }): TopicRow => {
    const offsets = overPartitions(partitions, (at) => {
      const found = bounds(name, at)
      return "end" in found ? found.end - found.start : undefined
    })
    return { name, state, partitions, offsets, bytes: there.bytes({ name, partitions }) }
  })
  const names = wanted.map(({ name }) => name)
  const fresh = wanted.filter(({ state }) => state === "new")
  const problems: Array<MirrorReason> = [
    ...survey.problems,
    ...(yield* lackedPermissions(source, "source", names, ["Read"])),
    ...(yield* lackedPermissions(target, "target", names, ON_COPY)),
    ...(yield* lackedPermissions(target, "target", [MIRROR_TOPIC], ["Read", "Write"])),
    ...(yield* createCopies(target, fresh, true)).map(
      ([topic, error]): MirrorReason => ({ _tag: "topic-change-rejected", topic, ...failureOf(error) })
    )
  ]
  const needed = sum(wanted, (one) =>
    one.isTiered ? 0 : Math.max(0, (there.bytes(one) ?? 0) - (here.bytes(one) ?? 0)) * one.replicationFactor
  )
  if (here.free !== null && needed > here.free)
    problems.push({ _tag: "target-too-small", neededBytes: needed, freeBytes: here.free })
  const differences = [
    ...surveyDifferences(survey),
    ...(yield* planTimestamps(source, wanted)),
    ...(yield* clusterDifferences(mirror))
  ]
  if (topics.length + problems.length === 0)
    differences.push("There is no topic to mirror. Check that --from is the old cluster, and -b the new one.")
  if (here.isEphemeral)
    differences.push("The target runs with --ephemeral, and loses all data when it stops. Use it only for a trial.")
  if (here.free === null || topics.some(({ bytes }) => bytes === null))
    differences.push(
      `The ${here.free === null ? "target" : "source"} does not report its disk usage, so check that the copies fit the target's disks.`
    )
  const counts = { topics: wanted.length, partitions: sum(wanted, ({ partitions }) => partitions) }
  return { topics, counts, differences, problems }
})

function surveyDifferences({ wanted, leftOut, target }: Survey): ReadonlyArray<string> {
  // Naming this topic would suggest that the group offsets are lost.
  const notes = leftOut
    .filter((name) => name !== "__consumer_offsets")
    .map((name): [string, string] => [
      name,
      name === SCHEMAS_TOPIC
        ? "Left out, because the target's schema registry owns this topic. --from-schema-registry copies the schemas."
        : "Left out as internal to the source."
    ])
  for (const { name, state, isSourceTiered } of wanted) {
    if (state === "empty") notes.push([name, "The empty topic in the target becomes the copy, and rejects producers."])
    if (isSourceTiered)
      notes.push([name, "The size lacks the records in the source's remote storage, which are copied too."])
  }
  const lines = [...differencesOf(wanted, target.nodes), ...grouped(notes)]
  const replicas = Math.ceil(sum(wanted, (one) => one.partitions * one.replicationFactor) / target.nodes)
  if (replicas > TESTED_REPLICAS_PER_NODE)
    lines.push(
      `Each node of the target gets about ${replicas} replicas, but is tested with only ${TESTED_REPLICAS_PER_NODE}. Consider more nodes.`
    )
  return lines
}

const readDisks = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<Disks, ClientError> {
  // A hosted source may never respond to this, which must not hold up other requests.
  const responses = yield* ifOffered(
    askingFirst(client.atResponding((at) => at.request(DescribeLogDirsApi, { topics: null })))
  ).pipe(Effect.provideService(ConnectionPurpose, "sizes"))
  const directories = responses?.results.flatMap(({ results }) => results) ?? []
  const sizes = new Map<string, number>()
  for (const { name, partitions } of directories.flatMap(({ topics }) => topics)) {
    for (const { partitionIndex: at, partitionSize } of partitions)
      sizes.set(`${name} ${at}`, Math.max(partitionSize, sizes.get(`${name} ${at}`) ?? 0))
  }
  const isKnown =
    responses?.failures.length === 0 &&
    directories.length > 0 &&
    directories.every(({ usableBytes }) => usableBytes >= 0)
  return {
    bytes: ({ name, partitions }) => overPartitions(partitions, (at) => sizes.get(`${name} ${at}`)),
    isEphemeral: directories.some(({ logDir, usableBytes }) => logDir === "/ephemeral" && usableBytes < 0),
    free: isKnown ? sum(directories, ({ usableBytes }) => usableBytes) : null
  }
})

const lackedPermissions = Effect.fnUntraced(function* (
  client: KafkaClient,
  side: Side,
  names: ReadonlyArray<string>,
  needed: ReadonlyArray<string>
): Effect.fn.Return<ReadonlyArray<MirrorReason>, ClientError> {
  const topics = yield* client.at(toAny(), (connection) => describeAt(connection, names))
  const lacking = topics.flatMap(({ name, errorCode, topicAuthorizedOperations: bits }) => {
    // A topic that the user can see allows at least Describe, so no bits mean that the broker does not report them.
    const lacked = needed.filter(
      (key) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED || (bits > 0 && !(bits & bitOf(key)))
    )
    return lacked.length === 0 ? [] : [{ name: name!, lacked }]
  })
  return Array.from(Map.groupBy(lacking, ({ lacked }) => lacked.join()).values(), (all) => ({
    _tag: "permissions-missing",
    side,
    topics: all.map(({ name }) => name),
    operations: all[0]!.lacked
  }))
})

/** Returns the broker configs that applications rely on, each under its most precise name. */
const defaultsOf = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<Configs, ClientError> {
  const configs = (yield* brokerConfigs(client, yield* client.anyNodeId())) ?? {}
  const families = [
    ...BROKER_DEFAULTS.map((name) => [{ name, factor: 1 }]),
    ...PINNED.map((name) => TOPIC_CONFIGS.get(name)!.synonyms)
  ]
  return Object.fromEntries(
    families.flatMap((family) => {
      const set = family.find(({ name }) => name in configs)
      if (set === undefined) return []
      const value = configs[set.name]!
      return [[family[0]!.name, set.factor === 1 ? value : `${Math.max(-1, Number(value) * set.factor)}`]]
    })
  )
})

const clusterDifferences = Effect.fnUntraced(function* ({
  source,
  target
}: Mirror): Effect.fn.Return<ReadonlyArray<string>, ClientError> {
  const [there, here] = [yield* defaultsOf(source), yield* defaultsOf(target)]
  const lines = Object.keys(there)
    .filter((name) => name in here && here[name] !== there[name])
    .map(
      (name) =>
        `The broker config ${name} is ${there[name]} in the source, but ${here[name]} in the target. Change the target if new topics or clients rely on it.`
    )
  for (const [side, configs] of Object.entries({ source: there, target: here })) {
    if (Object.keys(configs).length === 0)
      lines.push(
        `The ${side} does not report its broker configs, so topics that you create after the cutover may get other defaults.`
      )
  }
  return lines
})
