/**
 * Consumer groups on a single node that is killed. No member may hang, and no committed offset may be lost.
 *
 * Members of several groups (two unmodified clients and one consumer protocol client) join, leave and commit while a
 * producer writes to every partition. At a random moment, the broker is killed and restarted on its port. Then every
 * group must consume every partition again in time, the commits must explain the committed offsets (`CommitHistory`),
 * and leaving members must be gone within `LEAVING_MS_MAX`. In some rounds, all members leave right after the restart.
 */
import { setTimeout as pause } from "node:timers/promises"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { type Admin, Kafka, logLevel, type Producer } from "kafkajs"
import type { BrokerProcess } from "../../support/BrokerProcess.ts"
import { Peer } from "../../support/raw/Peer.ts"
import { CommitHistory, type FoundOffset } from "../CommitHistory.ts"
import { consumerProtocolMember } from "../ConsumerProtocolMember.ts"
import { quantile } from "../cluster/Outages.ts"
import { type GroupMember, kafkaJsMember, type MemberEvents, platformaticMember } from "../GroupMembers.ts"
import type { Load, Round, Run, Totals, Workload } from "./Workload.ts"

/**
 * Each group uses one client, because the clients have no assignor in common. delta uses the consumer protocol
 * (KIP-848).
 */
const CLIENTS = {
  alpha: kafkaJsMember,
  beta: platformaticMember,
  gamma: kafkaJsMember,
  delta: consumerProtocolMember
} as const
const GROUPS = ["alpha", "beta", "gamma", "delta"] as const
type GroupId = (typeof GROUPS)[number]
const TOPIC = "grouped"
const PARTITIONS = 6
const MEMBERS_MIN = 10
const MEMBERS_MAX = 26
const LOAD_MS_MIN = 50
const LOAD_MS_MAX = 900
const LOADING_MS_MAX = 60_000
const LEAVING_MS_MAX = 60_000
const EXODUS_EVERY = 3
const PRODUCE_EVERY_MS = 10
const LOG_TAIL = 60

/** Short timeouts, like the ones that the members of the classic groups request. */
const BROKER = [
  "group.min.session.timeout.ms=1000",
  "group.initial.rebalance.delay.ms=100",
  "group.consumer.min.session.timeout.ms=1000",
  "group.consumer.session.timeout.ms=2000",
  "group.consumer.min.heartbeat.interval.ms=100",
  "group.consumer.heartbeat.interval.ms=200",
  "group.consumer.min.assignment.interval.ms=0",
  "group.consumer.assignment.interval.ms=100"
]

class GroupLoad implements Load, MemberEvents {
  /** The recovery time of each round, by group. */
  readonly recoveries: Readonly<Record<GroupId, Array<number>>> = { alpha: [], beta: [], gamma: [], delta: [] }
  readonly leavings: Array<number> = []
  readonly history = new CommitHistory()
  readonly #broker: BrokerProcess
  readonly #random: Prng
  readonly #recoveryMsMax: number
  readonly #admin: Admin
  readonly #producer: Producer
  #members: Array<GroupMember> = []
  readonly #leaving = new Set<GroupMember>()
  #failure: Error | undefined
  #produced: ReturnType<typeof setTimeout> | undefined
  #kills = 0
  /** The partitions that each group has consumed and committed since the last kill. */
  #consumed = nothingConsumed()
  #onConsumed = (): void => {}
  made = 0

  constructor({ nodes, random, recoveryMsMax = 2_000 }: Run) {
    const broker = nodes.processes[0]!
    this.#recoveryMsMax = recoveryMsMax
    this.#broker = broker
    this.#random = random
    const retry = { initialRetryTime: 20, maxRetryTime: 100, retries: 100 }
    const kafka = new Kafka({ clientId: "rounds", brokers: [broker.bootstrap], retry, logLevel: logLevel.NOTHING })
    this.#admin = kafka.admin()
    this.#producer = kafka.producer({ retry })
  }

  async begin(): Promise<void> {
    await this.#admin.connect()
    await this.#admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: PARTITIONS }] })
    await this.#producer.connect()
    this.#produce()
  }

