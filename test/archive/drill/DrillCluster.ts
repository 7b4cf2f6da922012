/** Sets up the drill's secured cluster, and reads back what a restored one has. */

import assert from "node:assert/strict"
import { type AclAsked, type AdminApi, connectAdmin } from "@chronik-effect/admin/promises.ts"
import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import type { Nodes } from "../../support/cluster/Nodes.ts"
import { lastStableOffset, listOffset } from "../../support/Offsets.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import {
  ACCOUNTS,
  AUDITORS,
  COMPACTED,
  logOf,
  ORDERS,
  PARTITIONS,
  type Position,
  type Restored,
  TELLERS,
  type Tenant,
  WORKERS,
  type Written
} from "./History.ts"

export const USER = "shop"
export const PASSWORD = "drill-password-51c7"
/** The admin key and the cluster secret. */
export const SECRET = "drill-secret-0b6e92d4a7f3"

const QUOTA = { producer_byte_rate: 1_000_000 }
const COMPACTION = {
  "cleanup.policy": "compact",
  "segment.ms": "1000",
  "min.cleanable.dirty.ratio": "0.01",
  "delete.retention.ms": "1000"
}
const TIERING = { "remote.storage.enable": "true", "segment.ms": "300", "local.retention.ms": "300" }
const CONFIGS = { [ORDERS]: {}, [ACCOUNTS]: TIERING, [COMPACTED]: COMPACTION }

const schemaOf = (name: string): string => JSON.stringify({ type: "record", name, fields: [] })
const allow = (user: string, resourceType: AclAsked["resourceType"], resourceName: string): AclAsked => ({
  principal: `User:${user}`,
  operation: "all",
  resourceType,
  resourceName
})

export class DrillCluster {
  readonly nodes: Nodes
  readonly admin: AdminApi

  constructor(nodes: Nodes) {
    this.nodes = nodes
    this.admin = connectAdmin({ address: nodes.adminAddresses[0], key: SECRET })
  }

  /** Returns the lag in a node's metrics, or Infinity if the node knows none. */
  async statedLagMs(node: number): Promise<number> {
    const headers = { authorization: `Bearer ${SECRET}` }
    const page = await (await fetch(`http://${this.nodes.adminAddresses[node]}/metrics`, { headers })).text()
    const gauge = (name: string): number =>
      Number(new RegExp(`^chronik_archive_${name} (.+)`, "m").exec(page)?.[1] ?? assert.fail(`no metric ${name}`))
    return gauge("complete") === 1 ? gauge("lag_seconds") * 1_000 : Infinity
  }

  async setUp(): Promise<void> {
    const { admin } = this
    await admin.setPassword({ user: USER, password: PASSWORD })
    await admin.createAcls({
      acls: (["topic", "group", "transactional-id"] as const).map((type) => allow(USER, type, "*"))
    })
    for (const [topic, configs] of Object.entries(CONFIGS))
      await admin.createTopic({ topic, partitions: PARTITIONS.length, configs })
  }

  async addTenant(name: string): Promise<Tenant> {
    const { admin } = this
    await admin.setPassword({ user: name, password: PASSWORD })
    await admin.createAcls({ acls: [allow(name, "topic", ORDERS)] })
    await admin.alterQuotas({ entity: { user: name }, set: QUOTA })
    const { id } = await admin.registerSchema({ subject: name, schema: schemaOf(name) })
    return { name, schemaId: id, acknowledgedMs: performance.now() }
  }

  async checkState(tenants: ReadonlyArray<Tenant>): Promise<void> {
    for (const [name, expected] of Object.entries(CONFIGS)) {
      const configs = await this.admin.configs({ kind: "topic", name })
      assert.partialDeepStrictEqual(Object.fromEntries(configs.map(({ name, value }) => [name, value])), expected)
    }
    const quotas = await this.admin.quotas()
    for (const { name, schemaId } of tenants) {
      assert.deepEqual(quotas.find(({ entity }) => entity.user === name)?.values, QUOTA, `the quota of ${name}`)
      const { id, schema } = await this.admin.schemaVersion({ subject: name })
      assert.deepEqual([id, JSON.parse(schema).name], [schemaId, name], `the schema of ${name}`)
      const denial = await this.as(name, (client) =>
        Effect.andThen(client.topic(ORDERS), Effect.flip(client.topic(ACCOUNTS)))
      )
      assert.match(denial.message, /TOPIC_AUTHORIZATION_FAILED/)
    }
  }

  async read(): Promise<Restored> {
    const { subjects } = await this.admin.subjects({ limit: 10_000 })
    return { ...(await this.as(USER, readLogs)), subjects: new Set(subjects.map(({ subject }) => subject)) }
  }

  as<A, E>(user: string, call: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> {
    const login = { user, password: PASSWORD, mechanism: "SCRAM-SHA-256" } as const
    return Effect.runPromise(
      Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: this.nodes.bootstrap, login }), call))
    )
  }
}

const readLogs = Effect.fnUntraced(function* (client: KafkaClient) {
  const records: Array<Required<Written>> = []
  const ends = new Map<string, number>()
  const text = new TextDecoder()
  for (const topic of [ORDERS, ACCOUNTS, COMPACTED]) {
    for (const partition of PARTITIONS) {
      const end = yield* listOffset(client, topic, partition, LATEST)
      assert.equal(yield* lastStableOffset(client, topic, partition), end, `${topic} has an open transaction`)
      ends.set(logOf({ topic, partition }), end)
      for (const { key, value, offset } of yield* readPartition(client, topic, partition, 0, end))
        records.push({ topic, partition, offset, key: text.decode(key!), value: value && text.decode(value) })
    }
  }
  const positions: Array<Position> = []
  for (const group of [TELLERS, AUDITORS, WORKERS]) {
    const offsets = group === WORKERS ? yield* shareOffsets(client, group) : yield* groupOffsets(client, group)
    for (const { topic, partition, offset } of offsets) positions.push({ group, topic, partition, offset })
  }
  return { records, ends, positions }
})
