/**
 * One Produce request in progress. It waits for all appends, and retains the request's bytes until they are copied.
 * `Phase` names its states.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { shortened } from "@chronik-effect/core/base/Printable.ts"
import { importingMessage } from "@chronik-effect/core/config/MirrorSource.ts"
import { SEQUENCE_OF_ENDED_TRANSACTION, TOO_MANY_PRODUCERS } from "@chronik-effect/core/log/ProducerState.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Sender } from "@chronik-effect/core/proposer/Sender.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { encodeResponseFrame } from "@chronik-effect/core/protocol/Frame.ts"
import {
  ProduceApi,
  type ProduceRequest,
  type ProduceResponse
} from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { baseTimestamp, HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import type { Deadline } from "../../actor/Deadlines.ts"
import type { VerificationResult } from "../../coordinator/TransactionVerification.ts"
import { afterNextPoll, monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { AcceptJob, CodecResult } from "../../io/threads/CodecJobs.ts"
import type { CodecThreadFailed } from "../../io/threads/CodecThread.ts"
import { NO_REGISTRY, type SchemaVerdict } from "../../network/RegistryPort.ts"
import type { Request } from "../../network/RequestHandler.ts"
import { RequestStages, Stages } from "../../observe/RequestStages.ts"
import { METADATA_CATCH_UP } from "../../observe/Waits.ts"
import { Append, type AppendWaiter } from "../../replication/Append.ts"
import type { Partition } from "../../replication/Partition.ts"
import { type TopicAccessCheck, writeAccessCheck } from "../access/RecordAccess.ts"
import { isUnknownTopic } from "../request/MetadataCatchUp.ts"
import {
  acceptBatch,
  type DecompressionBudget,
  finishOffThread,
  REQUEST_DECOMPRESSED_BYTES_MAX,
  type RejectedBatch,
  TICK_DECOMPRESSED_BYTES_MAX
} from "./IncomingBatch.ts"
import { hasMarks, logMarks } from "./MarkAudit.ts"
import {
  addLeaders,
  closeOnError,
  describeRejection,
  isPending,
  type PartitionResponse,
  PENDING,
  pendingResponse,
  setError,
  type TopicResponse,
  toProduceError,
  VERIFICATION_MESSAGES
} from "./ProduceResponses.ts"
import type { ProduceServices } from "./ProduceServices.ts"
import { startedTransaction } from "./ProduceTransaction.ts"
import { ProduceWaits, VALIDATION, VERIFICATION } from "./ProduceWaits.ts"

/** The first version that supports TRANSACTION_ABORTABLE (KIP-890). */
const ABORTABLE_FROM = 11
const IMPLICIT_ADD_FROM = 12
/** The first version whose errors include the current leader (KIP-951). */
const LEADERS_FROM = 10
const IDS_FROM = 13

/**
 * - `submitting`: it validates its batches, and sends them to their partitions.
 * - `suspended`: it waits for metadata, a coordinator, a validation or the next tick. So do its remaining batches, and
 *   the connection's later requests.
 * - `committing`: every batch is submitted or rejected, and it waits for the results. With acks=0, it waits only until
 *   the batches are in memory, so that a client that outruns the disk is slowed down before it can fill a mailbox.
 * - `timed-out`: the client has an error. Batches that are not in their logs yet are dropped.
 * - `ended`: it has its response, needs none, or its connection was closed.
 */
type Phase = "submitting" | "suspended" | "committing" | "timed-out" | "ended"

const NEXT: Readonly<Record<Phase, ReadonlyArray<Phase>>> = {
  submitting: ["suspended", "committing"],
  suspended: ["submitting"],
  committing: ["ended", "timed-out"],
  "timed-out": [],
  ended: []
}

/** A batch that waits for an earlier batch to be processed. */
interface QueuedBatch {
  readonly partition: Partition
  readonly records: Uint8Array | null
  readonly response: PartitionResponse
}

