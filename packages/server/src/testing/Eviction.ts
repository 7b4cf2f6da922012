/**
 * Removes members from a group without telling them. The coordinator treats this like an expired session, for both
 * group protocols and for static members: the group rebalances, and the member's next request gets UNKNOWN_MEMBER_ID.
 */

import { brokerError } from "@chronik-effect/client/ClientError.ts"
import { describeGroup, type GroupMember } from "@chronik-effect/client/GroupAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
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
  const { members } = yield* Effect.catchIf(
    describeGroup(client, groupId),
    ({ code }) => code === ErrorCode.GROUP_ID_NOT_FOUND,
    () => Effect.succeed({ members: [] })
  )
  const chosen = members.filter((member) => name === undefined || namesOf(member).includes(name))
  if (chosen.length === 0) return yield* Effect.fail(noSuchMember(groupId, name, members))
  const request = { groupId, members: chosen.map(({ memberId }) => ({ memberId, groupInstanceId: null })) }
  yield* client.atCoordinator(groupId, (connection) =>
    Effect.flatMap(connection.request(LeaveGroupApi, request), ({ errorCode }) =>
      errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, `Evicting from group ${groupId}`)
    )
  )
  return chosen.map(({ memberId }) => memberId)
})

/** Evicts the members with this client id, member id or instance id, or all members. Returns their member ids. */
export const evictMembers = async (harness: Harness, groupId: string, name?: string): Promise<Array<string>> => {
  const memberIds = await callClient(harness, (client) => evict(client, groupId, name))
  harness.changed()
  return memberIds
}
