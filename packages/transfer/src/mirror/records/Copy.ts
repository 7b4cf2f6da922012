/** Copies and verifies one partition (docs/internals/mirror.md). */
import { deleteRecordsBelow } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { readAtLeaders } from "@chronik-effect/client/consume/RangeReader.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { mirrorSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { baseOffset, endOffset, partitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { hasPolicy } from "../../backup/Manifest.ts"
import { type ImportTarget, importBatches, importedEnd } from "../../import/Importer.ts"
import { readConfigs } from "../../import/TopicRequests.ts"
import type { Bounds } from "../source/Bounds.ts"
import { requireCurrentLeaders } from "../source/StaleBrokers.ts"
import { oddTimestampsNote } from "../source/Timestamps.ts"
import type { Mirror, MirroredTopic } from "../state/Mirror.ts"
import { type MirrorReason, mirrorText } from "../state/MirrorReason.ts"
import { agrees, compare, type Verdict } from "./Compare.ts"
import { type Doubt, doubtReason, doubtsOf, setDoubt } from "./Doubts.ts"
import { type Log, type Read, readLog, release, Throttle } from "./LogReader.ts"

/** The offsets at the end of a copy that show whether the source still continues it. */
const TAIL_OFFSETS = 8
/** Skipping a gap cannot be undone, so the source must first return nothing for this part of the timeout. */
const GAP_PATIENCE = 1 / 3
const FETCH_BY_ID_VERSION = 13
const UNTHROTTLED = new Throttle()

export class PartitionCopy {
  topic: MirroredTopic
  /** The source's offsets in the last round, unless a leader did not respond. */
  bounds: Bounds | undefined
  start = 0
  end = 0
  verified = 0
  /** The highest start offset that the source has had. A crash can make it forget a deletion. */
  deleted = 0
  /** Zero until a batch was seen. */
  largestBatch = 0
  /** It stays set after a change of `cleanup.policy`, because the gaps stay too. */
  wasCompacted = false
  /** Why the copy has stopped for good. */
  fault: MirrorReason | undefined
  readonly source: Log
  readonly target: Log & ImportTarget
  readonly name: string
  readonly #mirror: Mirror
  /** Where the last copied batch came from. */
  #last: { readonly connection: Connection | undefined; readonly epoch: number; readonly end: number } | undefined
  /** Since when the source has returned nothing at this offset. */
  #stall: { readonly offset: number; readonly sinceMs: number } | undefined

  constructor(mirror: Mirror, topic: MirroredTopic, partition: number, throttle: Throttle) {
    const place = { topic: topic.name, partition }
    const source = mirrorSource(topic.phase, mirror.clusterId, topic.sourceId)
    this.#mirror = mirror
    this.topic = topic
    this.name = `${topic.name}-${partition}`
    const onThrottle = (side: "source" | "target") => () => mirror.warn(throttledNote(side, mirror[side].clientId))
    const onOddTimestamp = () => mirror.warn(oddTimestampsNote(topic.name))
    this.source = {
      ...place,
      topicId: topic.sourceId,
      client: mirror.source,
      throttle,
      onThrottle: onThrottle("source"),
      onOddTimestamp
    }
    this.target = {
      ...place,
      topicId: topic.targetId,
      client: mirror.target,
      throttle: UNTHROTTLED,
      onThrottle: onThrottle("target"),
      source
    }
  }

  get isBehind(): boolean {
    return this.bounds !== undefined && this.end < this.bounds.stable
  }

  /** The target's offsets must be the older ones, because another command may be copying too. */
  observe(target: Bounds, source: Bounds): Effect.Effect<void, ClientError> {
    this.start = target.start
    this.end = target.end
    this.verified = Math.max(target.start, Math.min(this.verified, target.end))
    if (source.end < target.end) return this.#endsEarly(source.end)
    if (target.start > Math.max(source.start, this.deleted))
      return this.#stop({ _tag: "copy-trimmed", ...this.#place, sourceStart: source.start, targetStart: target.start })
    this.bounds = source
    return Effect.void
  }