export class PendingProduce implements AppendWaiter, DecompressionBudget {
  inlineBytes = TICK_DECOMPRESSED_BYTES_MAX
  bytes = REQUEST_DECOMPRESSED_BYTES_MAX
  #phase: Phase = "submitting"
  readonly #services: ProduceServices
  readonly #request: Request
  /** Undefined with acks=0, because such a request has no response to wait for. */
  readonly #sender: Sender | undefined
  readonly #isPatient: boolean
  readonly #acks: number
  readonly #transactionalId: string | null
  readonly #timeoutMs: number
  #nowMillis = 0
  #arrivedMillis = 0
  /**
   * The batches that wait, in order. It is set from the first suspension until all are submitted, and the request
   * retains its bytes and holds its connection for that time.
   */
  #queued: Array<QueuedBatch> | undefined
  #nextQueued = 0
  /** The coordinator's verification result for each partition in which this request starts the transaction. */
  #verified: ReadonlyMap<Partition, VerificationResult> | undefined
  #topics: ReadonlyArray<TopicResponse> = []
  /** The number of appends without a result. */
  #outstanding = 0
  #deadline: Deadline | undefined
  #failed: ErrorCode = ErrorCode.NONE
  #throttleMs = 0
  /** The append that completed last. */
  #last: Append | undefined
  /** The append that the trace follows: the last one to complete or fail, or the one that timed out. */
  #traced: Append | undefined
  readonly #waits = new ProduceWaits(isPending)
  /** Returns the error for a topic that the client may not write. Undefined if the client may write all topics. */
  #rejection: TopicAccessCheck | undefined
  /** The topics of the batches that get a line in the audit log. */
  #audited: Map<PartitionResponse, string> | undefined

  constructor(services: ProduceServices, request: Request, body: ProduceRequest) {
    this.#services = services
    this.#request = request
    request.handling = this.#waits
    this.#acks = body.acks
    this.#transactionalId = body.transactionalId
    this.#timeoutMs = Math.max(0, body.timeoutMs)
    this.#sender = body.acks === 0 ? undefined : services.senderOf(request.connection)
    const { receivedAtMicros, start, end, connection } = request
    this.#isPatient = this.#sender?.requested(receivedAtMicros, end - start, connection.resumedAtMicros) === true
  }

  get hasTimedOut(): boolean {
    return this.#phase === "timed-out"
  }

  #moveTo(phase: Phase): void {
    assert(NEXT[this.#phase].includes(phase), "a produce request must pass through its phases in order")
    this.#phase = phase
  }

  /**
   * Starts the request. If a topic is unknown, it first catches up with the metadata, because another node may have
   * just created the topic. The connection's later requests wait meanwhile, or they would overtake this one.
   */
  begin(body: ProduceRequest): void {
    const { catchUp } = this.#services
    if (catchUp === undefined || !this.#hasUnknownPartition(body)) {
      this.#start(body)
      if (this.#phase === "submitting") this.#allSubmitted()
      return
    }
    this.#suspend()
    this.#waits.suspended(METADATA_CATCH_UP)
    catchUp(() => this.#afterWait(() => this.#start(body)))
  }

  #hasUnknownPartition({ topicData }: ProduceRequest): boolean {
    for (const { name, topicId, partitionData } of topicData) {
      for (const { index } of partitionData) if (isUnknownTopic(this.#find(name, topicId, index))) return true
    }
    return false
  }

  #find(name: string, topicId: string, index: number): Partition | ErrorCode {
    const { partitions } = this.#services
    return this.#request.apiVersion >= IDS_FROM
      ? partitions.leadingById(topicId, index)
      : partitions.leading(name, index)
  }

  #start(body: ProduceRequest): void {
    const { quotas, access } = this.#services
    if (access !== undefined)
      this.#rejection = writeAccessCheck(access, this.#request.connection, body, this.#request.apiVersion >= IDS_FROM)
    if (quotas.active.produce)
      this.#throttleMs = quotas.produced(this.#request, this.#request.end - this.#request.start)
    this.#arrivedMillis = this.#nowMillis = this.#services.nowMillis()
    if (this.#transactionalId !== null) this.#verifyTransaction(this.#transactionalId, body)
    this.#topics = body.topicData.map((topic) => ({
      name: topic.name,
      topicId: topic.topicId,
      partitionResponses: topic.partitionData.map((data) => {
        const response = pendingResponse(data.index)
        this.#partition(topic.name, topic.topicId, data.index, data.records, response)
        return response
      })
    }))
  }

