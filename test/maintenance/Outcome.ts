/** What a procedure has left in a cluster, without what may differ between two right runs, such as ids and placement. */
import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { roleOf } from "@chronik-effect/core/model/TopicRoles.ts"
import { expect } from "vitest"
import { ask } from "../durability/cluster/Cluster.ts"
import { type Cluster, PATIENCE } from "./Cluster.ts"

/** The value of the records that a state writes. The state checks them itself. */
export const STATE_VALUE = '"of the state"'

export interface TopicOutcome {
  /** The number of replicas of each partition. */
  readonly replicas: ReadonlyArray<number>
  readonly configs: Readonly<Record<string, string>>
  /** The sorted values. The queue deletes from its own topics at its own pace, so they have none. */
  readonly records?: ReadonlyArray<string | null>
}

export interface Outcome {
  readonly topics: Readonly<Record<string, TopicOutcome>>
  /** The numbers of replicas that occur in Kafka's internal topics, which a procedure may be the first to need. */
  readonly internalReplicas: ReadonlySet<number>
  /** The committed offsets of the procedure's group, by `topic-partition`. */
  readonly committed: Readonly<Record<string, number | null>>
  /** What the procedure itself has returned. */
  readonly result: unknown
}

export const readersOf = (topic: string): string => `readers-of-${topic}`

export async function recordsOf(
  { admin }: Cluster,
  topic: string
): Promise<ReadonlyArray<{ readonly value: string | null }>> {
  const records = []
  for await (const record of admin.records({ topic })) records.push(record)
  return records
}

async function topicOutcome(cluster: Cluster, topic: string): Promise<TopicOutcome> {
  const { partitions, configs } = await cluster.admin.topic({ topic })
  const shape = { replicas: partitions.map(({ replicas }) => replicas.length), configs }
  if (roleOf(topic) !== undefined) return shape
  const values = (await recordsOf(cluster, topic)).map(({ value }) => value)
  return { ...shape, records: values.filter((value) => value !== STATE_VALUE).sort() }
}

/** Describes every topic whose name contains that of the procedure's topic. */
export async function outcomeOf(cluster: Cluster, topic: string, result: unknown): Promise<Outcome> {
  const { admin } = cluster
  const listed = await ask(cluster.site.node(1).bootstrap, listTopics, PATIENCE.timeout)
  const named = (part: string) => listed.filter(({ name }) => name!.includes(part))
  const topics: Record<string, TopicOutcome> = {}
  for (const { name } of named(topic)) topics[name!] = await topicOutcome(cluster, name!)
  const internalPartitions = named("__").flatMap(({ partitions }) => partitions)
  const internalReplicas = new Set(internalPartitions.map(({ replicaNodes }) => replicaNodes.length))
  const group = readersOf(topic)
  const { groups, findings } = await admin.groups({ search: group })
  expect(findings).toBeUndefined()
  const positions = groups.length === 0 ? [] : (await admin.group({ group })).positions
  const committed = Object.fromEntries(positions.map((one) => [`${one.topic}-${one.partition}`, one.committed]))
  return { topics, internalReplicas, committed, result }
}

/** Waits until the coordinator has looked for expired offsets. That check also deletes a group without offsets. */
export async function untilOffsetsChecked({ admin }: Cluster, topic: string): Promise<void> {
  const group = "without-offsets"
  await admin.resetGroup({ group, to: "earliest", topics: [{ topic }] })
  await admin.deleteOffsets({ group, topic })
  await expect.poll(() => admin.groups({ search: group }), PATIENCE).toEqual({ groups: [], leftOut: 0 })
}
