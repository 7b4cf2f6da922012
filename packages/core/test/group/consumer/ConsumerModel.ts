/**
 * A model of clients and one group state machine, whose log lags, fails and survives restarts. After each step:
 *
 * 1. no two recently active clients own the same partition;
 * 2. the group's epochs never decrease while it exists;
 * 3. the in-memory state matches the log whenever no write is pending;
 * 4. the group's state is internally consistent.
 *
 * Once events stop, every member soon becomes stable and owns its target assignment.
 */

import { expect } from "vitest"
import type { Decision, TicketResponse } from "../../../src/coordinator/Decision.ts"
import { GroupMachine } from "../../../src/group/GroupMachine.ts"
import type { GroupCommand, GroupResult } from "../../../src/group/model/Commands.ts"
import { MemberState } from "../../../src/group/model/ConsumerRecord.ts"
import type { GroupRecord } from "../../../src/group/model/GroupRecord.ts"
import { decodeGroupRecord, encodeGroupRecord } from "../../../src/group/RecordCodec.ts"
import { type ConsumerEnvironment, defaultConsumerEnvironment } from "../../../src/group/state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../../../src/group/state/ConsumerGroup.ts"
import { UNLIMITED_ROOM } from "../../../src/memory/MemoryAccount.ts"
import { ErrorCode } from "../../../src/model/ErrorCode.ts"
import { momentAt } from "../../model/Moments.ts"
import { defaultGroupConfig } from "../DefaultConfig.ts"
import { showEpochs, showPartitions } from "../Show.ts"
import { FakeTopics } from "./FakeTopics.ts"
import { CLASSIC_SESSION_MS, GROUP, keysOf, type ModelClient } from "./ModelClient.ts"

export const SESSION_MS = 20_000
export const BEAT_MS = 3_000

interface Held {
  readonly ticket: number
  readonly command: GroupCommand | undefined
  readonly decision: Decision<GroupRecord, GroupResult>
}

export class ConsumerModel {
  readonly topics = new FakeTopics()
  readonly clients: ReadonlyArray<ModelClient>
  machine: GroupMachine
  now = 1_000_000
  readonly #environment: ConsumerEnvironment
  #log: Array<GroupRecord> = []
  #held: Array<Held> = []
  #ticket = 0
  #named = 0
  readonly #asked = new Map<number, ModelClient>()
  /** The responses to these requests are lost. */
  readonly #dropped = new Set<number>()
  /**
   * Classic members whose session expired before they rejoined. Like Kafka, a consumer group accepts them under their
   * old id, so only their next assignment tells them that their partitions have moved.
   */
  readonly #lapsed = new Set<ModelClient>()
  #epoch = 0
  #targetEpoch = 0

