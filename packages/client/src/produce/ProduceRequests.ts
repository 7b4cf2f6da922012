/** Writes one Produce request with batches of any topics and partitions, and finds each batch's result. */
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi, type ProduceResponse } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atEveryLeader } from "../connection/Leaders.ts"
import { CurrentRole, type Role } from "../connection/Silence.ts"
import { type Acks, type Appended, appendedOf, type ProduceTarget } from "./Produce.ts"

/** A request takes no further batch once it has this size. */
export const REQUEST_BYTES: number = 4 * 1024 * 1024
const TOPIC_IDS_FROM_VERSION = 13

export interface Addressed extends ProduceTarget {
  readonly bytes: Uint8Array
}

export interface Delivery {
  readonly acks: Acks
  readonly timeoutMs: number
  readonly role: Role | undefined
}

type Results = ReadonlyArray<Appended | ClientError>

/** Takes at most one batch per partition. It calls `done` once, with a result for each batch, in order. */
export function writeBatches(
  connection: Connection,
  batches: ReadonlyArray<Addressed>,
  { acks, timeoutMs, role }: Delivery,
  done: (results: Results) => void
): void {
  const failed = (error: ClientError): void => done(batches.map(() => error))
  const version = connection.versionOf(ProduceApi)
  if (typeof version !== "number") return failed(version)
  const topicData = Array.from(
    Map.groupBy(batches, ({ topic }) => topic),
    ([name, own]) => ({
      name,
      topicId: own[0]!.topicId,
      partitionData: own.map(({ partition, bytes }) => ({ index: partition, records: bytes }))
    })
  )
  const id = connection.allocateCorrelationId()
  const parts = encodeRequestFrame(ProduceApi, version, id, connection.clientId, { acks, timeoutMs, topicData })
  if (acks === 0) {
    const unknown = () => done(batches.map(({ partition }) => ({ partition, baseOffset: -1, logAppendTimeMs: -1 })))
    return connection.whenAuthenticated(() => {
      const error = connection.submitOneWay(parts)
      if (error === undefined) untilReceived(connection, role, unknown, failed)
      else failed(error)
    })
  }
  const received = (bytes: Uint8Array, start: number, end: number): void => {
    let response: ProduceResponse
    try {
      response = decodeResponse(ProduceApi, version, bytes, start, end).value
    } catch (error) {
      rethrowAssertion(error)
      return failed(clientError("protocol", `Cannot decode the Produce response: ${String(error)}`))
    }
    done(resultsOf(batches, response, version >= TOPIC_IDS_FROM_VERSION))
  }
  connection.submit(parts, id, timeoutMs, { received, failed, role })
}

/** Splits the batches in order. Only a single batch can exceed `REQUEST_BYTES`. */
export function inRequests(batches: ReadonlyArray<Addressed>): ReadonlyArray<ReadonlyArray<Addressed>> {
  const requests: Array<Array<Addressed>> = []
  let size = Number.POSITIVE_INFINITY
  for (const batch of batches) {
    if (size + batch.bytes.length > REQUEST_BYTES) {
      requests.push([])
      size = 0
    }
    requests.at(-1)!.push(batch)
    size += batch.bytes.length
  }
  return requests
}

/**
 * Writes ready-made batches with acks=all, in as few requests per leader as their size allows. A retry repeats a batch
 * unchanged. It takes at most one batch per partition, and the caller limits their size.
 */
export function produceBatches(
  client: KafkaClient,
  batches: ReadonlyArray<Addressed>
): Effect.Effect<ReadonlyArray<Appended>, ClientError> {
  const write = (connection: Connection, own: ReadonlyArray<Addressed>): Effect.Effect<Results> =>
    CurrentRole.use((role) =>
      Effect.callback((resume) => {
        const delivery = { acks: -1, timeoutMs: client.timeoutMs, role } as const
        writeBatches(connection, own, delivery, (results) => resume(Effect.succeed(results)))
      })
    )
  const call = (connection: Connection, led: ReadonlyArray<Addressed>): Effect.Effect<Results> => {
    const all = Effect.forEach(inRequests(led), (own) => write(connection, own), { concurrency: "unbounded" })
    return Effect.map(all, (results) => results.flat())
  }
  return atEveryLeader(client, batches, { call })
}

type Entry = ProduceResponse["responses"][number]["partitionResponses"][number]

/** A broker may list the topics and partitions in any order. */
function resultsOf(batches: ReadonlyArray<Addressed>, { responses }: ProduceResponse, isById: boolean): Results {
  const topics = new Map<string, Map<number, Entry>>()
  for (const { name, topicId, partitionResponses } of responses) {
    const entries = topics.getOrInsertComputed(isById ? topicId : name, () => new Map())
    for (const entry of partitionResponses) entries.set(entry.index, entry)
  }
  return batches.map(({ topic, topicId, partition }) =>
    appendedOf(topics.get(isById ? topicId : topic)?.get(partition), topic, partition)
  )
}

/**
 * Waits until the broker has read the earlier requests, which closing the connection could otherwise drop. With acks=0,
 * a broker reports a rejected batch only by disconnecting.
 */
function untilReceived(
  connection: Connection,
  role: Role | undefined,
  received: () => void,
  onError: (error: ClientError) => void
): void {
  const id = connection.allocateCorrelationId()
  const advice = "The broker may have rejected the records. With acks=0, it does not say why."
  const failed = ({ message }: ClientError): void => onError(clientError("protocol", `${message} ${advice}`))
  const parts = encodeRequestFrame(ApiVersionsApi, 0, id, connection.clientId, {})
  connection.submit(parts, id, 0, { received, failed, role })
}
