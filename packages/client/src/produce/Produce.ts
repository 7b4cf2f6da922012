/**
 * The parts of the Produce and InitProducerId calls. `ProduceLane` is for the benchmark: it sends an encoded batch to
 * one partition on one connection, and never retries. Other code writes with `BatchingProducer`.
 */

import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { writeInt32 } from "@chronik-effect/core/base/Bytes.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi, type ProduceResponse } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { brokerError, ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { CurrentRole, type Role } from "../connection/Silence.ts"

export type Acks = -1 | 0 | 1

export interface ProducerIdentity {
  readonly producerId: number
  readonly producerEpoch: number
}

/** The broker's response for one batch. With acks=0 there is no response, and `baseOffset` is -1. */
export interface Appended {
  readonly partition: number
  readonly baseOffset: number
  readonly logAppendTimeMs: number
}

export interface ProduceTarget {
  readonly topic: string
  /** Required from version 13 on. */
  readonly topicId: string
  readonly partition: number
}

const NO_RESPONSE: Omit<Appended, "partition"> = { baseOffset: -1, logAppendTimeMs: -1 }

/** The correlation id follows a request's length, API key and version. */
const CORRELATION_ID_AT = 8

/** Sends batches to one partition over one connection, with any number of requests in flight. */
export class ProduceLane {
  readonly connection: Connection
  readonly target: ProduceTarget
  private readonly acks: Acks
  private readonly timeoutMs: number
  private readonly version: number
  /** The parts of the last request that got its response, which the socket therefore no longer reads. */
  private spare: ReadonlyArray<Uint8Array> | undefined

  constructor(connection: Connection, target: ProduceTarget, acks: Acks, timeoutMs: number, version: number) {
    this.connection = connection
    this.target = target
    this.acks = acks
    this.timeoutMs = timeoutMs
    this.version = version
  }

  /**
   * Sends one batch, and calls exactly one of the callbacks. With acks=0 it calls back at once, before the broker has
   * seen the batch.
   */
  send(
    batch: Uint8Array,
    appended: (response: Appended) => void,
    failed: (error: ClientError) => void,
    role?: Role
  ): void {
    const { connection, target } = this
    const correlationId = connection.allocateCorrelationId()
    const parts = this.encode(batch, correlationId)
    if (this.acks === 0) {
      connection.whenAuthenticated(() => {
        const error = connection.submitOneWay(parts)
        if (error === undefined) appended({ partition: target.partition, ...NO_RESPONSE })
        else failed(error)
      })
      return
    }
    connection.submit(parts, correlationId, this.timeoutMs, {
      received: (bytes, start, end) => {
        this.spare = parts
        const response = this.read(bytes, start, end)
        if (response instanceof ClientError) failed(response)
        else appended(response)
      },
      failed,
      role
    })
  }

  /** Like `send`, but as an Effect. */
  produce(batch: Uint8Array): Effect.Effect<Appended, ClientError> {
    return CurrentRole.use((role) =>
      Effect.callback((resume) => {
        const failed = (error: ClientError): void => resume(Effect.fail(error))
        this.send(batch, (response) => resume(Effect.succeed(response)), failed, role)
      })
    )
  }

  /** A request refers to its batch. If the caller has refilled the same buffer, only the correlation id has to change. */
  private encode(batch: Uint8Array, correlationId: number): ReadonlyArray<Uint8Array> {
    const { spare } = this
    this.spare = undefined
    if (spare?.[1] === batch) {
      writeInt32(spare[0]!, CORRELATION_ID_AT, correlationId)
      return spare
    }
    const { topic, topicId, partition } = this.target
    return encodeRequestFrame(ProduceApi, this.version, correlationId, this.connection.clientId, {
      acks: this.acks,
      timeoutMs: this.timeoutMs,
      topicData: [{ name: topic, topicId, partitionData: [{ index: partition, records: batch }] }]
    })
  }

  private read(bytes: Uint8Array, start: number, end: number): Appended | ClientError {
    const { topic, partition } = this.target
    const entries = decodeProduced(this.version, bytes, start, end)
    return entries instanceof ClientError ? entries : appendedOf(entries[0], topic, partition)
  }
}

type PartitionResponse = ProduceResponse["responses"][number]["partitionResponses"][number]

/** Decodes the response to a Produce request for one topic. */
export function decodeProduced(
  version: number,
  bytes: Uint8Array,
  start: number,
  end: number
): ReadonlyArray<PartitionResponse> | ClientError {
  try {
    return decodeResponse(ProduceApi, version, bytes, start, end).value.responses[0]?.partitionResponses ?? []
  } catch (error) {
    rethrowAssertion(error)
    return clientError("protocol", `Cannot decode the Produce response: ${String(error)}`)
  }
}

export function appendedOf(
  entry: PartitionResponse | undefined,
  topic: string,
  partition: number
): Appended | ClientError {
  if (entry === undefined)
    return clientError("protocol", `The Produce response contains no result for ${topic}-${partition}.`)
  if (entry.errorCode !== ErrorCode.NONE) {
    return brokerError(entry.errorCode, `Producing to ${topic}-${partition}`, entry.errorMessage, [
      onTopic("WRITE", topic)
    ])
  }
  return { partition, baseOffset: entry.baseOffset, logAppendTimeMs: entry.logAppendTimeMs }
}

/** Creates a lane on this connection, with the newest version that both sides support. */
export const produceLane = (
  connection: Connection,
  target: ProduceTarget,
  acks: Acks,
  timeoutMs: number
): Effect.Effect<ProduceLane, ClientError> =>
  Effect.suspend(() => {
    const version = connection.versionOf(ProduceApi)
    return typeof version === "number"
      ? Effect.succeed(new ProduceLane(connection, target, acks, timeoutMs, version))
      : Effect.fail(version)
  })

/** Requests a new, non-transactional producer id. */
export const initProducerId = (client: KafkaClient): Effect.Effect<ProducerIdentity, ClientError> =>
  client.send(
    InitProducerIdApi,
    { transactionalId: null, transactionTimeoutMs: client.timeoutMs },
    ({ errorCode, producerId, producerEpoch }) =>
      errorCode === ErrorCode.NONE ? { producerId, producerEpoch } : brokerError(errorCode, "InitProducerId")
  )
