/**
 * A model of the durability guarantees given in a run, which define what a start may recover.
 *
 * For each partition it holds the submitted batches in order with their expected offsets, the acknowledged offset, the
 * log start and the durable log start. For the metadata log it holds the applied commands and the pending command.
 * `verify` checks a started node against the model and then adopts the recovered state, because a node must never lose
 * data that it has served after a start.
 */
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { conversionBefore } from "@chronik-effect/core/metadata/Formats.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Append } from "@chronik-effect/server/replication/Append.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import type { Read } from "@chronik-effect/server/storage/log/LogReader.ts"
import { Deferred, Effect, Exit } from "effect"
import type { StorageStack } from "./StorageStack.ts"

export class Violation extends Error {}

const ensure = (holds: boolean, message: () => string): void => {
  if (!holds) throw new Violation(message())
}

/** The producer ids of the script's idempotent producers. */
export const PRODUCERS = [7, 8] as const
const IN_FLIGHT_MAX = 5

interface Batch {
  readonly base: number
  readonly end: number
  /** As sent. */
  readonly sent: Uint8Array
  /** As stored in the log. */
  readonly stored: Uint8Array
  readonly producerId: number
}

interface AppliedAt {
  readonly index: number
  readonly command: Command
}

export interface Outcome {
  readonly errorCode: number
  readonly baseOffset: number
}

/** The expected state of one partition. */
export class ExpectedLog {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  batches: Array<Batch> = []
  /** Every offset below this was acknowledged, or was read after a start. */
  acknowledged = 0
  /** The highest log start so far, and the log start at the last WAL flush. */
  start = 0
  durableStart = 0
  /**
   * The oldest batch that each producer may still retry. A client has at most five batches in flight, so if it sent a
   * sixth that a crash lost, the first was already acknowledged.
   */
  readonly retriedFrom = new Map<number, number>()

  constructor(topic: string, topicId: string, partition: number) {
    this.topic = topic
    this.topicId = topicId
    this.partition = partition
  }

  get end(): number {
    return this.batches.at(-1)?.end ?? this.start
  }
  get name(): string {
    return `${this.topic}-${this.partition}`
  }

  add(sent: Uint8Array): Batch {
    const base = this.end
    const stored = sent.slice()
    RecordBatch.setBaseOffset(stored, 0, base)
    RecordBatch.setPartitionLeaderEpoch(stored, 0, 0)
    const end = RecordBatch.endOffset(stored, 0)
    const batch = { base, end, sent, stored, producerId: RecordBatch.producerId(sent, 0) }
    this.batches.push(batch)
    return batch
  }

  /** Returns a producer's next sequence, assuming that all its batches so far were appended. */
  nextSequence(producerId: number): number {
    const last = this.lastOf(producerId)
    return last === undefined
      ? 0
      : RecordBatch.baseSequence(last.sent, 0) + RecordBatch.lastOffsetDelta(last.sent, 0) + 1
  }

  lastOf(producerId: number): Batch | undefined {
    return this.batches.findLast((batch) => batch.producerId === producerId)
  }

  between(start: number, end: number): Uint8Array {
    return concatBytes(this.batches.filter((b) => b.end > start && b.end <= end).map((b) => b.stored))
  }
}

let salt = 0

/** Builds a unique batch with `records` records and `bytes` bytes in total. */
export const makeBatch = (records: number, bytes: number, producerId = -1, sequence = -1): Uint8Array => {
  const value = new Uint8Array(Math.max(4, Math.floor(bytes / records)))
  const inputs = Array.from({ length: records }, () => {
    for (let j = 0, x = ++salt * 2_654_435_761; j < value.length; j += 5) value[j] = x = (x * 31 + j) >>> 0
    return { timestamp: Date.now(), value: value.slice() }
  })
  return buildBatch(inputs, producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence: sequence })
}

/** Submits a batch to a partition. `told` is called synchronously with the outcome. */
export const submitBatch = (
  partition: Partition,
  batch: Uint8Array,
  told: (outcome: Outcome) => void = () => {}
): Effect.Effect<Outcome> => {
  const outcome = Deferred.makeUnsafe<Outcome>()
  const waiter = {
    copied: () => {},
    appended: (append: Append, errorCode: ErrorCode) => {
      const result = { errorCode, baseOffset: append.baseOffset }
      told(result)
      Deferred.doneUnsafe(outcome, Exit.succeed(result))
    }
  }
  partition.append(new Append(waiter, 0, batch, 0, batch.length, -1))
  return Deferred.await(outcome)
}