  constructor(clients: ReadonlyArray<ModelClient>, intervalMs: number) {
    this.clients = clients
    const settings = { heartbeatIntervalMs: BEAT_MS, sessionTimeoutMs: SESSION_MS, assignmentIntervalMs: intervalMs }
    this.#environment = {
      ...defaultConsumerEnvironment,
      topics: () => this.topics,
      settingsOf: () => settings,
      compileRegex: (pattern) => ({ matches: (name) => new RegExp(`^(?:${pattern})$`).test(name) })
    }
    this.machine = this.#make()
  }

  #make(): GroupMachine {
    return new GroupMachine({ ...defaultGroupConfig, initialRebalanceDelayMs: 0 }, this.#environment, UNLIMITED_ROOM)
  }

  setTopic(name: string, partitions: number): void {
    const before = this.topics.topic(name)?.partitions ?? 0
    if (partitions > 0 && partitions < before) return
    this.topics.set(name, partitions)
    if (partitions === 0 && before > 0) this.tell({ _tag: "TopicsDeleted", topics: [name] })
    this.tell({ _tag: "TopicsChanged" })
  }

  tell(command: GroupCommand): void {
    this.#hold(command)
  }

  /** Sends the client's next request. The response may be lost. */
  ask(client: ModelClient, command: GroupCommand, responseLost: boolean): void {
    if (command._tag === "Join" && client.owned.size > 0) {
      if (this.machine.consumerGroup(GROUP)?.members.has(command.memberId) === false) this.#lapsed.add(client)
    }
    const ticket = this.#hold(command)
    client.ticket = ticket
    client.askedAt = this.now
    this.#asked.set(ticket, client)
    if (responseLost) this.#dropped.add(ticket)
  }

  beat(client: ModelClient, responseLost = false): void {
    if (client.ticket < 0) this.ask(client, client.next(`u${++this.#named}`), responseLost)
  }

  #hold(command: GroupCommand): number {
    const ticket = ++this.#ticket
    this.#held.push({ ticket, command, decision: this.machine.decide(ticket, command, momentAt(this.now)) })
    return ticket
  }

  commitLog(): void {
    const held = this.#held
    this.#held = []
    for (const { decision } of held) this.#take(decision)
  }

  failLog(): void {
    const held = this.#held
    this.#held = []
    for (const { ticket, command, decision } of held) {
      if (decision.records.length === 0) this.#respond(decision.responses)
      else {
        this.#respond(
          this.machine.reject(ticket, command, decision, ErrorCode.NOT_COORDINATOR, momentAt(this.now)).responses
        )
      }
    }
  }

  /** Fails the decision at `index` and those that depend on it, and commits the others. */
  failOne(index: number): void {
    const held = this.#held
    this.#held = []
    for (const [i, { ticket, command, decision }] of held.entries()) {
      const lost = i === index % held.length || !this.machine.isStillValid(decision)
      if (!lost || decision.records.length === 0) this.#take(decision)
      else
        this.#respond(
          this.machine.reject(ticket, command, decision, ErrorCode.NOT_COORDINATOR, momentAt(this.now)).responses
        )
    }
  }

  /** The decision at `index` is too large for one batch, and only its first part is committed. */
  failPart(index: number): void {
    const held = this.#held
    this.#held = []
    for (const [i, { ticket, command, decision }] of held.entries()) {
      const { records } = decision
      const kept = !this.machine.isStillValid(decision)
        ? 0
        : i === index % held.length
          ? index % (records.length + 1)
          : records.length
      if (kept === records.length) this.#take(decision)
      else {
        this.#take({ ...decision, records: records.slice(0, kept), responses: [] })
        const rest = { ...decision, records: records.slice(kept) }
        this.#respond(
          this.machine.reject(ticket, command, rest, ErrorCode.NOT_COORDINATOR, momentAt(this.now)).responses
        )
      }
    }
  }

  /**
   * Crashes and restarts the node. `kept` pending decisions and part of the next reach the log, and no responses are
   * sent.
   */
  crash(kept: number, compacts: boolean): void {
    for (const { decision } of this.#held.slice(0, kept)) this.#append(decision.records)
    const cut = this.#held[kept]?.decision.records ?? []
    this.#append(cut.slice(0, kept % (cut.length + 1)))
    this.#held = []
    if (compacts) this.#log = compacted(this.#log)
    this.machine = this.#make()
    for (const record of withoutDeleted(this.#log)) this.machine.load(record)
    for (const [ticket, client] of this.#asked) this.#lose(ticket, client)
    this.#asked.clear()
    this.#dropped.clear()
    const decision = this.machine.loaded(momentAt(this.now))
    this.#held.push({ ticket: -1, command: undefined, decision })
    this.commitLog()
  }

  #append(records: ReadonlyArray<GroupRecord>): void {
    for (const record of records) {
      const { key, value } = encodeGroupRecord(record)
      this.#log.push(decodeGroupRecord(key, value)!)
      this.#checkEpochs(record)
    }
  }

  /** Tracked from a group's first record to its tombstone. A recreated group starts from scratch. */
  #checkEpochs(record: GroupRecord): void {
    if (record._tag === "ConsumerGroupMetadata") {
      if (record.value !== null) expect(record.value.epoch, "the group's epoch").toBeGreaterThanOrEqual(this.#epoch)
      this.#epoch = record.value?.epoch ?? 0
    } else if (record._tag === "ConsumerGroupTargetAssignmentMetadata") {
      const epoch = record.value?.assignmentEpoch ?? 0
      if (record.value !== null) expect(epoch, "the target's epoch").toBeGreaterThanOrEqual(this.#targetEpoch)
      this.#targetEpoch = epoch
    }
  }

  #take(decision: Decision<GroupRecord, GroupResult>): void {
    this.#append(decision.records)
    this.#respond(decision.responses)
    for (const record of decision.records) this.#respond(this.machine.replay(record, momentAt(this.now)).responses)
  }

  #respond(responses: ReadonlyArray<TicketResponse<GroupResult>>): void {
    for (const { ticket, response } of responses) {
      const client = this.#asked.get(ticket)
      this.#asked.delete(ticket)
      if (client === undefined) {
        expect(response._tag, "only clients and housekeeping are answered").toBe("Done")
        continue
      }
      if (this.#dropped.delete(ticket)) {
        this.#lose(ticket, client)
        continue
      }
      if (client.ticket !== ticket) continue
      client.ticket = -1
      if (!("errorCode" in response) || response.errorCode === ErrorCode.NONE) {
        if (response._tag !== "Join") this.#lapsed.delete(client)
        if (!this.#lapsed.has(client)) client.heardAt = client.askedAt
      }
      client.responded(response, (topic) => this.topics.topic(topic))
    }
  }

  #lose(ticket: number, client: ModelClient): void {
    if (client.ticket !== ticket) return
    client.ticket = -1
    client.lost()
  }

  /** Advances time. Expirations are committed immediately. */
  pass(ms: number): void {
    const until = this.now + ms
    for (
      let next = this.machine.nextDeadline();
      next !== undefined && next <= until;
      next = this.machine.nextDeadline()
    ) {
      this.now = Math.max(this.now, next)
      this.commitLog()
      this.#take(this.machine.tick(momentAt(this.now)))
      this.check()
    }
    this.now = until
  }

  get inFlight(): boolean {
    return this.#held.some(({ decision }) => decision.records.length > 0)
  }

  get pending(): number {
    return this.#asked.size
  }

  check(): void {
    this.#checkOwners()
    if (this.inFlight) return
    expect(this.machine.measure().groups).toBeGreaterThanOrEqual(this.machine.groups.size * 2_000)
    const group = this.machine.consumerGroup(GROUP)
    if (group !== undefined) {
      expect(group.epoch).toBeGreaterThanOrEqual(group.targetEpoch)
      this.#checkGroup(group)
    }
    this.#checkReplay(group, this.#log)
  }

  #checkOwners(): void {
    const owners = new Map<string, string>()
    for (const client of this.clients) {
      // A member that was inactive for a long time may be fenced without knowing it.
      if (this.now - client.heardAt >= Math.min(SESSION_MS, CLASSIC_SESSION_MS)) continue
      for (const key of client.owned) {
        expect(owners.get(key), `${key} is owned by ${client.name} and nobody else`).toBeUndefined()
        owners.set(key, client.name)
      }
    }
  }

  #checkGroup(group: ConsumerGroup): void {
    for (const memberId of group.currents.keys()) expect(group.members.has(memberId), memberId).toBe(true)
    for (const memberId of group.targets.keys()) expect(group.members.has(memberId), memberId).toBe(true)
    for (const memberId of group.staticMembers.values()) expect(group.members.has(memberId), memberId).toBe(true)
    for (const [memberId, current] of group.currents) {
      expect(current.memberEpoch, "no member is ahead of the target").toBeLessThanOrEqual(group.targetEpoch)
      for (const [topicId, epochs] of current.pendingRevocation) {
        for (const partition of epochs.keys()) {
          expect(current.assigned.get(topicId)?.has(partition) === true, `${memberId} has what it owes`).toBe(false)
        }
      }
      if (group.isReconciled(memberId)) {
        expect(current.pendingRevocation.size, "who is stable owes nothing").toBe(0)
        // A partially written target assignment is computed again.
        for (const [topicId, epochs] of group.epoch === group.targetEpoch ? current.assigned : []) {
          const target = group.targetOf(memberId).get(topicId) ?? []
          for (const partition of epochs.keys()) expect(target).toContain(partition)
        }
      }
      if (current.state === MemberState.UNREVOKED_PARTITIONS) expect(current.memberEpoch).not.toBe(0)
    }
  }

  #checkReplay(group: ConsumerGroup | undefined, log: ReadonlyArray<GroupRecord>): void {
    const loaded = this.#make()
    for (const record of log) loaded.load(record)
    loaded.loaded(momentAt(this.now))
    const again = loaded.consumerGroup(GROUP)
    expect(again === undefined ? undefined : picture(again), "the log says what is remembered").toEqual(
      group === undefined ? undefined : picture(group)
    )
  }

  /** Stops events. Every running client sends heartbeats until nothing changes. */
  settle(ms: number): void {
    this.commitLog()
    for (let passed = 0; passed < ms; passed += BEAT_MS) {
      for (const client of this.clients) this.beat(client)
      this.commitLog()
      this.check()
      this.pass(BEAT_MS)
    }
  }

  /** Every subscribed partition is owned by one of its subscribers. */
  expectSettled(): void {
    const group = this.machine.consumerGroup(GROUP)
    this.#checkReplay(group, compacted(this.#log))
    this.#checkReplay(group, withoutDeleted(this.#log))
    if (group === undefined) {
      const classic = this.machine.classicGroup(GROUP)
      if (classic !== undefined && classic.members.size > 0) expect(classic.state).toBe("Stable")
    } else {
      expect(group.state, "the group").toBe(group.members.size === 0 ? "Empty" : "Stable")
      for (const [memberId, target] of group.targets) {
        const current = group.currents.get(memberId)!
        expect(showPartitions(target), memberId).toBe(
          showPartitions(
            new Map(Array.from(current.assigned, ([id, epochs]) => [id, [...epochs.keys()].sort(byNumber)]))
          )
        )
      }
    }
    const owned = new Set(this.clients.flatMap((client) => (client.joined ? [...client.owned] : [])))
    const wanted = new Set<string>()
    for (const client of this.clients) {
      if (!client.joined) continue
      for (const name of this.topics.names()) {
        const { names, regex } = client.subscription
        if (!names?.includes(name) && (regex === null || !new RegExp(`^(?:${regex})$`).test(name))) continue
        const topic = this.topics.topic(name)!
        const partitions = Array.from({ length: topic.partitions }, (_, i) => i)
        for (const key of keysOf([{ topicId: topic.topicId, partitions }])) wanted.add(key)
      }
    }
    expect([...owned].sort()).toEqual([...wanted].sort())
  }
}

