/**
 * A classic group whose members' joins and syncs are interleaved so that every response is deterministic.
 *
 * After a join that has to wait, the script polls the group until it shows the waiting member. The joins that complete
 * the rebalance can then arrive in any order. Each member has its own connection, because a waiting request blocks the
 * requests behind it.
 */

import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { JoinGroupApi, type JoinGroupResponse } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { SyncGroupApi } from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ConsumerProtocolSubscription } from "@chronik-effect/core/protocol/records/ConsumerProtocol.ts"
import type { ClusterModel, Topic } from "../ClusterModel.ts"
import type { Asked } from "../Run.ts"

export interface Member {
  readonly on: string
  readonly instanceId: string | null
  readonly clientId: string
  id: string
  protocols: ReadonlyArray<{ readonly name: string; readonly metadata: Uint8Array }>
}

/** Longer than any scenario, even on a busy host. */
const SESSION_MS = 120_000
const REBALANCE_MS = 60_000
const MEMBER_ID_REQUIRED = 79

const subscription = (topics: ReadonlyArray<string>): Uint8Array => {
  const writer = new Writer()
  writer.int16(0)
  codecOf(ConsumerProtocolSubscription, 0).encode(writer, { topics, userData: null })
  return writer.finishBytes()
}

type JoinAsked = Asked<JoinGroupResponse>

export class GroupScenario {
  readonly model: ClusterModel
  readonly groupId: string
  readonly topic: Topic
  members: Array<Member> = []
  generation = -1
  leader = ""
  protocol: string | null = null
  /** Whether the brokers have diverged, so that further comparisons would show nothing new. */
  diverged = false
  #made = 0
  /** The protocol preference, which all members share because Kafka breaks a tied vote by hash map order. */
  readonly #preference: ReadonlyArray<string>

