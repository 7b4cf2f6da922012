/**
 * Removes members from a group without telling them. The coordinator treats this like an expired session, for all
 * group protocols and for static members: the group rebalances, and the member's next request gets UNKNOWN_MEMBER_ID.
 */

import { type GroupMember, lookUpGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import type { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import { Effect } from "effect"
import type { Harness } from "./Harness.ts"
import { callClient } from "./KitClient.ts"

const namesOf = ({ clientId, memberId, instanceId }: GroupMember): ReadonlyArray<string> =>
  instanceId === null ? [clientId, memberId] : [clientId, memberId, instanceId]

const noSuchMember = (groupId: string, name: string | undefined, members: ReadonlyArray<GroupMember>): Error => {
  if (name === undefined || members.length === 0) {
    return new Error(`Group "${groupId}" has no members to evict. Call waitUntilReady() first.`)
  }
  const clientIds = [...new Set(members.map(({ clientId }) => `"${clientId}"`))].join(", ")
  const hint = didYouMean(name, members.flatMap(namesOf)) || ` Its client ids are ${clientIds}.`
  return new Error(`Group "${groupId}" has no member with the client id, member id or instance id "${name}".${hint}`)
}

const evict = Effect.fnUntraced(function* (client: KafkaClient, groupId: string, name: string | undefined) {
  const { type, members = [] } = (yield* lookUpGroup(client, groupId)) ?? {}
  const chosen = members.filter((member) => name === undefined || namesOf(member).includes(name))
  if (chosen.length === 0) return yield* Effect.fail(noSuchMember(groupId, name, members))
  const leave = (ask: (connection: Connection) => Effect.Effect<{ readonly errorCode: number }, ClientError>) =>
    client.at(toGroup(groupId), (connection) =>
      Effect.flatMap(ask(connection), ({ errorCode }) =>
        errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, `Evicting from group ${groupId}`)
      )
    )
  if (type === "share") {
    for (const { memberId } of chosen) {
      yield* leave((connection) => connection.request(ShareGroupHeartbeatApi, { groupId, memberId, memberEpoch: -1 }))
    }
  } else {
    const request = { groupId, members: chosen.map(({ memberId }) => ({ memberId, groupInstanceId: null })) }
    yield* leave((connection) => connection.request(LeaveGroupApi, request))
  }
  return chosen.map(({ memberId }) => memberId)
})

/** Evicts the members with this client id, member id or instance id, or all members. Returns their member ids. */
export const evictMembers = async (harness: Harness, groupId: string, name?: string): Promise<Array<string>> => {
  const memberIds = await callClient(harness, (client) => evict(client, groupId, name))
  harness.changed()
  return memberIds
}

/** Removes a member of a share group that this node coordinates. Returns whether it was a member. */
export const removeShareMember = (
  groups: GroupCoordinator["Service"],
  groupId: string,
  memberId: string
): Effect.Effect<boolean> => {
  const leave = { memberEpoch: -1, rackId: null, subscribedTopicNames: null, clientId: "", clientHost: "" }
  return Effect.map(
    groups.ask({ _tag: "ShareHeartbeat", groupId, memberId, ...leave }),
    ({ errorCode }) => errorCode === ErrorCode.NONE
  )
}
