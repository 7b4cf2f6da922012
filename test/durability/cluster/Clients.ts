/**
 * Producers and consumer groups on unmodified clients, as users run them, with their own topic.
 *
 * If the client gives up on a record, the producer continues with the next, and that record may or may not be in the
 * log. Every acknowledged record must be at its offset, no record may be duplicated, and each producer's records must
 * be in order. A group commits what it has read, and must never lose an acknowledged commit.
 */
import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Producer, stringSerializers } from "@platformatic/kafka"
import { Effect } from "effect"
import {
  type Cluster,
  type Contact,
  clientOptions,
  clusterOf,
  patienceOf,
  saslOptions
} from "../../support/cluster/Contact.ts"
import { readPartition } from "../../support/readPartition.ts"
import { withinMs } from "../../support/Until.ts"
import { CommitHistory, type FoundOffset, UnexplainedOffset } from "../CommitHistory.ts"
import { type GroupMember, kafkaJsMember, type MemberEvents, platformaticMember } from "../GroupMembers.ts"
import { commitsOf } from "./Commits.ts"
import { type Forget, forgetAll, Receipts } from "./Receipts.ts"

export const CLIENTS_TOPIC = "clients"
export const CLIENTS_PARTITIONS = 3
const GROUPS = { kafkajs: kafkaJsMember, platformatic: platformaticMember } as const
const MEMBERS = 2

/** The client waits as long for a paused node as for a busy one. After this time, a user would try another node. */
const SEND_MS_MAX = 3_000

const timeText = (): string => new Date().toISOString()

