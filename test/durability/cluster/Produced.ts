/** Writes batches through any fault, and a final batch that all replicas must hold. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { NODES } from "../../support/cluster/Nodes.ts"
import { atLeader } from "../../support/OnePartition.ts"

/** Retries one batch until a quorum acknowledges it. The batch may be duplicated unless it is idempotent. */
export const produced = (
  client: KafkaClient,
  topic: string,
  index: number,
  records: Uint8Array
): Effect.Effect<void, ClientError> =>
  atLeader(client, topic, index, (connection) =>
    Effect.gen(function* () {
      const { topicId } = yield* client.topic(topic)
      const topicData = [{ name: topic, topicId, partitionData: [{ index, records }] }]
      const { responses } = yield* connection.request(ProduceApi, { acks: -1, timeoutMs: 10_000, topicData }, 12_000)
      const errorCode = responses[0]!.partitionResponses[0]!.errorCode as ErrorCode
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "The produce request")
    })
  )

/** Completes when every replica holds all records, by writing a last record that each replica must acknowledge. */
export const heldByAll = (client: KafkaClient, topic: string, partitions: number): Effect.Effect<void, ClientError> =>
  Effect.gen(function* () {
    const all = { _tag: "Set", name: "min.insync.replicas", value: String(NODES) } as const
    yield* alterConfigs(client, { kind: "topic", name: topic }, [all])
    const last = buildBatch([{ timestamp: Date.now(), key: Buffer.from("last"), value: Buffer.from("last") }])
    for (let index = 0; index < partitions; index++) yield* produced(client, topic, index, last)
  })