  /** A leader that has just changed can report an older end, so only a rejected fetch proves a truncation. */
  #endsEarly(sourceEnd: number): Effect.Effect<never, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const { client } = this.source
      const reason = `ends at offset ${sourceEnd} in the source, but its copy at ${this.end}`
      yield* requireCurrentLeaders(client, [this.topic])
      const range = { ...this.source, from: this.end, end: this.end + 1 }
      const read = (yield* readAtLeaders(client, [range], { maxBytes: 1 }))[0]!
      if ("code" in read && read.code === ErrorCode.OFFSET_OUT_OF_RANGE)
        return yield* this.#stop({ _tag: "source-truncated", ...this.#place, sourceEnd, targetEnd: range.from })
      const advice = "Wait for its leader to catch up. If this lasts, the source has lost records."
      return yield* clientError("timeout", `Partition ${this.name} ${reason}. ${advice}`)
    })
  }

  /** Copies the batches of one fetch, and returns their size. */
  copySome(): Effect.Effect<number, ClientError> {
    return Effect.gen({ self: this }, function* () {
      // The verification runs concurrently, and may have stopped the copy.
      if (this.bounds === undefined) return 0
      const { start, stable, end } = this.bounds
      const offset = this.end
      let read: Read = { batches: [], bytes: 0, nextOffset: Math.max(offset, start), logStartOffset: start }
      let sourceStart = start
      while (read.connection === undefined && read.nextOffset < stable) {
        read = yield* this.#read(read.nextOffset, stable)
        sourceStart = Math.max(sourceStart, read.logStartOffset)
      }
      // A log can start inside a batch, but the copy must not end there.
      if (read.connection === undefined && start < end) {
        this.bounds = { start, stable: offset, end }
        return 0
      }
      yield* this.#admit(read)
      // Kafka Streams deletes the records of its repartition topics as soon as it has read them.
      const isOvertaken = offset > 0 && sourceStart > offset && !this.topic.name.endsWith("-repartition")
      if (isOvertaken && this.topic.sourceId === ZERO_UUID && this.start < offset)
        yield* this.#assume({ kind: "jump", from: offset, end: sourceStart })
      const last = read.batches.at(-1)
      const next = Math.max(read.nextOffset, last === undefined ? 0 : endOffset(last, 0))
      this.end = yield* importBatches(this.target.client, this.target, read.batches, { offset, endOffset: next })
      this.#last = last && { connection: read.connection, epoch: partitionLeaderEpoch(last, 0), end: next }
      if (isOvertaken)
        this.#mirror.warn(
          `The source deleted records of ${this.topic.name} before they were copied. The copy has the same gap.`
        )
      release(read)
      return read.bytes
    })
  }

  /** Reads the source, and passes over offsets that compaction has left without a batch at its end. */
  #read(offset: number, stable: number): Effect.Effect<Read, ClientError> {
    if (!this.topic.isCompacted) return readLog(this.source, offset, stable)
    return Effect.gen({ self: this }, function* () {
      const sinceMs = this.#stall?.offset === offset ? this.#stall.sinceMs : yield* Clock.currentTimeMillis
      const result = yield* Effect.result(readLog(this.source, offset, stable))
      if (result._tag === "Success") return result.success
      this.#stall = result.failure.kind === "timeout" ? { offset, sinceMs } : undefined
      const isLasting = (yield* Clock.currentTimeMillis) - sinceMs >= GAP_PATIENCE * this.source.client.timeoutMs
      if (this.#stall === undefined || !isLasting) return yield* result.failure
      const read = yield* readLog({ ...this.source, skipsGap: true }, offset, stable)
      if (read.connection !== undefined && read.batches.length === 0)
        yield* this.#assume({ kind: "gap", from: offset, end: read.nextOffset })
      return read
    })
  }

  #assume(doubt: Doubt): Effect.Effect<void, ClientError> {
    const { state, warn } = this.#mirror
    return Effect.map(setDoubt(state, this.target, doubt, true), () =>
      warn(mirrorText(doubtReason(this.topic.name, this.source.partition, doubt)))
    )
  }

  /** A gap is proved once the source returns what follows it. Records in it stop the copy. */
  #isSettled({ kind, from, end }: Doubt): Effect.Effect<boolean, ClientError> {
    if (kind === "jump") return Effect.succeed(this.start >= from)
    if (end > this.end) return Effect.succeed(false)
    return compare({ source: this.source, target: this.target, from, end, isCompacted: true }).pipe(
      Effect.provideService(RetryMsMax, 0),
      Effect.catchIf(
        ({ retriable }) => retriable,
        () => Effect.undefined
      ),
      Effect.flatMap((verdict) =>
        verdict === undefined || agrees(verdict)
          ? Effect.succeed(verdict !== undefined)
          : this.#stop({ _tag: "records-withheld", ...this.#place, from, end })
      )
    )
  }

  /** Checks that the batches continue the copy. It runs after their fetch, so it also sees a truncation just before that. */
  #admit({ batches, connection }: Read): Effect.Effect<void, ClientError> {
    const [first] = batches
    if (first !== undefined && baseOffset(first, 0) < this.end) return this.#differs(baseOffset(first, 0))
    for (const batch of batches) {
      this.largestBatch = Math.max(this.largestBatch, batch.length)
      if (batch.length > MAX_MESSAGE_BYTES_LIMIT) return Effect.fail(tooLarge(this.name, batch))
    }
    const epoch = first === undefined ? -1 : partitionLeaderEpoch(first, 0)
    const last = this.#last
    const isSameLog = epoch >= 0 && last?.epoch === epoch && last.end === this.end && last.connection === connection
    if (this.end === 0 || (isSameLog && Number(connection?.versionOf(FetchApi)) >= FETCH_BY_ID_VERSION))
      return Effect.void
    return Effect.flatMap(this.#compare(this.end, this.end), ({ hasCommon }) =>
      hasCommon ? Effect.void : this.#confirmId()
    )
  }

  #confirmId(): Effect.Effect<void, ClientError> {
    const { client, topic, topicId } = this.source
    return Effect.flatMap(client.placement(topic, true), (found) =>
      found.topicId === topicId ? Effect.void : brokerError(ErrorCode.UNKNOWN_TOPIC_ID, `Fetching ${this.name}`)
    )
  }

  /** Without topic ids, a start offset counts only if the source's log continues the copy. */
  acceptStart(): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const [start, { end }] = [this.bounds?.start ?? 0, this]
      if (this.topic.sourceId === ZERO_UUID) {
        const doubts = doubtsOf(this.#mirror.state, this.target)
        if (start > end || doubts.some(({ kind, from }) => kind === "jump" && this.start < from)) return
        if (start < end && !(yield* this.#compare(end, end)).hasCommon) return
      }
      this.deleted = Math.max(this.deleted, start)
    })
  }

  /** Follows the source's start offset. */
  trim(): Effect.Effect<void, ClientError> {
    const { client, topic, partition } = this.target
    // DeleteRecords is not fenced. If the topic is still mirrored, the source's deletion came before any cutover.
    return Effect.gen({ self: this }, function* () {
      yield* importedEnd(client, this.target)
      const offset = Math.min(this.deleted, this.end)
      this.start = (yield* deleteRecordsBelow(client, topic, [{ partition, offset }]))[0]!
    })
  }

  /** Compares what is not verified yet, and at least the last offsets. */
  verify(): Effect.Effect<void, ClientError> {
    const { verified, end } = this
    const advance = (offset: number): void => {
      this.verified = Math.max(this.verified, offset)
    }
    return Effect.gen({ self: this }, function* () {
      const { state } = this.#mirror
      for (const doubt of doubtsOf(state, this.target))
        if (yield* this.#isSettled(doubt)) yield* setDoubt(state, this.target, doubt, false)
      yield* this.#compare(verified, end, advance)
      advance(end)
    })
  }

  #compare(trusted: number, end: number, onAgreed?: (offset: number) => void): Effect.Effect<Verdict, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const { source, target, start, wasCompacted: isCompacted } = this
      const from = Math.max(start, Math.min(trusted, end - TAIL_OFFSETS))
      const range = { source: { ...source, skipsGap: isCompacted }, target, from, end, isCompacted, onAgreed }
      let verdict = yield* compare(range)
      if (!isCompacted && !agrees(verdict)) {
        const configs = (yield* readConfigs(source.client, [source.topic], ["cleanup.policy"]))(source.topic)
        this.wasCompacted ||= typeof configs !== "string" && hasPolicy(configs.all, "compact")
        if (this.wasCompacted) return yield* this.#compare(trusted, end)
      }
      // Compaction may have removed all common records, or a tombstone that was never copied.
      const isInconclusive = !verdict.hasCommon || verdict.gapEnd > trusted
      if (isCompacted && from > start && isInconclusive && agrees(verdict)) {
        range.from = start
        verdict = yield* compare(range)
      }
      // A cleaner may have removed a record's tombstone during the comparison.
      if (verdict.unmatchedAt !== undefined) verdict = yield* compare(range)
      this.largestBatch = Math.max(this.largestBatch, verdict.largestBatch)
      if (verdict.differsAt !== undefined) return yield* this.#differs(verdict.differsAt)
      if (verdict.unmatchedAt === undefined) return verdict
      return yield* this.#stop({ _tag: "record-unmatched", ...this.#place, offset: verdict.unmatchedAt })
    })
  }

  #differs(offset: number): Effect.Effect<never, ClientError> {
    return this.#stop({ _tag: "copy-differs", ...this.#place, offset })
  }

  get #place(): { readonly topic: string; readonly partition: number } {
    return { topic: this.topic.name, partition: this.source.partition }
  }

  #stop(reason: MirrorReason): Effect.Effect<never, ClientError> {
    // The request fails if the topic was cut over meanwhile, which would explain the difference.
    return Effect.flatMap(importedEnd(this.target.client, this.target), () => {
      this.bounds = undefined
      this.fault = reason
      return clientError("protocol", mirrorText(reason))
    })
  }
}

const throttledNote = (side: string, clientId: string): string =>
  `The ${side} throttles the mirror, which waits as long as it is told to. For a faster copy, raise the ${side}'s quota ` +
  `consumer_byte_rate or request_percentage for the mirror's user together with the client id ${clientId}.`

const tooLarge = (name: string, batch: Uint8Array): ClientError =>
  clientError(
    "unsupported",
    `The batch at offset ${baseOffset(batch, 0)} of ${name} has ${batch.length} bytes, but the limit is ` +
      `${MAX_MESSAGE_BYTES_LIMIT}. The copy continues when the source has deleted it. To leave the topic out, pass --skip-topic.`
  )