  constructor(model: ClusterModel, topic: Topic) {
    this.model = model
    this.groupId = model.freshName("g")
    this.topic = topic
    this.#preference = model.random.pick([
      ["range", "roundrobin"],
      ["roundrobin", "range"]
    ])
  }

  newcomer(): Member {
    const { random } = this.model
    const number = ++this.#made
    const metadata = random.chance(0.85) ? subscription([this.topic.name]) : random.bytes(3)
    const names = random.chance(0.4) ? this.#preference : this.#preference.slice(0, 1)
    return {
      on: `member ${number}`,
      instanceId: random.chance(0.25) ? `instance-${number}` : null,
      clientId: random.pick(["oracle", "", "a client"]),
      id: "",
      protocols: names.map((name) => ({ name, metadata }))
    }
  }

  requestOf(member: Member) {
    return {
      groupId: this.groupId,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      memberId: member.id,
      groupInstanceId: member.instanceId,
      protocolType: "consumer",
      protocols: member.protocols,
      reason: "the script says so"
    }
  }

  /** Runs a rebalance with the new and the existing members. `during` is called while the rebalance is waiting. */
  async join(newcomers: ReadonlyArray<Member>, during: () => Promise<void>): Promise<void> {
    const there = [...this.members]
    const open: Array<{ readonly member: Member; readonly finish: () => Promise<JoinAsked> }> = []
    for (const member of newcomers) {
      if (this.diverged || !(await this.requestMemberId(member))) return
      const begun = await this.begin(member)
      this.members.push(member)
      // The first member of an empty group joins at once, so it is an existing member for the next one.
      if (this.members.length === 1) {
        this.take(member, await begun.finish())
        there.push(member)
        continue
      }
      open.push({ member, finish: begun.finish })
      await this.untilWaiting(there.length + open.length)
    }
    if (open.length === 0) return
    await this.finishJoins(there, open, during)
  }

  /** Rejoins all remaining members after one has left. */
  async rejoin(): Promise<void> {
    await this.finishJoins([...this.members], [], async () => {})
  }

  private async finishJoins(
    there: ReadonlyArray<Member>,
    open: Array<{ readonly member: Member; readonly finish: () => Promise<JoinAsked> }>,
    during: () => Promise<void>
  ): Promise<void> {
    await during()
    for (const member of there) open.push({ member, finish: (await this.begin(member)).finish })
    for (const { member, finish } of open) this.take(member, await finish())
  }

  /** Gets a member id first, as dynamic members do from version 4. Returns whether the member can join. */
  private async requestMemberId(member: Member): Promise<boolean> {
    const { random, run } = this.model
    if (member.instanceId !== null || random.chance(0.3)) return true
    const { response, same } = await run.ask(JoinGroupApi, this.requestOf(member), {
      on: member.on,
      clientId: member.clientId,
      from: 4
    })
    this.diverged ||= !same
    if (response?.errorCode !== MEMBER_ID_REQUIRED) return false
    member.id = response.memberId
    return true
  }

  /** A dynamic member without an id joins directly only before version 4. */
  private begin(member: Member) {
    const bounds = member.instanceId !== null ? { from: 5 } : member.id === "" ? { to: 3 } : {}
    const options = { on: member.on, clientId: member.clientId, ...bounds }
    return this.model.run.begin(JoinGroupApi, this.requestOf(member), options)
  }

  private take(member: Member, { response, same }: JoinAsked): void {
    this.diverged ||= !same || response?.errorCode !== 0
    if (response?.errorCode !== 0) return
    member.id = response.memberId
    this.generation = response.generationId
    this.leader = response.leader
    this.protocol = response.protocolName
  }

  async untilWaiting(members: number): Promise<void> {
    const settled = await this.model.run.waitUntil(
      `${this.groupId} waits with ${members} members`,
      DescribeGroupsApi,
      { groups: [this.groupId] },
      ({ groups }) => groups[0]?.groupState === "PreparingRebalance" && groups[0].members.length === members,
      5
    )
    this.diverged ||= !settled
  }

  /** Syncs all members. The leader's assignment may omit some of them. */
  async sync(): Promise<void> {
    const { random, run } = this.model
    const leader = this.members.find(({ id }) => id === this.leader)
    const followers = this.members.filter((member) => member !== leader)
    const named = random.chance(0.8) ? this.members : this.members.slice(1)
    const assignments = named.map(({ id }) => ({ memberId: id, assignment: random.bytes(random.below(6)) }))
    if (random.chance(0.1)) assignments.push({ memberId: "nobody", assignment: random.bytes(2) })
    const open = []
    for (const member of [...followers, ...(leader === undefined ? [] : [leader])]) {
      const request = {
        groupId: this.groupId,
        generationId: this.generation,
        memberId: member.id,
        groupInstanceId: member.instanceId,
        protocolType: "consumer",
        protocolName: this.protocol,
        assignments: member === leader ? assignments : []
      }
      const from = member.instanceId === null ? 0 : 3
      open.push(await run.begin(SyncGroupApi, request, { on: member.on, clientId: member.clientId, from }))
    }
    for (const { finish } of open) {
      const { response, same } = await finish()
      this.diverged ||= !same || response?.errorCode !== 0
    }
  }

  async leave(member: Member): Promise<void> {
    this.members = this.members.filter((each) => each !== member)
    // A static member is identified by its instance id, with or without its member id.
    const memberId = member.instanceId !== null && this.model.random.chance(0.5) ? "" : member.id
    const { same } = await this.model.run.ask(
      LeaveGroupApi,
      { groupId: this.groupId, memberId, members: [{ memberId, groupInstanceId: member.instanceId }] },
      { on: member.on, clientId: member.clientId, from: member.instanceId === null ? 0 : 3 }
    )
    this.diverged ||= !same
  }

  /**
   * Returns the members that can leave without making the next leader uncertain. If the leader leaves two or more
   * members behind, Kafka picks its successor by hash map order.
   */
  leavers(): ReadonlyArray<Member> {
    return this.members.length > 2 ? this.members.filter(({ id }) => id !== this.leader) : this.members
  }

  async end(): Promise<void> {
    for (const member of [...this.members]) await this.leave(member)
  }
}