  readonly committing: MemberEvents["committing"] = async (groupId, partition, offset, commit) => {
    const kills = this.#kills
    await this.history.commit(groupId, partition, offset, commit)
    // A commit to the killed broker proves nothing about the restarted broker.
    if (kills !== this.#kills) return
    this.#consumed[groupId as GroupId].add(partition)
    this.#onConsumed()
  }

  async beforeFault(): Promise<void> {
    this.#fill()
    await this.#load()
  }

  async duringFault(): Promise<void> {
    this.history.brokerEnded()
    this.#kills++
    this.#consumed = nothingConsumed()
  }

  async afterFault({ number }: Round): Promise<void> {
    const ready = performance.now()
    if (number % EXODUS_EVERY === 0) for (const member of [...this.#members]) this.#leave(member)
    else await this.#recovered(ready)
    await this.history.check(() => this.#committedOffsets())
    if (number % EXODUS_EVERY === 0) await this.#left()
    if (this.#failure !== undefined) throw this.#failure
  }

  async finish(): Promise<Totals> {
    for (const member of [...this.#members]) this.#leave(member)
    await this.#left()
    if (this.#failure !== undefined) throw this.#failure
    const totals: Record<string, number> = { members: this.made, commits: this.history.acknowledged }
    for (const [name, times] of Object.entries({ ...this.recoveries, leaving: this.leavings })) {
      totals[`${name}MsMedian`] = Math.round(quantile(times, 0.5))
      totals[`${name}MsMax`] = Math.round(quantile(times, 1))
    }
    return totals
  }

  dispose(): void {
    clearTimeout(this.#produced)
    void Promise.allSettled([this.#producer.disconnect(), this.#admin.disconnect()])
  }

  /** Adds members up to a random total, with at least two in each group. */
  #fill(): void {
    const wanted = this.#random.between(MEMBERS_MIN, MEMBERS_MAX)
    for (const groupId of GROUPS) {
      while (this.#members.filter((member) => member.groupId === groupId).length < 2) this.#join(groupId)
    }
    while (this.#members.length < wanted) this.#join(GROUPS[this.#random.uint32() % GROUPS.length]!)
    while (this.#members.length > wanted) this.#leaveAny()
  }

  async #load(): Promise<void> {
    const loadMs = this.#random.between(LOAD_MS_MIN, LOAD_MS_MAX)
    const changes = this.#random.uint32() % 5
    const until = performance.now() + loadMs
    for (let i = 0; i < changes; i++) {
      await pause(loadMs / (changes + 1))
      if (this.#random.uint32() % 2 === 0) this.#leaveAny()
      else this.#join(GROUPS[this.#random.uint32() % GROUPS.length]!)
    }
    await pause(Math.max(0, until - performance.now()))
  }

  #join(groupId: GroupId): void {
    const { bootstrap } = this.#broker
    const name = `${groupId}-${this.made++}`
    this.#members.push(CLIENTS[groupId]({ name, bootstrap, groupId, topic: TOPIC, events: this }))
  }

  /** Removes a random member, but keeps at least two in each group so that it still consumes. */
  #leaveAny(): void {
    const spare = this.#members.filter(({ groupId }) => this.#members.filter((m) => m.groupId === groupId).length > 2)
    if (spare.length > 0) this.#leave(spare[this.#random.uint32() % spare.length]!)
  }

  #leave(member: GroupMember): void {
    this.#members = this.#members.filter((other) => other !== member)
    this.#leaving.add(member)
    const began = performance.now()
    member.stop().then(
      () => {
        this.#leaving.delete(member)
        this.leavings.push(performance.now() - began)
      },
      (failure: unknown) => {
        this.#failure ??= new Error(`${member.name} could not leave: ${String(failure)}`)
      }
    )
  }

  async #left(): Promise<void> {
    const deadline = performance.now() + LEAVING_MS_MAX
    while (this.#leaving.size > 0 && this.#failure === undefined) {
      if (performance.now() > deadline) {
        throw await this.#stuck(`members are still leaving after ${LEAVING_MS_MAX} ms`, [...this.#leaving])
      }
      await pause(10)
    }
  }

  async #recovered(since: number): Promise<void> {
    const missing = new Set<GroupId>(GROUPS)
    const consuming = new Promise<void>((resolve) => {
      this.#onConsumed = () => {
        for (const group of missing) {
          if (this.#consumed[group].size < PARTITIONS) continue
          missing.delete(group)
          this.recoveries[group].push(performance.now() - since)
        }
        if (missing.size === 0) resolve()
      }
      this.#onConsumed()
    })
    let timer: ReturnType<typeof setTimeout> | undefined
    const late = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, this.#recoveryMsMax)
    })
    await Promise.race([consuming, late])
    clearTimeout(timer)
    if (missing.size === 0) return
    const concerned = [...this.#members, ...this.#leaving].filter(({ groupId }) => missing.has(groupId as GroupId))
    throw await this.#stuck(`${[...missing]} are not consuming ${this.#recoveryMsMax} ms after the restart`, concerned)
  }

  async #committedOffsets(): Promise<ReadonlyArray<FoundOffset>> {
    const found: Array<FoundOffset> = []
    for (const group of GROUPS) {
      for (const { partitions } of await this.#fetchOffsets(group)) {
        for (const { partition, offset } of partitions) found.push({ group, partition, offset: Number(offset) })
      }
    }
    return found
  }

  /** Retries, because kafkajs treats a loading coordinator as an error. */
  async #fetchOffsets(groupId: GroupId): Promise<Awaited<ReturnType<Admin["fetchOffsets"]>>> {
    const deadline = performance.now() + LOADING_MS_MAX
    while (true) {
      try {
        return await this.#admin.fetchOffsets({ groupId, topics: [TOPIC] })
      } catch (failure) {
        const loading = (failure as { readonly type?: string }).type === "GROUP_LOAD_IN_PROGRESS"
        if (!loading || performance.now() > deadline) throw failure
      }
    }
  }

  #produce(): void {
    const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: "a record" }))
    const next = () => {
      this.#produced = setTimeout(() => this.#produce(), PRODUCE_EVERY_MS)
    }
    // A batch that is lost in a crash does not matter, because more batches follow.
    this.#producer.send({ topic: TOPIC, messages }).then(next, next)
  }

  /** Returns an error with the state and logs needed to find the cause of a hang. */
  async #stuck(what: string, members: ReadonlyArray<GroupMember>): Promise<Error> {
    const lines = [what]
    const described = await this.#admin
      .describeGroups([...GROUPS])
      .catch((failure: unknown) => ({ groups: [], failure }))
    for (const { groupId, state, members: present } of described.groups) {
      lines.push(`${groupId} is ${state}: ${present.map(({ memberId }) => memberId).join(", ")}`)
    }
    lines.push(await this.#describeConsumerProtocol().catch((failure: unknown) => String(failure)))
    for (const { name, log } of members) lines.push(`==== ${name}`, ...log.slice(-LOG_TAIL))
    return new Error(lines.join("\n"))
  }

  async #describeConsumerProtocol(): Promise<string> {
    using peer = await Peer.connect(Number(this.#broker.bootstrap.split(":")[1]))
    const { groups } = await peer.call(ConsumerGroupDescribeApi, 1, { groupIds: ["delta"] })
    const lines = groups.flatMap(({ groupId, groupState, groupEpoch, members }) => [
      `${groupId} is ${groupState} in epoch ${groupEpoch}`,
      ...members.map(({ memberId, clientId, memberEpoch, assignment, targetAssignment }) => {
        const [own, target] = [assignment, targetAssignment].map((all) =>
          all.topicPartitions.map(({ partitions }) => partitions.join(" ")).join(", ")
        )
        return `  ${clientId} ${memberId} in epoch ${memberEpoch} has [${own}], target [${target}]`
      })
    ])
    return lines.join("\n")
  }
}

const nothingConsumed = (): Record<GroupId, Set<number>> => ({
  alpha: new Set(),
  beta: new Set(),
  gamma: new Set(),
  delta: new Set()
})

export const groups: Workload = {
  nodes: 1,
  settings: BROKER,
  faults: ["killAll"],
  async start(run) {
    const load = new GroupLoad(run)
    await load.begin()
    return load
  }
}
