/** Feeds the harness's `Claims` and its read history from the request log. */

import { assignmentOf } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context } from "effect"
import type { LoggedRequest } from "../rules/LoggedRequest.ts"
import type { Harness } from "./Harness.ts"
import { noteQueueClient } from "./QueueClients.ts"
import { beginHistory, HISTORY_APIS, noteHistory, noteJoin, noteLeave } from "./ReadHistory.ts"
import type { LogEntry } from "./RequestLog.ts"

const MEMBERSHIP_APIS: ReadonlySet<string> = new Set(["JoinGroup", "SyncGroup", "LeaveGroup", "ConsumerGroupHeartbeat"])

export function watchClaims(harness: Harness): void {
  harness.onReset(() => harness.claims.clear())
  harness.onSeed(() => beginHistory(harness))
  harness.requests.subscribe((entry) => {
    if (entry.outcome === "pending") noteQueueClient(harness, entry)
    if (entry.outcome === "pending" && isNewMember(entry)) noteJoin(harness, entry.parts[0]?.group ?? "")
    if (entry.api === "Fetch" && entry.outcome === "pending") noteFetch(harness, entry)
    else if (MEMBERSHIP_APIS.has(entry.api)) noteMembership(harness, entry.view())
    else if (HISTORY_APIS.has(entry.api)) {
      const services = servicesOf(harness, entry.node)
      if (services !== undefined) noteHistory(harness, Context.get(services, MetadataStore).image(), entry.view())
    }
  })
}

const isNewMember = ({ api, request }: LogEntry): boolean => {
  if (api === "JoinGroup") return request.memberId === ""
  return (api === "ConsumerGroupHeartbeat" || api === "ShareGroupHeartbeat") && request.memberEpoch === 0
}

const servicesOf = ({ nodes }: Harness, nodeId: number) =>
  nodes.find(({ values }) => values.nodeId === nodeId)?.adminPort.node

/** A Fetch counts when it arrives, because its response may take as long as the fetch wait. */
function noteFetch(harness: Harness, { node, parts, clientId, connection }: LogEntry): void {
  const services = servicesOf(harness, node)
  if (services === undefined) return
  const image = Context.get(services, MetadataStore).image()
  const partitions = Context.get(services, Partitions)
  for (const { topic = "", partition = -1, offset = -1 } of parts) {
    const topicId = image.topic(topic)?.topicId
    const log = partitions.find(topic, partition)
    // After a Fetch outside the log, the consumer resolves its position again.
    if (topicId === undefined || (log?.leads && (offset < log.logStartOffset || offset > log.logEndOffset))) continue
    harness.claims.fetched({ topic, topicId, partition, offset, clientId: clientId ?? "", connection })
  }
}

function noteMembership(harness: Harness, logged: LoggedRequest): void {
  const { claims } = harness
  const { group = "", outcome } = logged
  const clientId = logged.clientId ?? ""
  if (logged.api === "JoinGroup" && outcome === "pending") claims.joining(group, logged.request.memberId)
  if (logged.api === "SyncGroup" && logged.response?.errorCode === ErrorCode.NONE) {
    claims.assigned(group, logged.request.memberId, clientId, assignmentOf(logged.response.assignment))
  }
  if (logged.api === "LeaveGroup" && logged.response?.errorCode === ErrorCode.NONE) {
    for (const { memberId } of [logged.request, ...logged.request.members]) claims.left(group, memberId)
    noteLeave(harness, group)
  }
  if (logged.api !== "ConsumerGroupHeartbeat") return
  const { request, response } = logged
  if (outcome === "pending" && request.memberEpoch === 0) claims.joining(group, request.memberId)
  if (response?.errorCode !== ErrorCode.NONE) return
  const services = servicesOf(harness, logged.node)
  if (request.memberEpoch < 0) {
    claims.left(group, request.memberId)
    noteLeave(harness, group)
  } else if (response.assignment !== null && services !== undefined) {
    const image = Context.get(services, MetadataStore).image()
    const assigned = response.assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
      partitions.map((partition) => ({ topic: image.topicById(topicId)?.name ?? topicId, partition }))
    )
    claims.assigned(group, response.memberId ?? request.memberId, clientId, assigned)
  }
}
