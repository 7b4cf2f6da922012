/**
 * JoinGroup (key 11), classic protocol: adds a member to a group. The response waits until all members have joined.
 *
 * Versions: v1 rebalance timeout (v0 uses the session timeout); v2 throttle time; v4 MEMBER_ID_REQUIRED (KIP-394); v5
 * group instance id (KIP-345); v6 flexible; v7 protocol type in the response, and a nullable protocol name (KIP-559);
 * v8 reason (KIP-800); v9 the leader may be told to skip the assignment (KIP-814).
 */

import type { JoinCommand } from "@chronik-effect/core/group/model/Commands.ts"
import {
  JoinGroupApi,
  type JoinGroupRequest,
  type JoinGroupResponse
} from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import type { Handler, RequestContext } from "../request/Handler.ts"

const REBALANCE_TIMEOUT_FROM = 1
const MEMBER_ID_REQUIRED_FROM = 4
const PROTOCOL_NAME_NULLABLE_FROM = 7
const SKIP_ASSIGNMENT_FROM = 9

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const handler: Handler<JoinGroupRequest, JoinGroupResponse> = {
    api: JoinGroupApi,
    // Build the command synchronously, in the socket callback. It copies fields that point into the receive buffer,
    // which is reused after the callback.
    handle: (request, context) =>
      Effect.map(
        groups.ask(commandOf(request, context, groups.uuid(), groups.kafkaUuid())),
        ({ _tag, protocolName, ...result }) => ({
          throttleTimeMs: 0,
          ...result,
          protocolName: context.apiVersion < PROTOCOL_NAME_NULLABLE_FROM ? (protocolName ?? "") : protocolName
        })
      )
  }
  return handler
})

const commandOf = (
  request: JoinGroupRequest,
  { apiVersion, clientId, clientHost }: RequestContext,
  uuid: string,
  kafkaUuid: string
): JoinCommand => ({
  _tag: "Join",
  groupId: request.groupId,
  memberId: request.memberId,
  groupInstanceId: request.groupInstanceId,
  clientId: clientId ?? "",
  clientHost,
  sessionTimeoutMs: request.sessionTimeoutMs,
  rebalanceTimeoutMs: apiVersion < REBALANCE_TIMEOUT_FROM ? request.sessionTimeoutMs : request.rebalanceTimeoutMs,
  protocolType: request.protocolType,
  protocols: request.protocols.map(({ name, metadata }) => ({ name, metadata: new Uint8Array(metadata) })),
  requireKnownMemberId: apiVersion >= MEMBER_ID_REQUIRED_FROM,
  supportsSkippingAssignment: apiVersion >= SKIP_ASSIGNMENT_FROM,
  uuid,
  kafkaUuid,
  reason: request.reason
})