export const readAll = Effect.fnUntraced(function* (
  partition: Partition,
  from: number,
  end: number,
  maxBytes = 20_000
) {
  const parts: Array<Uint8Array> = []
  let at = from
  while (at < end) {
    let read: Read = partition.read(at, end, maxBytes, true)
    if (read.cold !== undefined) read = yield* partition.store.readCold(read.cold)
    ensure(
      read.bytes > 0,
      () => `a read of ${partition.topic}-${partition.partition} at ${at} of ${end} returned nothing`
    )
    parts.push(...read.slices.map((slice) => slice.slice()))
    for (const lease of read.leases) lease.release()
    at = read.nextOffset
  }
  return concatBytes(parts)
})

export class DurabilityModel {
  /** By topic id and partition. */
  readonly logs = new Map<string, ExpectedLog>()
  /** The applied commands, in order. The log has its own entries between them. */
  commands: Array<AppliedAt> = []
  /** The proposed command that has no result yet, and its expected index. */
  pending: AppliedAt | undefined
  /** A violation by a running node, found in a node callback. `throwIfViolated` throws it. */
  broken: Violation | undefined
  #clusterId = ""

  log(topic: string, topicId: string, partition: number): ExpectedLog {
    const key = `${topicId}/${partition}`
    const known = this.logs.get(key)
    if (known !== undefined) return known
    const log = new ExpectedLog(topic, topicId, partition)
    this.logs.set(key, log)
    return log
  }

  /** Returns the metadata image after the applied commands and `more`, for a log that ends at `endOffset`. */
  image(endOffset: number, more: ReadonlyArray<AppliedAt> = []): MetadataImage {
    let image = emptyImage(this.#clusterId)
    for (const { index, command } of [...this.commands, ...more]) image = replay(image, command, index).image
    ensure(
      image.offset <= endOffset,
      () => `the metadata was recovered to ${endOffset}, but ${image.offset} was acknowledged`
    )
    return image.with({ offset: endOffset })
  }

  /** Appends a batch and records its acknowledgment. An outcome counts only while `isAlive` returns true. */
  append(partition: Partition, log: ExpectedLog, sent: Uint8Array, isAlive: () => boolean): Effect.Effect<Outcome> {
    const batch = log.add(sent)
    return submitBatch(partition, sent, ({ errorCode, baseOffset }) => {
      if (!isAlive()) return
      if (errorCode === ErrorCode.NONE) {
        if (baseOffset !== batch.base) {
          this.broken ??= new Violation(`${log.name} returned offset ${baseOffset} for the batch at ${batch.base}`)
        }
        log.acknowledged = Math.max(log.acknowledged, batch.end)
      } else if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR && log.batches.at(-1) === batch && isAlive()) {
        // Drops the last batch if it was rejected before it got an offset. A batch that was waiting for the disk may
        // still be in the log.
        if (partition.logEndOffset <= batch.base) log.batches.pop()
      }
    })
  }

  propose(stack: StorageStack, command: Command, isAlive: () => boolean): Effect.Effect<void, unknown> {
    return Effect.suspend(() => {
      const conversion = conversionBefore(stack.metadata.image(), command)
      // The store would otherwise append it by itself, and two commands would be pending.
      if (conversion !== undefined) {
        const next = Effect.suspend(() => (isAlive() ? this.propose(stack, command, isAlive) : Effect.void))
        return Effect.andThen(this.propose(stack, conversion, isAlive), next)
      }
      // One command at a time: it gets the next index.
      const at = { index: stack.metadata.image().offset, command }
      this.pending = at
      return Effect.map(stack.metadata.propose(command, 60_000), (result) => {
        if (!isAlive()) return
        ensure(result._tag !== "Rejected", () => `a command was rejected: ${JSON.stringify(result)}`)
        this.commands.push(at)
        this.pending = undefined
      })
    })
  }

  /** Throws a violation that was found in a callback. */
  throwIfViolated(): void {
    if (this.broken !== undefined) throw this.broken
  }

  /** Records a WAL flush, which makes the current log starts durable. */
  flushed(): void {
    for (const log of this.logs.values()) log.durableStart = log.start
  }

