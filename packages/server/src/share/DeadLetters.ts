/**
 * Writes a group's dead letters to its dead-letter topic (KIP-1191). A dead letter stays in the delivery state until its
 * write is committed, so it is written at least once. If the topic cannot take it, it waits, and the reason is logged.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { importingMessage } from "@chronik-effect/core/config/MirrorSource.ts"
import type { ShareGroupSettings } from "@chronik-effect/core/config/ShareGroupSettings.ts"
import { type TopicSettings, topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { shareVersion } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import { type Content, DeadLetterBatch } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import { recordsIn } from "@chronik-effect/core/share/DeliveryState.ts"
import type { DeadLetterWork } from "@chronik-effect/core/share/ShareWork.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Effect, Result } from "effect"
import { createTopic } from "../metadata/TopicCreation.ts"
import type { Partition } from "../replication/Partition.ts"
import type { TieredLogs } from "../replication/TieredLogs.ts"
import { attempt } from "../storage/segment/StorageError.ts"
import { DeadLetterFailed, encodeDeadLetters } from "./DeadLetterEncoding.ts"
import { type PartitionLog, releaseRead } from "./PartitionLog.ts"
import type { ShareServices } from "./ShareServices.ts"

const ENABLE = "errors.deadletterqueue.group.enable"
const CREATION_TIMEOUT_MS = 5_000
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024
/** The bytes that are read for one batch of dead letters, which bounds how long it blocks the event loop. */
const READ_BYTES_MAX = 8 * 1024 * 1024

/** Writes the first of the dead letters as one batch, and returns how many. Fails with the reason if none was written. */
export const writeDeadLetters: (
  services: ShareServices,
  group: string,
  settings: ShareGroupSettings,
  work: DeadLetterWork<PartitionLog>
) => Effect.Effect<number, DeadLetterFailed> = Effect.fnUntraced(function* (
  services,
  group,
  settings,
  { led, ranges }
) {
  const topic = yield* findTopic(services, settings.deadLetterTopic!)
  const target = topicSettings(topic, services.metadata.brokerConfig())
  const problem = topicProblem(topic, target)
  if (problem !== undefined) return yield* new DeadLetterFailed({ message: problem })
  const now = services.stampMs()
  const source = { group, topic: led.log.topic, partition: led.partition }
  const letters = new DeadLetterBatch(source, target.maxMessageBytes, now)
  const originals = new Originals(led.log, services.tiers)
  let hasRoom = true
  for (const range of ranges) {
    for (let offset = range.firstOffset; hasRoom && offset <= range.lastOffset; offset++) {
      if (settings.copiesDeadLetters && !originals.has(offset)) yield* originals.load(offset)
      hasRoom = letters.add(offset, range, settings.copiesDeadLetters ? originals.at(offset) : undefined)
      hasRoom &&= originals.readBytes < READ_BYTES_MAX || originals.has(offset + 1)
    }
  }
  // A former leader's log may lack the originals.
  if (!led.log.isCurrent) return 0
  const { count } = letters.builder
  assert(count > 0 && count <= recordsIn(ranges), "a batch must have at least one of the waiting dead letters")
  let batch = yield* encodeDeadLetters(letters.builder, target, now, originals.firstBatch)
  if (batch.length > target.maxMessageBytes && settings.copiesDeadLetters) {
    assert(count === 1, "only a single dead letter may exceed its topic's limit")
    const bare = new DeadLetterBatch(source, target.maxMessageBytes, now)
    const reason = `it exceeds the dead-letter topic's limit of ${target.maxMessageBytes} bytes`
    bare.add(ranges[0]!.firstOffset, ranges[0]!, reason)
    batch = yield* encodeDeadLetters(bare.builder, target, now)
  }
  const { partition, leader } = topic.partitions[led.partition % topic.partitions.length]!
  const { errorCode } = yield* services.call(leader, {
    _tag: "AppendDeadLetters",
    topicId: topic.topicId,
    partition,
    batch
  })
  if (errorCode === ErrorCode.NONE) return count
  const reason = errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE ? "its leader did not respond" : errorName(errorCode)
  return yield* new DeadLetterFailed({ message: `The write to its partition ${partition} failed: ${reason}.` })
})

