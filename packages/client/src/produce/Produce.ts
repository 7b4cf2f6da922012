/**
 * Produces batches to partitions, with or without a producer id.
 *
 * `ProduceLane` is the low-level API that the benchmark uses: it sends an encoded batch in a Produce request on one
 * connection. `makeProducer` is the high-level API: it builds the batch, finds the leader, assigns sequence numbers for
 * an idempotent producer, and retries with the same sequence number if the response is lost.
 */

import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { writeInt32 } from "@chronik-effect/core/base/Bytes.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi, type ProduceResponse } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { incrementSequence } from "@chronik-effect/core/record/RecordBatch.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import { brokerError, ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { CurrentRole, type Role } from "../connection/Silence.ts"
import { WITHDRAWN } from "./Withdrawals.ts"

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

  /** Like `send`, but as an Effect. A function is called in the same step as the write, and may withdraw the batch. */
  produce(batch: Uint8Array | (() => Uint8Array | undefined)): Effect.Effect<Appended, ClientError> {
    return CurrentRole.use((role) =>
      Effect.callback((resume) => {
        const bytes = typeof batch === "function" ? batch() : batch
        if (bytes === undefined) return resume(Effect.fail(WITHDRAWN))
        const failed = (error: ClientError): void => resume(Effect.fail(error))
        this.send(bytes, (response) => resume(Effect.succeed(response)), failed, role)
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
  client.atAny((connection) =>
    Effect.gen(function* () {
      const response = yield* connection.request(InitProducerIdApi, {
        transactionalId: null,
        transactionTimeoutMs: client.timeoutMs
      })
      if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "InitProducerId")
      return { producerId: response.producerId, producerEpoch: response.producerEpoch }
    })
  )

export interface ProducerOptions {
  /** Default: -1 (all in-sync replicas). */
  readonly acks?: Acks | undefined
  readonly codec?: Codec | undefined
  /** Whether to use a producer id and sequence numbers, so that a retried batch is stored once. Implies acks=-1. */
  readonly idempotent?: boolean | undefined
  /** Wraps each attempt to send a batch, including retries. */
  readonly watch?: (attempt: Effect.Effect<Appended, ClientError>) => Effect.Effect<Appended, ClientError>
}

/** A batch whose records can be withdrawn until the broker may have stored it. */
export interface Draft {
  /** Returns the records that are still wanted. It is called in the same step as each write, until `onUnsure` is. */
  readonly take: () => ReadonlyArray<RecordInput>
  /** Returns whether any record is still wanted. If none is, the send fails instead of writing or trying again. */
  readonly isWanted: () => boolean
  /** Called if a try has failed that may have stored the batch, and so used its sequence numbers. */
  readonly onUnsure?: () => void
}

/** After these errors, the partition does not have the batch. A deposed leader's error can follow its append. */
const REFUSALS: ReadonlySet<number | undefined> = new Set([
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID
])

export interface Producer {
  readonly identity: ProducerIdentity | undefined
  /** Sends the records as one batch. Batches of one partition are stored in the order of the calls. */
  readonly send: (
    topic: string,
    partition: number,
    records: ReadonlyArray<RecordInput> | Draft,
    codec?: Codec
  ) => Effect.Effect<Appended, ClientError>
}

interface PartitionState {
  /** Allows one batch at a time, so that a retry cannot reorder batches. */
  readonly lock: Semaphore.Semaphore
  nextSequence: number
}

/**
 * Waits until the broker has read the earlier requests, which closing the connection could otherwise drop. With acks=0,
 * a broker reports a rejected batch only by disconnecting.
 */
const untilReceived = (connection: Connection): Effect.Effect<unknown, ClientError> =>
  Effect.mapError(connection.requestIn(ApiVersionsApi, 0, {}), ({ message }) =>
    clientError("protocol", `${message} The broker may have rejected the records. With acks=0, it does not say why.`)
  )

export const makeProducer = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: ProducerOptions = {}
): Effect.fn.Return<Producer, ClientError> {
  const acks = options.idempotent === true ? -1 : (options.acks ?? -1)
  const identity = options.idempotent === true ? yield* initProducerId(client) : undefined
  const partitions = new Map<string, PartitionState>()

  const send: Producer["send"] = (topic, partition, records, codec = options.codec) =>
    Effect.suspend(() => {
      const key = `${topic}-${partition}`
      const known = partitions.get(key)
      const state = known ?? { lock: Semaphore.makeUnsafe(1), nextSequence: 0 }
      if (known === undefined) partitions.set(key, state)
      const draft = "take" in records ? records : { take: () => records, isWanted: () => true }
      return state.lock.withPermits(1)(sendNext(state, topic, partition, draft, codec))
    })

  const sendNext = (state: PartitionState, topic: string, partition: number, draft: Draft, codec?: Codec) =>
    Effect.suspend(() => {
      let batch: Uint8Array | undefined
      let count = 0
      let mayBeStored = false
      const batchToWrite = (): Uint8Array | undefined => {
        if (!draft.isWanted()) return undefined
        // The broker recognizes a repeated batch by its first and last sequence numbers.
        if (mayBeStored) return batch
        const records = draft.take()
        const numbered = identity === undefined ? {} : { ...identity, baseSequence: state.nextSequence }
        count = records.length
        batch = buildBatch(records, { ...(codec === undefined ? {} : { codec, compress }), ...numbered })
        return batch
      }
      const attempt = (connection: Connection) => {
        let isWritten = false
        const write = (): Uint8Array | undefined => {
          const bytes = batchToWrite()
          isWritten = bytes !== undefined && connection.isOpen
          return bytes
        }
        const noteFailure = ({ code }: ClientError): Effect.Effect<void> =>
          Effect.sync(() => {
            if (!isWritten || REFUSALS.has(code)) return
            mayBeStored = true
            draft.onUnsure?.()
          })
        return Effect.gen(function* () {
          const { topicId } = yield* client.placement(topic)
          const lane = yield* produceLane(connection, { topic, topicId, partition }, acks, client.timeoutMs)
          if (connection.reauthentication !== undefined) yield* connection.writable
          const written = lane.produce(write)
          const appended = yield* options.watch?.(written) ?? written
          if (acks === 0) yield* untilReceived(connection)
          // Advance only after the response: an unacknowledged batch is retried with the same sequence number.
          state.nextSequence = incrementSequence(state.nextSequence, count)
          return appended
        }).pipe(Effect.tapError(noteFailure))
      }
      return client.atLeader(topic, partition, attempt, draft.isWanted)
    })

  return { identity, send }
})