const keyOf = (record: GroupRecord): string => Buffer.from(encodeGroupRecord(record).key).toString("latin1")

/** Returns what a node replays: the log without the values that a later tombstone deletes. */
const withoutDeleted = (log: ReadonlyArray<GroupRecord>): Array<GroupRecord> => {
  const deletedAt = new Map(log.flatMap((record, at) => (record.value === null ? [[keyOf(record), at] as const] : [])))
  return log.filter((record, at) => record.value === null || at > (deletedAt.get(keyOf(record)) ?? -1))
}

/** Returns the fully compacted log: the last value of each key, without tombstones. */
const compacted = (log: ReadonlyArray<GroupRecord>): Array<GroupRecord> => {
  const last = new Map<string, GroupRecord>()
  for (const record of log) {
    const key = keyOf(record)
    last.delete(key)
    if (record.value !== null) last.set(key, record)
  }
  return [...last.values()]
}

const byNumber = (a: number, b: number): number => a - b

/** Formats a group's durable state as text. */
const picture = (group: ConsumerGroup): string =>
  [
    `epoch ${group.epoch} hash ${group.metadataHash} target ${group.targetEpoch} at ${group.targetTimestamp}`,
    ...Array.from(
      group.members,
      ([id, { classic, ...member }]) => `${id} ${JSON.stringify(member)} ${classic !== null}`
    ).sort(),
    ...Array.from(group.targets, ([id, target]) => `target ${id} ${showPartitions(target)}`).sort(),
    ...Array.from(
      group.currents,
      ([id, current]) =>
        `current ${id} ${current.memberEpoch} ${current.previousMemberEpoch} ${current.state} ${showEpochs(current.assigned)} ${showEpochs(current.pendingRevocation)}`
    ).sort(),
    ...Array.from(group.regexes, ([regex, { topics }]) => `regex ${regex} ${topics.join(",")}`).sort(),
    ...Array.from(group.staticMembers, ([instance, id]) => `${instance} is ${id}`).sort()
  ].join("\n")