const findTopic = Effect.fnUntraced(function* ({ metadata }: ShareServices, name: string) {
  const broker = metadata.brokerConfig()
  const prefix = broker.text("errors.deadletterqueue.topic.name.prefix") ?? ""
  if (shareVersion(metadata.image()) < 2)
    return yield* new DeadLetterFailed({ message: "Upgrade the feature share.version to level 2." })
  if (!name.startsWith(prefix))
    return yield* new DeadLetterFailed({ message: `Choose a topic whose name starts with ${prefix}` })
  const topic = metadata.image().topic(name)
  if (topic !== undefined) return topic
  if (!broker.boolean("errors.deadletterqueue.auto.create.topics.enable"))
    return yield* new DeadLetterFailed({
      message: `The topic does not exist. Create it with the config ${ENABLE}=true.`
    })
  const configs = [{ name: ENABLE, value: "true" }]
  const request = { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs }
  const created = yield* createTopic(metadata, request, CREATION_TIMEOUT_MS)
  return Result.isSuccess(created)
    ? created.success
    : yield* new DeadLetterFailed({ message: `It cannot be created: ${created.failure.message}` })
})

const topicProblem = (topic: TopicImage, settings: TopicSettings): string | undefined => {
  if (topic.internal) return "It is an internal topic. Choose another."
  if (settings.importSource !== "") return importingMessage(settings.importSource)
  if (!settings.acceptsDeadLetters) return `Set the topic's config ${ENABLE} to true.`
  if (settings.compacts) return "Compaction would remove dead letters. Set the topic's cleanup.policy to delete."
  if (settings.validatesKeys || settings.validatesValues)
    return "A dead letter may not match a schema. Turn off the topic's schema validation."
  return undefined
}

/** Appends a batch of dead letters on the leader of its partition. */
export const appendDeadLetters = (partition: Partition | ErrorCode, batch: Uint8Array): Effect.Effect<ErrorCode> => {
  if (typeof partition === "number") return Effect.succeed(partition)
  if (
    batch.length < RecordBatch.HEADER_BYTES ||
    RecordBatch.sizeInBytes(batch, 0) !== batch.length ||
    !RecordBatch.verifyCrc(batch, 0)
  )
    return Effect.succeed(ErrorCode.CORRUPT_MESSAGE)
  if (partition.lacksReplicas) return Effect.succeed(ErrorCode.NOT_ENOUGH_REPLICAS)
  return Effect.match(partition.appendBatch(batch), {
    onSuccess: () => ErrorCode.NONE,
    onFailure: ({ errorCode }) => errorCode
  })
}

const GONE = "it is no longer in the log"

/** Reads original records, with one read per batch if their offsets ascend. */
class Originals {
  readBytes = 0
  firstBatch: Uint8Array | undefined
  readonly #log: PartitionLog
  readonly #tiers: TieredLogs
  #records: RecordReader | string = GONE
  #offset = 0
  #endOffset = 0

  constructor(log: PartitionLog, tiers: TieredLogs) {
    this.#log = log
    this.#tiers = tiers
  }

  has(offset: number): boolean {
    return this.#offset <= offset && offset < this.#endOffset
  }

  load(offset: number): Effect.Effect<void, DeadLetterFailed> {
    const partition = this.#log.source
    return attempt(() => partition.read(offset, partition.highWatermark, 1, true)).pipe(
      Effect.flatMap((read) => (read.cold === undefined ? Effect.succeed(read) : partition.store.readCold(read.cold))),
      Effect.flatMap((read) => {
        const batch: Uint8Array | undefined = read.slices[0] && new Uint8Array(read.slices[0])
        releaseRead(read)
        // The record may also have left the disk during the read.
        if (!this.#log.isOffloaded(offset)) return Effect.succeed(batch)
        return Effect.map(this.#tiers.read(partition, offset, 1), ({ batches }) => batches)
      }),
      Effect.map((batch) => this.#open(batch, offset)),
      Effect.mapError(
        ({ message }) => new DeadLetterFailed({ message: `The original record cannot be read: ${message}` })
      )
    )
  }

  #open(batch: Uint8Array | undefined, offset: number): void {
    this.firstBatch ??= batch
    const records = batch === undefined ? GONE : openRecords(batch, 0, decompress, DECOMPRESSED_BYTES_MAX)
    this.#records = records instanceof CompressionFault ? "its batch cannot be decompressed" : records
    this.#endOffset = batch === undefined ? offset + 1 : RecordBatch.endOffset(batch, 0)
    if (typeof this.#records !== "string") this.readBytes += this.#records.bytes.length
  }

  /** Returns a record of the loaded batch, or the reason why it is missing. */
  at(offset: number): Content | string {
    const records = this.#records
    assert(offset < this.#endOffset, "an original must be loaded before it is copied")
    this.#offset = offset
    if (typeof records === "string") return records
    while (records.index < 0 || records.offset < offset) if (!records.next()) return GONE
    return records.offset === offset ? { key: records.key(), value: records.value(), headers: records.headers() } : GONE
  }
}
