/** The state of a cluster, as a seed chooses it. */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { createTopic, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { retryTopicOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { AclAsked } from "@chronik-effect/core/admin/AccessRpcs.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import { Effect } from "effect"
import { listOffset } from "../../../support/Offsets.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { recordOf } from "../archive/ArchiveClients.ts"
import { DEAD_LETTERS, SHARE_GROUP, ShareWorld } from "../clients/ShareWorld.ts"
import { DAY_MS, HOUR_MS } from "../expiry/Ledger.ts"
import { partitionsOf } from "../ServerWiping.ts"
import type { Scene } from "../scenes/Scene.ts"
import { Writer } from "../scenes/Writer.ts"
import { type Configs, configsOf, configure } from "../tier/TierClients.ts"
import { Operator } from "./Operator.ts"

/** The node of a cluster of four that starts without replicas. */
export const SPARE = 4
export const TOPICS: ReadonlyArray<string> = ["events", "table", "tiered", "jobs", "mirrored"]
/** The share group counts twice, because it also holds records. */
export const GROUPS: ReadonlyArray<string> = ["billing", "audit", SHARE_GROUP, SHARE_GROUP]
export const USERS: ReadonlyArray<string> = ["alice", "bob"]
export const SUBJECTS: ReadonlyArray<string> = ["events-value", "table-value"]
export const RETRIES = retryTopicOf(SHARE_GROUP, "jobs")
export const WAITING = waitTopicOf("jobs")
/** Members and transactions outlast a run. */
const LONG_MS = 20 * DAY_MS

export const BROKER: Readonly<Record<string, string>> = {
  "log.retention.check.interval.ms": "300000",
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "10000",
  "transaction.max.timeout.ms": String(LONG_MS),
  "transaction.partition.verification.enable": "false",
  "group.consumer.max.session.timeout.ms": String(LONG_MS),
  "group.consumer.session.timeout.ms": String(LONG_MS),
  "group.share.max.session.timeout.ms": String(LONG_MS),
  "group.share.session.timeout.ms": String(LONG_MS),
  "authorizer.class.name": "standard",
  "super.users": "User:ANONYMOUS",
  "delegation.token.secret.key": "simulated"
}

const HELD: Configs = { "retention.unfinished": "keep", "retention.ms": DAY_MS, "segment.ms": 10 * HOUR_MS }

const ownConfigs = (random: Prng, topic: string): Configs =>
  ({
    table: { "cleanup.policy": random.pick(["compact", "compact,delete"]) },
    tiered: {
      "remote.storage.enable": true,
      "remote.log.delete.on.disable": true,
      "local.retention.ms": random.pick([1, 12]) * HOUR_MS
    },
    jobs: random.pick([HELD, HELD, {}]),
    [DEAD_LETTERS]: random.pick([HELD, {}])
  })[topic] ?? {}

export class SeededCluster extends Operator {
  readonly random: Prng
  schemaVersions = 0
  readonly #joined = new Set<string>()
  #writers = 0

  constructor(scene: Scene, seed: number) {
    super(scene)
    this.random = new Prng(seed)
    if (this.nodes.length === SPARE) this.stop(SPARE)
    this.call((admin) => admin.CreateAcls({ acls: [this.acl(), this.acl(), this.acl()] }))
    this.call((admin) => admin.AlterQuotas({ entity: { user: "alice" }, set: { producer_byte_rate: 5_000 } }))
    this.call((admin) =>
      admin.AlterConfigs({ kind: "group", name: SHARE_GROUP, set: { "share.auto.offset.reset": "earliest" } })
    )
    this.replenish()
    if (this.random.chance(0.5)) this.#join()
    this.settle()
  }

  some<A>(items: ReadonlyArray<A>): ReadonlyArray<A> {
    return this.random.shuffle([...items]).slice(0, this.random.between(1, items.length))
  }

  partitions(topic: string): ReadonlyArray<number> {
    return this.image.topic(topic)!.partitions.map(({ partition }) => partition)
  }

  acl(): AclAsked {
    return {
      principal: `User:${this.random.pick(USERS)}`,
      operation: this.random.pick(["read", "write"] as const),
      resourceType: "topic",
      resourceName: this.random.pick(["events", "*"])
    }
  }

  /** Creates what is missing, and moves the groups. */
  replenish(): void {
    const missing = [...TOPICS, RETRIES, WAITING, DEAD_LETTERS].filter((topic) => !this.image.topic(topic))
    for (const topic of missing) this.create(topic)
    const topic = this.random.pick(TOPICS.filter((name) => name !== "mirrored"))
    if (missing.includes(topic)) this.openTransaction(topic, { hangs: false })
    this.ask((kafka) =>
      Effect.all([
        this.#commit(kafka, "billing", this.some(TOPICS)),
        this.#commit(kafka, "audit", missing.includes("events") ? ["events"] : []),
        this.#commit(kafka, SHARE_GROUP, ["jobs", RETRIES])
      ])
    )
    if (missing.length > 0) this.call((admin) => admin.SyncArchive())
    this.clean()
  }

  create(name: string, assignments?: ReadonlyArray<ReadonlyArray<number>>): void {
    const { random } = this
    const partitions = name === WAITING ? 2 : TOPICS.includes(name) ? random.between(1, 2) : 1
    const replicationFactor = Math.min(3, this.image.liveBrokers().length)
    const configs = configsOf({
      "segment.ms": random.pick([1, 10 * HOUR_MS, 30 * HOUR_MS, 7 * DAY_MS]),
      ...random.pick<Configs>([{}, {}, { "retention.ms": -1 }, { "retention.ms": 3 * DAY_MS }]),
      ...ownConfigs(random, name)
    })
    const shape = assignments ? { assignments } : { partitions, replicationFactor }
    this.ask((kafka) => createTopic(kafka, { name, configs, ...shape }))
    this.write(name)
    if (name === "mirrored")
      this.ask((kafka) => configure(kafka, name, { "import.source": mirrorSource("mirror", "old", "id") }))
  }

  /** Writes up to nine days of records to each partition. A few are late. Every age is some hours and a half. */
  write(topic: string): void {
    const { random, scene } = this
    scene.until("the topic is known", () => this.image.topic(topic) !== undefined)
    const letter = { group: SHARE_GROUP, topic: "jobs", partition: "0", offset: "0" }
    const headers = Object.entries(topic === DEAD_LETTERS ? letter : {}).map(([key, value]) => ({
      key: DEAD_LETTER_HEADER_PREFIX + key,
      value: Buffer.from(value)
    }))
    const batches = this.partitions(topic).flatMap((partition) => {
      const hours = Array.from({ length: random.between(2, 7) }, () => random.below(random.pick([30, 100, 220])))
      return hours
        .sort((a, b) => b - a)
        .map((age) => {
          const timestamp = this.hosts.trueMs - (age + 0.5 + (random.chance(0.1) ? 50 : 0)) * HOUR_MS
          const record = () => ({
            ...recordOf(`k${random.below(5)}`, "x".repeat(random.below(200))),
            timestamp,
            headers
          })
          return { partition, records: Array.from({ length: random.between(1, 3) }, record) }
        })
    })
    this.ask((kafka) =>
      Effect.flatMap(makeProducer(kafka, { idempotent: false }), (producer) =>
        Effect.forEach(batches, ({ partition, records }) => producer.send(topic, partition, records))
      )
    )
  }

  /** Opens a transaction in partition 0, and returns its first offset. No coordinator knows one that hangs. */
  openTransaction(
    topic: string,
    { hangs, id = this.nextWriterId() }: { readonly hangs: boolean; readonly id?: string }
  ): number {
    const writer = new Writer(id, 1)
    const record = { ...recordOf("k0", "open"), timestamp: this.hosts.trueMs }
    return this.ask((kafka) =>
      Effect.tap(listOffset(kafka, topic, 0, LATEST), () =>
        Effect.andThen(writer.initialize(kafka, LONG_MS), (hangs ? writer.write : writer.send)(kafka, topic, record))
      )
    )
  }

  nextWriterId(): string {
    return `writer-${this.#writers++}`
  }

  /** Stops a node that every partition can spare, and may start a move that waits for it. */
  disturb(): void {
    const isNeeded = (node: number): boolean =>
      node === 1 || partitionsOf(this.image).some(({ replicas }) => replicas.includes(node) && replicas.length < 3)
    const ids = this.nodes.map(({ node }) => node)
    const down = ids.findLast((node) => !isNeeded(node))
    if (down === undefined || ids.length < 3) return
    this.stop(down)
    const topic = this.random.pick(TOPICS)
    const replicas = this.random.shuffle([down, ...this.some(ids.filter((node) => node !== down)).slice(0, 2)])
    if (this.random.chance(0.7)) this.ask((kafka) => reassign(kafka, topic, [0], replicas))
    this.pass(500)
  }

  #commit(kafka: KafkaClient, group: string, topics: ReadonlyArray<string>): Effect.Effect<void, ClientError> {
    const places = topics.flatMap((topic) => this.partitions(topic).map((partition) => ({ topic, partition })))
    const offsets = Effect.forEach(places, (place) =>
      Effect.map(listOffset(kafka, place.topic, place.partition, LATEST), (end) => ({
        ...place,
        offset: Math.min(this.random.below(end + 1), this.random.below(end + 1))
      }))
    )
    const store = group === SHARE_GROUP ? setShareOffsets : setGroupOffsets
    return places.length === 0 || this.#joined.has(group)
      ? Effect.void
      : Effect.flatMap(offsets, (all) => store(kafka, group, all))
  }

  /** Gives a group a member, which stays. */
  #join(): void {
    const groupId = this.random.pick(["audit", SHARE_GROUP])
    const member = { groupId, memberId: "member", memberEpoch: 0, rebalanceTimeoutMs: LONG_MS }
    const request = { ...member, subscribedTopicNames: ["events"], topicPartitions: [] }
    this.#joined.add(groupId)
    this.ask((kafka) =>
      groupId === SHARE_GROUP
        ? Effect.asVoid(new ShareWorld(this.scene.cluster, ["jobs"]).heartbeat(kafka, "member", 0))
        : Effect.asVoid(kafka.at(toGroup(groupId), (one) => one.request(ConsumerGroupHeartbeatApi, request)))
    )
  }
}