export class Clients {
  readonly #acknowledged = Array.from({ length: CLIENTS_PARTITIONS }, (_, i) => new Receipts(CLIENTS_TOPIC, i))
  /** By partition, what its producer did last. A group that reads nothing may have had nothing to read. */
  readonly #news: Array<{ acknowledged?: string; failed?: string; closed?: string }> = this.#acknowledged.map(
    () => ({})
  )
  readonly #cluster: Cluster
  readonly #groups: Groups
  /** The pause between two records of a producer. */
  readonly #paceMs: number

  constructor(contact: Contact, paceMs = 20, leavesSilentNodes = false) {
    this.#paceMs = paceMs
    this.#cluster = clusterOf(contact)
    this.#groups = new Groups(this.#cluster, leavesSilentNodes)
  }

  get acknowledged(): number {
    return this.#acknowledged.reduce((sum, one) => sum + one.count, 0)
  }

  get commits(): number {
    return this.#groups.commits
  }

  /** Runs the workload. Rejects at the first violation. */
  async run(stopped: AbortSignal): Promise<void> {
    this.#groups.join()
    try {
      await Promise.all(Array.from({ length: CLIENTS_PARTITIONS }, (_, i) => this.#produce(i, stopped)))
    } finally {
      await this.#groups.leave()
    }
  }

  /** Resolves when each group has read and committed new records from each partition. */
  flows(deadlineMs: number): Promise<void> {
    return this.#groups.flows(deadlineMs).catch((cause: unknown) => {
      throw new Error(`The groups have stopped. At ${timeText()}, the producers had ${JSON.stringify(this.#news)}`, {
        cause
      })
    })
  }

  checkCommits(): Promise<void> {
    return this.#groups.check()
  }

  /** Checks the records. Throws at the first violation. The producers may be running. */
  async verify(): Promise<Forget> {
    const forgets: Array<Forget> = []
    for (const [partition, receipts] of this.#acknowledged.entries()) {
      forgets.push(await receipts.audit(this.#cluster))
      const values = await readPartition(this.#cluster, CLIENTS_TOPIC, partition, { from: receipts.from })
      let last = -1
      for (let offset = receipts.from; offset < values.length; offset++) {
        const value = values[offset]
        if (value === undefined) throw new Error(`${CLIENTS_TOPIC}-${partition} has a gap at ${offset}`)
        if (Number(value) <= last) {
          throw new Error(`${value} is at ${partition}/${offset}, after ${last}: duplicated or out of order`)
        }
        last = Number(value)
      }
    }
    return forgetAll(forgets)
  }

  async #produce(partition: number, stopped: AbortSignal): Promise<void> {
    const bootstraps = this.#cluster.bootstrap.split(",")
    const patience = patienceOf(this.#cluster.login)
    const news = this.#news[partition]!
    for (let sent = 0, life = 0; !stopped.aborted; life++) {
      const producer = new Producer({
        clientId: `producer-${partition}`,
        // A paused node still accepts connections, so each new producer tries a different node first.
        bootstrapBrokers: bootstraps.map((_, i) => bootstraps[(i + life) % bootstraps.length]!),
        ...saslOptions(this.#cluster.login),
        idempotent: true,
        retries: 200,
        retryDelay: 20,
        timeout: patience * 1_000,
        requestTimeout: patience * 1_000,
        connectTimeout: patience * 1_000,
        metadataMaxAge: patience * 1_000,
        serializers: stringSerializers
      })
      try {
        while (!stopped.aborted) {
          const value = String(sent++)
          const sending = producer.send({ messages: [{ topic: CLIENTS_TOPIC, partition, value }], acks: -1 })
          const result = await withinMs(sending, patience * SEND_MS_MAX, "a send", { isExpected: true })
          const at = result.offsets?.[0]
          if (at === undefined) throw new Error("an acknowledgment without an offset")
          this.#acknowledged[partition]!.add(Number(at.offset), value)
          news.acknowledged = timeText()
          await new Promise((next) => setTimeout(next, this.#paceMs))
        }
      } catch (failure) {
        // The client gave up, so the record may or may not be in the log. A new producer continues with the next
        // record.
        news.failed = `${timeText()} ${String(failure)}`
      } finally {
        await producer.close(true).catch(() => undefined)
        news.closed = timeText()
      }
    }
  }
}

class Groups implements MemberEvents {
  commits = 0
  readonly #cluster: Cluster
  /** The highest offset is not always the right one, because a client may rewind by itself. */
  readonly #history = new CommitHistory()
  /** By group and partition. */
  readonly #committedMs = new Map<string, number>()
  #members: ReadonlyArray<GroupMember> = []
  readonly #leavesSilentNodes: boolean

  constructor(cluster: Cluster, leavesSilentNodes: boolean) {
    this.#leavesSilentNodes = leavesSilentNodes
    this.#cluster = cluster
  }

  join(): void {
    this.#members = Object.entries(GROUPS).flatMap(([groupId, member]) =>
      Array.from({ length: MEMBERS }, (_, i) =>
        member({
          name: `${groupId}-${i}`,
          ...this.#cluster,
          groupId,
          topic: CLIENTS_TOPIC,
          events: this,
          leavesSilentNodes: this.#leavesSilentNodes
        })
      )
    )
  }

  async leave(): Promise<void> {
    await Promise.allSettled(
      this.#members.map((member) => withinMs(member.stop(), 2 * SEND_MS_MAX, "leaving", { isExpected: true }))
    )
  }

  readonly committing: MemberEvents["committing"] = async (groupId, partition, offset, commit) => {
    await this.#history.commit(groupId, partition, offset, commit)
    this.commits++
    this.#committedMs.set(`${groupId}/${partition}`, performance.now())
  }

  async flows(deadlineMs: number): Promise<void> {
    const since = performance.now()
    const keys = Object.keys(GROUPS).flatMap((group) =>
      Array.from({ length: CLIENTS_PARTITIONS }, (_, partition) => `${group}/${partition}`)
    )
    for (;;) {
      const silent = keys.filter((key) => (this.#committedMs.get(key) ?? 0) <= since)
      if (silent.length === 0) return
      if (performance.now() - since > deadlineMs) {
        const logs = Object.keys(GROUPS).filter((group) => silent.some((key) => key.startsWith(group)))
        throw new Error(
          `groups read nothing from ${silent.join(", ")} for ${deadlineMs} ` +
            `ms\n${logs.map((group) => this.#logsOf(group)).join("\n")}`
        )
      }
      await new Promise((next) => setTimeout(next, 10))
    }
  }

  #logsOf(group: string): string {
    return this.#members
      .filter(({ groupId }) => groupId === group)
      .map(({ name, log }) => [`==== ${name}`, ...log.slice(-50)].join("\n"))
      .join("\n")
  }

  /** Checks that no commit acknowledged before this call is lost. */
  async check(): Promise<void> {
    try {
      await this.#history.check(() => this.#offsets())
    } catch (error) {
      if (!(error instanceof UnexplainedOffset)) throw error
      const { group, partition } = error.found
      throw new Error(
        `${error.message}. Its log:\n${await commitsOf(this.#cluster, group, partition)}\n${this.#logsOf(group)}`
      )
    }
  }

  async #offsets(): Promise<ReadonlyArray<FoundOffset>> {
    const found = await Effect.runPromise(
      Effect.scoped(
        Effect.gen({ self: this }, function* () {
          const client = yield* makeKafkaClient({ ...clientOptions(this.#cluster), clientId: "groups" })
          return yield* Effect.forEach(Object.keys(GROUPS), (group) =>
            Effect.map(groupOffsets(client, group), (offsets) => [group, offsets] as const)
          )
        })
      )
    )
    return found.flatMap(([group, offsets]) =>
      Array.from({ length: CLIENTS_PARTITIONS }, (_, partition) => ({
        group,
        partition,
        offset: offsets.find((one) => one.partition === partition)?.offset ?? -1
      }))
    )
  }
}
