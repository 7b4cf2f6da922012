/** The one share group of a run or a scenario: its configs, its history, and the requests to its coordinator. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import {
  ShareGroupHeartbeatApi,
  type ShareGroupHeartbeatResponse
} from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { Effect } from "effect"
import type { ServerCluster } from "../ServerCluster.ts"
import { ShareHistory } from "../ShareHistory.ts"

export const SHARE_GROUP = "workers"
export const DEAD_LETTERS = "dlq.workers"
/** The shortest lock that a broker allows. */
export const LOCK_MS = 1_000
export const DELIVERIES_MAX = 3
/** The share of a lock's duration that it is sure to last, despite clock drift. */
const CERTAIN_SHARE = 0.9

export const SHARE_BROKER: Readonly<Record<string, string>> = {
  "group.share.min.record.lock.duration.ms": String(LOCK_MS),
  "group.share.record.lock.duration.ms": String(LOCK_MS),
  "group.share.delivery.count.limit": String(DELIVERIES_MAX),
  "group.share.partition.max.record.locks": "100",
  "group.share.min.heartbeat.interval.ms": "100",
  "group.share.heartbeat.interval.ms": "100",
  "group.share.min.session.timeout.ms": "800",
  "group.share.session.timeout.ms": "800",
  "group.share.assignment.interval.ms": "0"
}

/** A batch must fit into the simulator's small WAL. */
export const DEAD_LETTER_CONFIGS: ReadonlyMap<string, string> = new Map([
  ["errors.deadletterqueue.group.enable", "true"],
  ["max.message.bytes", "32768"]
])

export class ShareWorld {
  readonly cluster: ServerCluster
  readonly topics: ReadonlyArray<string>
  readonly history = new ShareHistory(LOCK_MS * CERTAIN_SHARE, DELIVERIES_MAX)
  /** The number of sessions so far. */
  sessions = 0

  constructor(cluster: ServerCluster, topics: ReadonlyArray<string>) {
    this.cluster = cluster
    this.topics = topics
  }

  /** Sets the group's configs. Call it before creating the topics, so that every leader knows the configs. */
  configure(kafka: KafkaClient, readsCommitted: boolean): Effect.Effect<void, ClientError> {
    const configs = Object.entries({
      "share.auto.offset.reset": "earliest",
      "share.isolation.level": readsCommitted ? "read_committed" : "read_uncommitted",
      "errors.deadletterqueue.topic.name": DEAD_LETTERS,
      "errors.deadletterqueue.copy.record.enable": "true"
    })
    return alterConfigs(
      kafka,
      { kind: "group", name: SHARE_GROUP },
      configs.map(([name, value]) => ({ _tag: "Set", name, value }))
    )
  }

  heartbeat(
    kafka: KafkaClient,
    memberId: string,
    memberEpoch: number
  ): Effect.Effect<ShareGroupHeartbeatResponse, ClientError> {
    const request = {
      groupId: SHARE_GROUP,
      memberId,
      memberEpoch,
      subscribedTopicNames: memberEpoch === 0 ? this.topics : null
    }
    return kafka.at(toGroup(SHARE_GROUP), (connection) =>
      Effect.tap(connection.request(ShareGroupHeartbeatApi, request), ({ errorCode, errorMessage }) =>
        errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, `${memberId}'s heartbeat`, errorMessage)
      )
    )
  }
}
