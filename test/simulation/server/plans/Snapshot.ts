/** Everything that a change could alter, as facts with a path, such as `topics/events/0/start`. It uses no code of a plan. */
import { listGroups, lookUpGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { scan } from "@chronik-effect/client/jobs/Pages.ts"
import type { Change } from "@chronik-effect/core/admin/PlanRpcs.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { hasRole, SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { Effect, HashMap, Result } from "effect"
import { DEAD_LETTERS, SHARE_GROUP } from "../clients/ShareWorld.ts"
import { type SeededCluster, SUBJECTS } from "./SeededCluster.ts"

export type Fact = string | number
type Facts = Map<string, Fact>

export const nodesIn = (fact: Fact | undefined): ReadonlyArray<number> => String(fact).split(",").map(Number)

export interface Log {
  readonly partition: number
  readonly start: number
  readonly end: number
}

export class Snapshot {
  readonly facts: Facts = new Map()
  readonly image: MetadataImage
  readonly timeMs: number
  /** The subscribed topics of each group that has members. */
  readonly subscriptions = new Map<string, ReadonlyArray<string>>()
  /** The effective configs of `topic/NAME`, `group/NAME` and `broker/`. */
  readonly configs = new Map<string, ReadonlyMap<string, string | null>>()

  /** What is costly to read is read only for the call that it concerns. */
  constructor(world: SeededCluster, call: Change["call"]) {
    const { facts } = this
    this.image = world.image
    this.timeMs = world.hosts.trueMs
    const { topicsByName, brokers, ...fields } = this.image.fields
    for (const [name, value] of Object.entries(fields)) if (!BOOKKEEPING.includes(name)) flatten(facts, name, value)
    for (const node of brokers.keys()) facts.set(`nodes/${node}`, "registered")
    if (call === "alterConfigs") this.#readConfigs(world)
    if (call === "updateFeature")
      for (const { feature, level } of world.call((admin) => admin.Features())) facts.set(`features/${feature}`, level)
    readTopics(world, facts)
    world.ask((kafka) => readGroups(kafka, this))
    if (call === "discard")
      for (const { id } of world.call((admin) => admin.Jobs({ group: SHARE_GROUP, limit: 100 })).dead.jobs)
        facts.set(`topics/${DEAD_LETTERS}/dead/${id}`, "listed")
    if (this.image.topic(SCHEMAS_TOPIC)) readSchemas(world, facts)
  }

  #readConfigs(world: SeededCluster): void {
    const topics = [...this.image.topics()].map(({ name }) => ({ kind: "topic", name }) as const)
    for (const { kind, name } of [
      ...topics,
      { kind: "group", name: SHARE_GROUP },
      { kind: "broker", name: "" }
    ] as const) {
      const values = world.call((admin) => admin.Configs({ kind, name: name || "1" }))
      this.configs.set(`${kind}/${name}`, new Map(values.map((one) => [one.name, one.value])))
    }
  }

  get(path: string): Fact | undefined {
    return this.facts.get(path)
  }

  /** Returns the paths at or below a path. */
  under(path: string): ReadonlyArray<string> {
    return [...this.facts.keys()].filter((one) => `${one}/`.startsWith(`${path}/`))
  }

  /** A partition without a leader has none. */
  logs(topic: string): ReadonlyArray<Log> {
    return (this.image.topic(topic)?.partitions ?? []).flatMap(({ partition }) => {
      const [start, end] = ["start", "end"].map((name) => this.get(`topics/${topic}/${partition}/${name}`))
      return start === undefined ? [] : [{ partition, start: Number(start), end: Number(end) }]
    })
  }

  /** Counts by offsets, as plans do. */
  size(topic: string): number {
    return this.logs(topic).reduce((sum, { start, end }) => sum + end - start, 0)
  }
}

/** The other fields of the metadata image are facts, including any new one. */
const BOOKKEEPING: ReadonlyArray<string> = [
  ...["offset", "topicsById", "normalizedNames", "variables", "nextProducerId", "nextLogId"],
  ...["commands", "commandIds", "firstCommand"]
]

function flatten(facts: Facts, path: string, value: unknown): void {
  if (value instanceof Uint8Array) facts.set(path, Buffer.from(value).toString("hex"))
  else if (typeof value !== "object" || value === null) facts.set(path, String(value))
  else {
    const entries = value instanceof Map || HashMap.isHashMap(value) ? [...value] : Object.entries(value)
    for (const [key, inner] of entries) flatten(facts, `${path}/${key}`, inner)
  }
}

/** The groups, the dead jobs and the schemas stand for the records of these topics. */
export const holdsState = (topic: string): boolean =>
  hasRole(topic, "offsets", "transactions", "share-state", "schemas", "redrive")

function readTopics(world: SeededCluster, facts: Facts): void {
  const { image, scene } = world
  const ranges = [...image.topics()].flatMap(({ name: topic, topicId, partitions, configs }) => {
    facts.set(`topics/${topic}/id`, topicId)
    facts.set(`topics/${topic}/partitions`, partitions.length)
    flatten(facts, `topics/${topic}/configs`, configs)
    return partitions.flatMap(({ partition, replicas, target, leader }) => {
      const path = `topics/${topic}/${partition}`
      facts.set(`${path}/replicas`, (target.length > 0 ? target : replicas).join())
      if (leader < 0 || holdsState(topic)) return []
      const log = scene.partition(scene.leaderOf(topic, partition), topic, partition)!
      facts.set(`${path}/start`, log.logStartOffset)
      facts.set(`${path}/end`, log.highWatermark)
      if (log.lastStableOffset < log.highWatermark) facts.set(`${path}/open`, log.lastStableOffset)
      return [{ topic, topicId, partition, from: log.logStartOffset, end: log.lastStableOffset }]
    })
  })
  world.ask((kafka) =>
    scan(kafka, ranges, ({ offset, timestamp }, { topic, partition }) =>
      facts.set(`topics/${topic}/${partition}/records/${offset}`, timestamp)
    )
  )
}

const readGroups = Effect.fnUntraced(function* (kafka: KafkaClient, { facts, subscriptions }: Snapshot) {
  for (const { groupId, groupType } of yield* listGroups(kafka)) {
    const isShare = groupType === "share"
    facts.set(`groups/${groupId}/type`, isShare ? "share" : "consumer")
    for (const { topic, partition, offset } of yield* storedOffsets(kafka, { groupId, isShare }))
      facts.set(`groups/${groupId}/offsets/${topic}/${partition}`, offset)
    const group = yield* lookUpGroup(kafka, groupId)
    if (group?.members.length) subscriptions.set(groupId, group.subscribed)
  }
})

function readSchemas(world: SeededCluster, facts: Facts): void {
  for (const subject of SUBJECTS) {
    const found = Result.getOrUndefined(world.attempt((admin) => admin.Subject({ subject })))
    for (const version of found?.versions ?? []) facts.set(`subjects/${subject}/versions/${version}`, "registered")
    if (found) facts.set(`subjects/${subject}/compatibility`, found.compatibility)
  }
}
