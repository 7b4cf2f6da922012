/** The work of plain clients. Each job repeats one request for ever, and has progress only if that request succeeds. */
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, Result, type Scope } from "effect"
import { Violation } from "../../check/Checker.ts"
import { BACKOFF_MS, type PlainClient, type Step, type Target, TOPIC } from "./PlainClient.ts"

interface Outcome {
  readonly errorCode: number
  /** Whether a response without an error had nothing new. */
  readonly isEmpty?: boolean
  readonly hint?: { readonly leaderId: number; readonly leaderEpoch: number }
}

export interface Job {
  readonly name: string
  readonly everyMs: number
  readonly locate: (client: PlainClient) => Step<Target | undefined>
  readonly attempt: (connection: Connection, client: PlainClient, target: Target) => Step<Outcome>
}

/** The errors after which all clients look for another node. After any other, they retry at the same one. */
const SENDS_AWAY: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_CONTROLLER
])

/** Runs a job, and reports what each attempt has found. "progress" means that it has succeeded. */
export const runJob = (
  job: Job,
  client: PlainClient,
  report: (event: string) => void
): Effect.Effect<never, never, Scope.Scope> => {
  let target: Target | undefined
  const attempt = Effect.gen(function* () {
    target ??= yield* job.locate(client)
    const at = target
    if (at === undefined) return "no node is named"
    const { errorCode, isEmpty, hint } = yield* client.at(at.node, (connection) => job.attempt(connection, client, at))
    if (errorCode === ErrorCode.NONE) return isEmpty ? `node ${at.node} has nothing new` : "progress"
    if (SENDS_AWAY.has(errorCode))
      target = hint !== undefined && hint.leaderId >= 0 ? { node: hint.leaderId, epoch: hint.leaderEpoch } : undefined
    return `node ${at.node} returns ${errorName(errorCode)}`
  })
  return Effect.forever(
    Effect.flatMap(Effect.result(attempt), (result) => {
      if (Result.isFailure(result)) target = undefined
      const event = Result.isFailure(result) ? result.failure.message : result.success
      report(event)
      return Effect.sleep(event === "progress" ? job.everyMs : BACKOFF_MS)
    })
  )
}

export const producer = (partition: number, acks: number, bytes: number): Job => ({
  name: `producer of partition ${partition} with acks=${acks}`,
  everyMs: 400,
  locate: (client) => client.leaderOf(partition),
  attempt: (connection, { isOld, timeoutMs }) => {
    const partitionData = [{ index: partition, records: buildBatch([{ value: new Uint8Array(bytes) }]) }]
    const request = { transactionalId: null, acks, timeoutMs, topicData: [{ name: TOPIC, partitionData }] }
    return Effect.map(connection.requestIn(ProduceApi, isOld ? 7 : 11, request), ({ responses }) => {
      const { errorCode, currentLeader } = responses[0]!.partitionResponses[0]!
      return { errorCode, hint: currentLeader }
    })
  }
})

export const consumer = (partition: number): Job => {
  let fetchOffset = 0
  return {
    name: `consumer of partition ${partition}`,
    everyMs: 200,
    locate: (client) => client.leaderOf(partition),
    attempt: (connection, { isOld }, { epoch }) => {
      const partitions = [{ partition, fetchOffset, currentLeaderEpoch: epoch, partitionMaxBytes: 1 << 20 }]
      const maxWaitMs = isOld ? 5_000 : 500
      const request = { maxWaitMs, minBytes: 1, topics: [{ topic: TOPIC, partitions }] }
      return Effect.map(connection.requestIn(FetchApi, isOld ? 11 : 12, request, maxWaitMs), ({ responses }) => {
        const found = responses[0]!.partitions[0]!
        if (found.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
          throw new Violation(
            "false-reset",
            `the committed offset ${fetchOffset} of partition ${partition} is out of range`
          )
        const next = visitBatches(found, fetchOffset, () => undefined)
        if (typeof next !== "number") throw next
        const isEmpty = next === fetchOffset
        fetchOffset = next
        return { errorCode: found.errorCode, isEmpty, hint: found.currentLeader }
      })
    }
  }
}

/** Follows the end of a partition, as a monitor of lag does. */
export const monitor = (partition: number): Job => {
  let end = -1
  return {
    name: `monitor of partition ${partition}`,
    everyMs: 1_000,
    locate: (client) => client.leaderOf(partition),
    attempt: (connection, { isOld }, { epoch }) => {
      const partitions = [{ partitionIndex: partition, currentLeaderEpoch: epoch, timestamp: -1 }]
      const request = { replicaId: -1, topics: [{ name: TOPIC, partitions }] }
      return Effect.map(connection.requestIn(ListOffsetsApi, isOld ? 3 : 7, request), ({ topics }) => {
        const { errorCode, offset } = topics[0]!.partitions[0]!
        const isEmpty = offset <= end
        end = Math.max(end, offset)
        return { errorCode, isEmpty }
      })
    }
  }
}

export const committer = (groupId: string): Job => {
  let committedOffset = 0
  return {
    name: `committer of ${groupId}`,
    everyMs: 700,
    locate: (client) => client.coordinatorOf(groupId, 0),
    attempt: (connection) => {
      const partitions = [{ partitionIndex: 0, committedOffset: committedOffset++, committedMetadata: null }]
      const request = { groupId, memberId: "", topics: [{ name: TOPIC, partitions }] }
      return Effect.map(connection.requestIn(OffsetCommitApi, 5, request), ({ topics }) => topics[0]!.partitions[0]!)
    }
  }
}

export const transactor = (transactionalId: string): Job => ({
  name: `transactional producer ${transactionalId}`,
  everyMs: 1_000,
  locate: (client) => client.coordinatorOf(transactionalId, 1),
  attempt: (connection) => connection.requestIn(InitProducerIdApi, 1, { transactionalId, transactionTimeoutMs: 60_000 })
})

export const administrator = (prefix: string): Job => {
  let count = 0
  return {
    name: `administrator ${prefix}`,
    everyMs: 5_000,
    locate: (client) => client.controller,
    attempt: (connection, { timeoutMs }) => {
      const topics = [{ name: `${prefix}-${count++}`, numPartitions: 1, replicationFactor: 1 }]
      return Effect.map(
        connection.requestIn(CreateTopicsApi, 4, { topics, timeoutMs }),
        (response) => response.topics[0]!
      )
    }
  }
}
