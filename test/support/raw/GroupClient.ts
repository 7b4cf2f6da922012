/**
 * A classic group member that sends each request explicitly, in any order and with any identity. Like a real client, it
 * remembers its member id and generation.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { OffsetCommitApi, type OffsetCommitRequest } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import {
  JoinGroupApi,
  type JoinGroupRequest,
  type JoinGroupResponse
} from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { HeartbeatApi, type HeartbeatRequest } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import {
  SyncGroupApi,
  type SyncGroupRequest,
  type SyncGroupResponse
} from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import {
  DescribeGroupsApi,
  type DescribeGroupsResponse
} from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { expect, vi } from "vitest"
import { IN_TIME } from "../Time.ts"
import { Peer } from "./Peer.ts"
import { utf8 } from "./Requests.ts"

/** Sends FindCoordinator once, which creates the offsets topic. */
export const findCoordinator = async (peer: Peer): Promise<void> => {
  const found = await peer.call(FindCoordinatorApi, 3, { key: "any", keyType: 0 })
  expect(found.errorCode).toBe(ErrorCode.NONE)
}

export class GroupClient implements Disposable {
  readonly peer: Peer
  readonly groupId: string
  memberId = ""
  generationId = -1
  groupInstanceId: string | null = null

  constructor(peer: Peer, groupId: string) {
    this.peer = peer
    this.groupId = groupId
  }

  static async open(port: number, groupId: string): Promise<GroupClient> {
    return new GroupClient(await Peer.connect(port), groupId)
  }

  joinRequest(more: Partially<JoinGroupRequest> = {}): Partially<JoinGroupRequest> {
    return {
      groupId: this.groupId,
      memberId: this.memberId,
      groupInstanceId: this.groupInstanceId,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 60_000,
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: utf8("m") }],
      ...more
    }
  }

  /** Sends one JoinGroup and does not retry. */
  async joinOnce(more: Partially<JoinGroupRequest> = {}, version = 9): Promise<JoinGroupResponse> {
    const response = await this.peer.call(JoinGroupApi, version, this.joinRequest(more))
    const { errorCode, memberId, generationId } = response
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.MEMBER_ID_REQUIRED) this.memberId = memberId
    if (errorCode === ErrorCode.NONE) this.generationId = generationId
    return response
  }

  /** Joins like a real client: a second time after MEMBER_ID_REQUIRED. */
  async join(more: Partially<JoinGroupRequest> = {}): Promise<JoinGroupResponse> {
    const response = await this.joinOnce(more)
    return response.errorCode === ErrorCode.MEMBER_ID_REQUIRED ? this.joinOnce(more) : response
  }

  sync(shares: Readonly<Record<string, Uint8Array>> = {}, more: Partially<SyncGroupRequest> = {}) {
    const assignments = Object.entries(shares).map(([memberId, assignment]) => ({ memberId, assignment }))
    return this.peer.call(SyncGroupApi, 5, {
      ...this.identity(),
      protocolType: "consumer",
      protocolName: "range",
      assignments,
      ...more
    }) as Promise<SyncGroupResponse>
  }

  identity() {
    const { groupId, memberId, generationId, groupInstanceId } = this
    return { groupId, memberId, generationId, groupInstanceId }
  }

  async heartbeat(more: Partially<HeartbeatRequest> = {}): Promise<ErrorCode> {
    return (await this.peer.call(HeartbeatApi, 4, { ...this.identity(), ...more })).errorCode as ErrorCode
  }

  async leave(): Promise<ErrorCode> {
    const { memberId, groupInstanceId } = this
    const response = await this.peer.call(LeaveGroupApi, 5, {
      groupId: this.groupId,
      members: [{ memberId, groupInstanceId }]
    })
    return (response.errorCode === ErrorCode.NONE ? response.members[0]!.errorCode : response.errorCode) as ErrorCode
  }

  /** Commits offsets and returns the error code of each partition. */
  async commit(
    topic: string,
    offsets: ReadonlyArray<{ readonly partition: number; readonly offset: number; readonly metadata?: string | null }>,
    more: Partially<OffsetCommitRequest> = {},
    version = 9
  ): Promise<ReadonlyArray<ErrorCode>> {
    const { groupId, memberId, generationId, groupInstanceId } = this
    const response = await this.peer.call(OffsetCommitApi, version, {
      groupId,
      memberId,
      generationIdOrMemberEpoch: generationId,
      groupInstanceId,
      topics: [
        {
          name: topic,
          partitions: offsets.map(({ partition, offset, metadata }) => ({
            partitionIndex: partition,
            committedOffset: offset,
            committedMetadata: metadata === undefined ? "" : metadata
          }))
        }
      ],
      ...more
    })
    return response.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode as ErrorCode))
  }

  /** Returns the group's committed offsets by `topic-partition`. */
  async committed(): Promise<ReadonlyMap<string, number>> {
    const response = await this.peer.call(OffsetFetchApi, 7, { groupId: this.groupId, topics: null })
    expect(response.errorCode).toBe(ErrorCode.NONE)
    return new Map(
      response.topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, committedOffset }) => [`${name}-${partitionIndex}`, committedOffset] as const)
      )
    )
  }

  async describe(): Promise<DescribeGroupsResponse["groups"][number]> {
    return (await this.peer.call(DescribeGroupsApi, 5, { groups: [this.groupId] })).groups[0]!
  }

  async awaitState(state: string, timeoutMs = 10_000): Promise<void> {
    const now = async () => expect((await this.describe()).groupState).toBe(state)
    await vi.waitFor(now, { timeout: timeoutMs, interval: 10 })
  }

  [Symbol.dispose](): void {
    this.peer[Symbol.dispose]()
  }
}

/** Returns the members of a stable generation, the leader first. `more` has extra JoinGroup fields for each member. */
export const stableGroup = async (
  port: number,
  groupId: string,
  count: number,
  more: ReadonlyArray<Partially<JoinGroupRequest>> = []
): Promise<Array<GroupClient>> => {
  const clients: Array<GroupClient> = []
  for (let i = 0; i < count; i++) clients.push(await GroupClient.open(port, groupId))
  const [leader, ...followers] = clients as [GroupClient, ...Array<GroupClient>]
  await leader.join(more[0])
  for (const [i, follower] of followers.entries()) await follower.joinOnce(more[i + 1])
  const joins = followers.map((follower, i) => follower.joinOnce(more[i + 1]))
  if (joins.length > 0) {
    await vi.waitFor(async () => expect((await leader.describe()).members.length).toBe(count), IN_TIME)
    await Promise.all([leader.joinOnce(more[0]), ...joins])
  }
  const shares = Object.fromEntries(clients.map((client, i) => [client.memberId, utf8(`share ${i}`)]))
  const synced = await Promise.all(clients.map((client) => client.sync(client === leader ? shares : {})))
  expect(synced.map(({ errorCode }) => errorCode)).toEqual(clients.map(() => ErrorCode.NONE))
  return clients
}
