/**
 * Producers and consumer groups as users run them, by unmodified clients, on a topic of their own.
 *
 * A producer gives a record up when its client does, and goes on with the next one: the record may be there or not. What was
 * acknowledged lies at its offset, nothing lies twice, and each producer's records are in their order. A group commits what it has
 * read, and never finds less than what was acknowledged.
 */
import { groupOffsets } from "@chronik-effect/server/client/kafka/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/server/client/kafka/KafkaClient.ts"
import { Producer, stringSerializers } from "@platformatic/kafka"
import { Effect } from "effect"
import { CommitHistory, type FoundOffset, UnexplainedOffset } from "../CommitHistory.ts"
import { type GroupMember, kafkaJsMember, type MemberEvents, platformaticMember } from "../GroupMembers.ts"
import { readPartition } from "../readPartition.ts"
import { commitsOf } from "./Commits.ts"

export const CLIENTS_TOPIC = "clients"
export const CLIENTS_PARTITIONS = 3
const GROUPS = { kafkajs: kafkaJsMember, platformatic: platformaticMember } as const
const MEMBERS = 2
/** Between two records of a producer. */
const PACE_MS = 20

/** The client waits for a node that was stopped as long as for one that is busy; a user would look for another one. */
const SEND_MS_MAX = 3_000

const withinMs = async <A>(promise: Promise<A>, ms: number): Promise<A> => {
  promise.catch(() => undefined)
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no answer for ${ms} ms`)), ms)
  })
  return await Promise.race([promise, late]).finally(() => clearTimeout(timer))
}

export class Clients {
  /** By partition, offset to value. */
  readonly #acknowledged = Array.from({ length: CLIENTS_PARTITIONS }, () => new Map<number, string>())
  readonly #bootstraps: ReadonlyArray<string>
  readonly #groups: Groups

  constructor(bootstraps: ReadonlyArray<string>) {
    this.#bootstraps = bootstraps
    this.#groups = new Groups(bootstraps.join(","))
  }

  get acknowledged(): number {
    return this.#acknowledged.reduce((sum, one) => sum + one.size, 0)
  }

  get commits(): number {
    return this.#groups.commits
  }

  /** Rejects with the first broken promise. */
  async run(stopped: AbortSignal): Promise<void> {
    this.#groups.join()
    try {
      await Promise.all(Array.from({ length: CLIENTS_PARTITIONS }, (_, i) => this.#produce(i, stopped)))
    } finally {
      await this.#groups.leave()
    }
  }

  /** Until each group has read and committed something new of each partition. */
  flows(deadlineMs: number): Promise<void> {
    return this.#groups.flows(deadlineMs)
  }

  checkCommits(): Promise<void> {
    return this.#groups.check()
  }

  /** Throws with a sentence that names the first broken promise. */
  async verify(): Promise<void> {
    for (let partition = 0; partition < CLIENTS_PARTITIONS; partition++) {
      const values = await readPartition(this.#bootstraps.join(","), CLIENTS_TOPIC, partition)
      let last = -1
      for (const [offset, value] of values.entries()) {
        if (value === undefined) throw new Error(`${CLIENTS_TOPIC}-${partition} has a hole at ${offset}`)
        if (Number(value) <= last) {
          throw new Error(`${value} lies at ${partition}/${offset}, behind ${last}: doubled or out of order`)
        }
        last = Number(value)
      }
      for (const [offset, value] of this.#acknowledged[partition]!) {
        if (values[offset] === value) continue
        throw new Error(`${value} was acknowledged at ${partition}/${offset}; there is ${values[offset] ?? "nothing"}`)
      }
    }
  }

  async #produce(partition: number, stopped: AbortSignal): Promise<void> {
    for (let sent = 0, life = 0; !stopped.aborted; life++) {
      const producer = new Producer({
        clientId: `producer-${partition}`,
        // Who was stopped still takes connections: the next one is asked first by the next producer.
        bootstrapBrokers: this.#bootstraps.map((_, i) => this.#bootstraps[(i + life) % this.#bootstraps.length]!),
        idempotent: true,
        retries: 200,
        retryDelay: 20,
        timeout: 1_000,
        requestTimeout: 1_000,
        connectTimeout: 1_000,
        metadataMaxAge: 1_000,
        serializers: stringSerializers
      })
      try {
        while (!stopped.aborted) {
          const value = String(sent++)
          const sending = producer.send({ messages: [{ topic: CLIENTS_TOPIC, partition, value }], acks: -1 })
          const result = await withinMs(sending, SEND_MS_MAX)
          const at = result.offsets?.[0]
          if (at === undefined) throw new Error("an acknowledgement without an offset")
          this.#acknowledged[partition]!.set(Number(at.offset), value)
          await new Promise((next) => setTimeout(next, PACE_MS))
        }
      } catch {
        // Given up by the client: the record may be there or not. A new producer goes on with the next one.
      } finally {
        await producer.close(true).catch(() => undefined)
      }
    }
  }
}

class Groups implements MemberEvents {
  commits = 0
  readonly #bootstrap: string
  /** Not the greatest offset counts: a client may go back by itself. */
  readonly #history = new CommitHistory()
  /** By group and partition. */
  readonly #committedMs = new Map<string, number>()
  #members: ReadonlyArray<GroupMember> = []

  constructor(bootstrap: string) {
    this.#bootstrap = bootstrap
  }

  join(): void {
    this.#members = Object.entries(GROUPS).flatMap(([groupId, member]) =>
      Array.from({ length: MEMBERS }, (_, i) =>
        member({ name: `${groupId}-${i}`, bootstrap: this.#bootstrap, groupId, topic: CLIENTS_TOPIC, events: this })
      )
    )
  }

  async leave(): Promise<void> {
    await Promise.allSettled(this.#members.map((member) => withinMs(member.stop(), 2 * SEND_MS_MAX)))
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
          `groups read nothing of ${silent.join(", ")} for ${deadlineMs} ms\n${logs.map((group) => this.#logsOf(group)).join("\n")}`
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

  /** What was acknowledged before the question is there. */
  async check(): Promise<void> {
    try {
      await this.#history.check(() => this.#offsets())
    } catch (error) {
      if (!(error instanceof UnexplainedOffset)) throw error
      const { group, partition } = error.found
      throw new Error(
        `${error.message}. Its log:\n${await commitsOf(this.#bootstrap, group, partition)}\n${this.#logsOf(group)}`
      )
    }
  }

  async #offsets(): Promise<ReadonlyArray<FoundOffset>> {
    const found = await Effect.runPromise(
      Effect.scoped(
        Effect.gen({ self: this }, function* () {
          const client = yield* makeKafkaClient({ bootstrap: this.#bootstrap, clientId: "groups" })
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