  /**
   * Asks the coordinator to verify the transaction. The transaction's first batch in a partition waits for the
   * coordinator's response, and so does every later batch in the request.
   */
  #verifyTransaction(transactionalId: string, body: ProduceRequest): void {
    const started = startedTransaction(
      body,
      (name, topicId) => this.#accessError(name, topicId) === ErrorCode.NONE,
      (name, topicId, index) => this.#find(name, topicId, index)
    )
    if (started === undefined) return
    if (started === "mixed") return this.#rejectMixedProducers()
    const { producer, partitions } = started
    this.#suspend()
    const stages = new Stages()
    this.#waits.suspended(VERIFICATION, stages)
    const { apiVersion } = this.#request
    const { verification, runFork } = this.#services
    const options = { joins: apiVersion >= IMPLICIT_ADD_FROM, knowsAbortable: apiVersion >= ABORTABLE_FROM }
    const verify = Effect.map(verification.ask(transactionalId, producer, partitions, options), (verified) =>
      this.#afterWait(() => {
        this.#verified = new Map(partitions.map((partition, i) => [partition, verified[i]!]))
      })
    )
    // Yield first, so that all batches of the request are queued before the result arrives.
    runFork(Effect.andThen(Effect.yieldNow, Effect.provideService(verify, RequestStages, stages)))
  }

  /** Rejects every batch of the request, as Kafka does. An authorization error takes precedence. */
  #rejectMixedProducers(): void {
    const unauthorized = this.#rejection
    this.#rejection = (topic) => {
      const errorCode = unauthorized?.(topic) ?? ErrorCode.NONE
      return errorCode === ErrorCode.NONE ? ErrorCode.INVALID_PRODUCER_ID_MAPPING : errorCode
    }
  }

  /** Called when every batch has been appended or rejected. Only the wait for the commit remains. */
  #allSubmitted(): void {
    this.#moveTo("committing")
    this.#endIfComplete()
    if (this.#phase === "committing" && this.#acks !== 0)
      this.#deadline = this.#services.deadlines.add(this.#timeoutMs, () => this.#timedOut())
  }

  #endIfComplete(): void {
    if (this.#phase !== "committing") return
    const isComplete = this.#outstanding === 0 || (this.#acks === 0 && this.#failed !== ErrorCode.NONE)
    if (!isComplete) return
    this.#moveTo("ended")
    if (this.#acks === 0) this.#endWithoutResponse()
    else this.#respond()
  }

  copied(append: Append): void {
    if (append.address >= 0) this.#services.recorder.passages.stored(this.#request, append)
    this.#request.release()
    // With acks=0, an append is complete once it is in the log's memory. No further callback follows.
    if (this.#acks === 0 && append.address >= 0) this.appended(append, ErrorCode.NONE)
  }

  appended(append: Append, errorCode: ErrorCode): void {
    const response = append.tag as PartitionResponse
    const audited = this.#audited?.get(response)
    if (audited !== undefined) logMarks(this.#services.audit!, this.#request, audited, errorCode)
    this.#traced = append
    if (errorCode === ErrorCode.NONE) {
      response.baseOffset = append.baseOffset
      if (append.storedTime >= 0) response.logAppendTimeMs = append.storedTime
      this.#last = append
    } else {
      this.#reject(response, errorCode)
      if (errorCode === ErrorCode.POLICY_VIOLATION) response.errorMessage = TOO_MANY_PRODUCERS
      if (errorCode === ErrorCode.INVALID_TOPIC_EXCEPTION) response.errorMessage = importingMessage(append.importSource)
      if (errorCode === ErrorCode.UNKNOWN_PRODUCER_ID) response.errorMessage = SEQUENCE_OF_ENDED_TRANSACTION
    }
    this.#outstanding--
    // After a defect, an append with acks=0 can fail although it was copied.
    if (this.#acks === 0 && this.#phase === "ended") closeOnError(this.#request, this.#failed)
    this.#endIfComplete()
  }

  #accessError(topic: string, topicId: string): ErrorCode {
    return this.#rejection === undefined ? ErrorCode.NONE : this.#rejection({ topic, topicId })
  }

  #nameOf(name: string, topicId: string): string | null {
    if (this.#request.apiVersion < IDS_FROM) return shortened(name)
    return this.#services.image().topicById(topicId)?.name ?? null
  }

  #partition(
    name: string,
    topicId: string,
    index: number,
    records: Uint8Array | null,
    response: PartitionResponse
  ): void {
    const rejected = this.#accessError(name, topicId)
    if (rejected !== ErrorCode.NONE) {
      this.#request.topic = this.#nameOf(name, topicId)
      return this.#reject(response, rejected)
    }
    const partition = this.#find(name, topicId, index)
    this.#request.topic = typeof partition === "number" ? this.#nameOf(name, topicId) : partition.topic
    if (typeof partition === "number") {
      const { early, image } = this.#services
      const topic = this.#request.apiVersion >= IDS_FROM ? topicId : (image().topic(name)?.topicId ?? name)
      if (records !== null) early.recordRejection(topic, index, records, monotonicMicros() / 1000)
      return this.#reject(response, partition)
    }
    if (partition.internal && this.#request.clientId !== "__admin_client") {
      return this.#reject(response, ErrorCode.INVALID_TOPIC_EXCEPTION)
    }
    if (records !== null) this.#services.measures.received(this.#request, partition.topic, records.length)
    response.logStartOffset = partition.logStartOffset
    if (this.#phase === "suspended") this.#queued!.push({ partition, records, response })
    else this.#validate(partition, records, response)
  }

  #validate(partition: Partition, records: Uint8Array | null, response: PartitionResponse): void {
    const { apiVersion } = this.#request
    if (records !== null && this.#services.recorder.enabled) this.#noteAge(records)
    const accepted = acceptBatch(records, partition.settings, apiVersion, this.#nowMillis, this.#transactionalId, this)
    if (!(accepted instanceof Uint8Array) && "kind" in accepted) {
      this.#suspend()
      this.#waits.suspended(VALIDATION)
      return this.#services.codecs.submit(accepted, (result) =>
        this.#afterWait(() => this.#validatedOffThread(partition, response, accepted, result))
      )
    }
    this.#validated(partition, response, accepted)
    if (this.inlineBytes > 0 || this.#phase === "suspended") return
    this.#suspend()
    afterNextPoll(() => this.#afterWait())
  }

  /** Notes the age of the request's oldest batch. Validation may replace the producer's timestamps, so this comes first. */
  #noteAge(batch: Uint8Array): void {
    const timestamp = batch.length < HEADER_BYTES ? -1 : baseTimestamp(batch, 0)
    if (timestamp < 0) return
    const ageMs = Math.round(this.#arrivedMillis - timestamp)
    this.#request.recordAgeMs = Math.max(ageMs, this.#request.recordAgeMs ?? ageMs)
  }

  #validated(partition: Partition, response: PartitionResponse, accepted: Uint8Array | RejectedBatch): void {
    if (!(accepted instanceof Uint8Array)) return this.#rejectBatch(response, accepted)
    const { settings } = partition
    if (settings.timestampType === "LogAppendTime") response.logAppendTimeMs = this.#nowMillis
    else this.#services.checkExpiry(partition, accepted, this.#nowMillis)
    if (settings.validatesKeys || settings.validatesValues) this.#checkSchemas(partition, response, accepted)
    else this.#append(partition, accepted, response)
  }

  #checkSchemas(partition: Partition, response: PartitionResponse, batch: Uint8Array): void {
    const { registry, runFork } = this.#services
    const finish = (verdict: SchemaVerdict): void => {
      if (verdict === undefined) return this.#append(partition, batch, response)
      if (verdict.errorCode === ErrorCode.INVALID_RECORD) this.#reject(response, verdict.errorCode)
      else this.#rejectRetriable(partition, batch, response, verdict.errorCode)
      describeRejection(response, { ...verdict, beforeLog: false })
    }
    const verdict =
      registry === undefined ? NO_REGISTRY : registry.validate(partition.topic, partition.settings, batch, this)
    if (!Effect.isEffect(verdict)) return finish(verdict)
    this.#suspend()
    this.#waits.suspended(VALIDATION)
    runFork(Effect.map(verdict, (late) => this.#afterWait(() => finish(late))))
  }

  #validatedOffThread(
    partition: Partition,
    response: PartitionResponse,
    job: AcceptJob,
    result: CodecResult | CodecThreadFailed
  ): void {
    this.#nowMillis = this.#services.nowMillis()
    this.#validated(partition, response, finishOffThread(job, result, partition.settings, this.#nowMillis, this))
  }

  /** Pauses the rest of this request, and the connection's later requests, until `#afterWait` is called. */
  #suspend(): void {
    this.#moveTo("suspended")
    if (this.#queued !== undefined) return
    this.#queued = []
    this.#request.retain()
    this.#request.connection.hold()
  }

  /** Continues a suspended request. An exception closes the connection, as it does in the socket callback. */
  #afterWait(step?: () => void): void {
    if (this.#phase === "ended") return
    try {
      this.#moveTo("submitting")
      this.#waits.resumed()
      step?.()
      if (this.#phase === "submitting") this.#submitQueued()
    } catch (cause) {
      this.#phase = "ended"
      this.#releaseQueued()
      const text = cause instanceof Error ? cause.stack : cause
      this.#request.close(`an internal error occurred in a produce request: ${String(text)}`)
    }
  }

  #submitQueued(): void {
    const queued = this.#queued!
    this.inlineBytes = TICK_DECOMPRESSED_BYTES_MAX
    this.#nowMillis = this.#services.nowMillis()
    while (this.#nextQueued < queued.length) {
      const { partition, records, response } = queued[this.#nextQueued++]!
      this.#validate(partition, records, response)
      if (this.#phase === "suspended") return
    }
    this.#releaseQueued()
    this.#allSubmitted()
    this.#request.connection.unhold()
  }

  #releaseQueued(): void {
    if (this.#queued !== undefined) this.#request.release()
    this.#queued = undefined
  }

  #append(partition: Partition, batch: Uint8Array, response: PartitionResponse): void {
    if (this.#services.early.size > 0) this.#expectEarlyBatch(partition, batch)
    if (partition.lacksReplicas && this.#acks === -1) return this.#rejectRetriable(partition, batch, response)
    const verified = this.#verified?.get(partition)
    if (verified !== undefined && verified.errorCode !== ErrorCode.NONE) {
      const errorCode = toProduceError(verified.errorCode, this.#request.apiVersion >= IMPLICIT_ADD_FROM)
      this.#rejectRetriable(partition, batch, response, errorCode)
      response.logStartOffset = -1
      response.errorMessage = VERIFICATION_MESSAGES.get(errorCode) ?? null
      return
    }
    if (this.#services.audit !== undefined && hasMarks(partition.topic, batch))
      this.#audited = (this.#audited ?? new Map()).set(response, partition.topic)
    this.#outstanding++
    this.#request.retain()
    const append = new Append(this, response, batch, 0, batch.length, this.#acks)
    append.isPatient = this.#isPatient
    if (verified !== undefined) append.verification = verified.verification
    this.#waits.submitted(partition, append)
    partition.append(append)
  }

  /** Tells the partition if this node rejected the producer's first batch before it led the partition. */
  #expectEarlyBatch(partition: Partition, batch: Uint8Array): void {
    for (const topic of [partition.topic, partition.topicId]) {
      const first = this.#services.early.take(topic, partition.partition, batch, monotonicMicros() / 1000)
      if (first !== undefined) partition.noteRejected(first.header, first.atMs)
    }
  }

  /** Rejects a batch with a retriable error. The producer will send it again. */
  #rejectRetriable(
    partition: Partition,
    batch: Uint8Array,
    response: PartitionResponse,
    errorCode: ErrorCode = ErrorCode.NOT_ENOUGH_REPLICAS
  ): void {
    partition.noteRejected(batch)
    // After any other error, a client retries at the same node.
    this.#reject(response, partition.serves ? errorCode : ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  #reject(response: PartitionResponse, errorCode: ErrorCode): void {
    setError(response, errorCode)
    this.#failed = errorCode
  }

  #leaders(): Partially<ProduceResponse>["nodeEndpoints"] {
    const isMisdirected = ({ errorCode }: PartitionResponse) => errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (this.#request.apiVersion < LEADERS_FROM) return undefined
    if (!this.#topics.some(({ partitionResponses }) => partitionResponses.some(isMisdirected))) return undefined
    return addLeaders(this.#topics, this.#services.leadersFor(this.#request.connection.listener))
  }

  #rejectBatch(response: PartitionResponse, rejected: RejectedBatch): void {
    this.#reject(response, rejected.errorCode)
    describeRejection(response, rejected)
  }

  #timedOut(): void {
    if (this.#phase === "ended") return
    this.#moveTo("timed-out")
    this.#traced = this.#waits.timedOut()
    for (const { partitionResponses } of this.#topics) {
      for (const response of partitionResponses) {
        if (response.baseOffset === PENDING) this.#reject(response, ErrorCode.REQUEST_TIMED_OUT)
      }
    }
    this.#respond()
  }

  /** Ends a request with acks=0. The client expects no response, so a closed connection is its only sign of failure. */
  #endWithoutResponse(): void {
    if (this.#failed === ErrorCode.NONE) this.#request.respondNothing()
    else closeOnError(this.#request, this.#failed)
    this.#record(monotonicMicros())
  }

  #respond(): void {
    const { measures, proposer, deadlines, quotas } = this.#services
    const request = this.#request
    if (quotas.active.time) this.#throttleMs = Math.max(this.#throttleMs, quotas.timeThrottleMs(request))
    if (this.#deadline !== undefined) deadlines.remove(this.#deadline)
    request.respond(
      encodeResponseFrame(ProduceApi, request.apiVersion, request.correlationId, {
        responses: this.#topics,
        throttleTimeMs: this.#throttleMs,
        nodeEndpoints: this.#failed === ErrorCode.NONE ? undefined : this.#leaders()
      })
    )
    const { writtenMicros, durableMicros } = proposer.times
    // Use the commit time that the proposer recorded only if that commit completed the request. In a cluster, an append
    // is committed by the followers' acknowledgments, not by the local write.
    const isCommit = this.#failed === ErrorCode.NONE && this.#last !== undefined && this.#last.address >= 0
    const isStandalone = this.#services.partitions.replication === undefined
    const committedMicros = isStandalone && isCommit ? proposer.times.committedMicros : monotonicMicros()
    this.#sender!.answered(committedMicros, request.end - request.start)
    this.#record(committedMicros)
    const appendedMicros = this.#last === undefined ? 0 : this.#last.appendedMicros
    measures.produced(request.receivedAtMicros, appendedMicros, writtenMicros, durableMicros, committedMicros)
  }

  #record(doneMicros: number): void {
    const { recorder, measures } = this.#services
    const last = this.#traced
    if (last !== undefined && last.queuedMicros !== 0) this.#waits.dequeued(last)
    const partition = this.#waits.partitionOf(last)
    if (partition !== undefined) this.#request.topic = partition.topic
    // Pass only the WAL address. The flight recorder looks up the WAL block later, when the trace is requested.
    recorder.responded(
      this.#request,
      doneMicros,
      this.#failed,
      last === undefined ? 0 : last.appendedMicros,
      0,
      0,
      last === undefined || last.endOffset < 0 || this.#acks === 0 ? 0 : doneMicros,
      0,
      partition === undefined ? -1 : partition.logId,
      last === undefined ? -1 : last.endOffset,
      last === undefined ? -1 : last.address,
      this.#topics
    )
    measures.responded(ProduceApi.key, doneMicros - this.#request.receivedAtMicros)
    measures.rejected(ProduceApi.key, this.#failed)
    measures.requested(this.#request, this.#request.topic ?? null, this.#throttleMs)
  }
}