  /** Checks a node that has just started, and not yet registered, against the model. */
  readonly verify = Effect.fnUntraced({ self: this }, function* (this: DurabilityModel, stack: StorageStack) {
    this.#verifyMetadata(stack.recoveredImage)
    const known = new Set<string>()
    for (const topic of stack.metadata.image().topics()) {
      for (const { partition: number } of topic.partitions) {
        const partition = stack.partitions.findById(topic.topicId, number)
        ensure(partition !== undefined, () => `${topic.name}-${number} is in the image and not hosted`)
        known.add(`${topic.topicId}/${number}`)
        yield* this.#verifyLog(stack, partition!, this.log(topic.name, topic.topicId, number))
      }
    }
    for (const [key, log] of this.logs) {
      if (known.has(key)) continue
      ensure(
        stack.partitions.findById(log.topicId, log.partition) === undefined,
        () => `the deleted partition ${log.name} has reappeared`
      )
      this.logs.delete(key)
    }
  })

  #verifyMetadata(image: MetadataImage): void {
    this.#clusterId = image.clusterId
    const { pending } = this
    this.pending = undefined
    const found = encodeSnapshot(image)
    const isAfter = (more: ReadonlyArray<AppliedAt>) =>
      Buffer.compare(found, encodeSnapshot(this.image(image.offset, more))) === 0
    if (isAfter([])) return
    const withPending = pending !== undefined && isAfter([pending])
    ensure(withPending, () => {
      const names = [...image.topics()].map((topic) => topic.name).join(", ")
      return (
        `the metadata was recovered to ${image.offset} (topics ${names}), but ${this.commands.length} commands ` +
        "were acknowledged"
      )
    })
    this.commands.push(pending!)
  }

  readonly #verifyLog = Effect.fnUntraced(
    { self: this },
    function* (this: DurabilityModel, stack: StorageStack, partition: Partition, log: ExpectedLog) {
      const { logStartOffset: start, logEndOffset: end, highWatermark, lastStableOffset } = partition
      const at = () => `${log.name}: start ${start}, end ${end}, high watermark ${highWatermark}`
      const wanted = () => `start ${log.durableStart}..${log.start}, acknowledged ${log.acknowledged}, sent ${log.end}`
      ensure(start >= log.durableStart && start <= log.start, () => `${at()}; wrong log start, expected ${wanted()}`)
      ensure(end >= log.acknowledged, () => `${at()}; acknowledged records are lost, expected ${wanted()}`)
      ensure(end <= Math.max(log.end, start), () => `${at()}; more than was ever sent, expected ${wanted()}`)
      ensure(highWatermark === end && lastStableOffset === end, () => `${at()}; wrong high watermark`)
      const bytes = yield* readAll(partition, start, end)
      const same = Buffer.compare(bytes, log.between(start, end)) === 0
      ensure(same, () => `${at()}; the bytes differ from the bytes sent, expected ${wanted()}`)
      for (const producerId of PRODUCERS) {
        const inFlight = log.batches.filter((batch) => batch.producerId === producerId).slice(-IN_FLIGHT_MAX)
        const oldest = Math.max(log.retriedFrom.get(producerId) ?? 0, inFlight[0]?.base ?? 0)
        log.retriedFrom.set(producerId, oldest)
      }
      log.batches = log.batches.filter((batch) => batch.end <= end)
      log.acknowledged = end
      log.start = log.durableStart = start
      this.#verifyProducers(stack, partition, log)
    }
  )

  /** Checks that retries get the original offset and that the next sequence would be accepted. */
  #verifyProducers(stack: StorageStack, partition: Partition, log: ExpectedLog): void {
    const { producers } = partition.store
    const now = stack.stores.context.nowMillis()
    for (const producerId of PRODUCERS) {
      const mine = log.batches.filter((batch) => batch.producerId === producerId)
      // A start does not have to recover batches that retention has removed.
      if (mine.length === 0 || mine.at(-1)!.base < log.start) continue
      const from = Math.max(log.start, log.retriedFrom.get(producerId) ?? 0)
      for (const batch of mine.slice(-IN_FLIGHT_MAX).filter((one) => one.base >= from)) {
        const { errorCode, duplicate } = producers.check(batch.sent, 0, now)
        ensure(
          errorCode === ErrorCode.NONE && duplicate?.baseOffset === batch.base,
          () =>
            `${log.name}: a retry of producer ${producerId} at ${batch.base} got ${errorCode}/${duplicate?.baseOffset}`
        )
      }
      const next = makeBatch(1, 10, producerId, log.nextSequence(producerId))
      const { errorCode, duplicate } = producers.check(next, 0, now)
      ensure(
        errorCode === ErrorCode.NONE && duplicate === undefined,
        () => `${log.name}: the next sequence of producer ${producerId} got ${errorCode}`
      )
    }
  }
}
