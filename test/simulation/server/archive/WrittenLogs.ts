/**
 * Every batch that the leaders have written, and when it was committed. Neither retention nor compaction removes
 * anything here. The batches of a log form a tree, because a new leader may continue from an earlier batch.
 */
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { here, type SimProcess } from "../SimProcess.ts"

/** The key and value are Latin-1, which keeps every byte. */
export interface PlainRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
}

export interface Batch {
  readonly baseOffset: number
  readonly endOffset: number
  /** Set if the batch belongs to a transaction. */
  readonly producerId: number | undefined
  readonly marker: "commit" | "abort" | undefined
  /** Empty for a control batch. */
  readonly records: ReadonlyArray<PlainRecord>
}

export interface WrittenBatch extends Batch {
  readonly parent: WrittenBatch | undefined
  /** The size of the log that ends with this batch. */
  readonly logBytes: number
  /** The markers that end the batch's transaction, at most one per branch. */
  readonly markers: Array<WrittenBatch>
  /** The batch was committed no later than this. */
  committedMs: number | undefined
}

export const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString("latin1")

export const parseBatch = (bytes: Uint8Array, at = 0): Batch => {
  const reader = recordsOf(bytes, at)
  if (!("next" in reader)) throw reader
  const records: Array<PlainRecord> = []
  while (reader.next()) {
    const { offset, timestamp } = reader
    records.push({ offset, timestamp, key: textOf(reader.key()), value: textOf(reader.value()) })
  }
  const isControl = RecordBatch.isControl(bytes, at)
  return {
    baseOffset: RecordBatch.baseOffset(bytes, at),
    endOffset: RecordBatch.endOffset(bytes, at),
    producerId: RecordBatch.isTransactional(bytes, at) ? RecordBatch.producerId(bytes, at) : undefined,
    marker: isControl ? (records[0]?.key?.endsWith("\x01") ? "commit" : "abort") : undefined,
    records: isControl ? [] : records
  }
}

/** Returns the log that ends with `last`. */
export const chainOf = (last: WrittenBatch | undefined): ReadonlyArray<WrittenBatch> => {
  const chain: Array<WrittenBatch> = []
  for (let batch = last; batch !== undefined; batch = batch.parent) chain.push(batch)
  return chain.reverse()
}

/** Returns the batches that count as committed, if the open transactions of `committing` do. */
export const committedOf = (
  chain: ReadonlyArray<Batch>,
  committing: ReadonlyArray<number> = []
): ReadonlyArray<Batch> => {
  const commits = new Map(committing.map((producerId) => [producerId, true]))
  const isCommitted = ({ producerId, marker }: Batch): boolean => {
    if (producerId === undefined) return true
    if (marker !== undefined) commits.set(producerId, marker === "commit")
    return commits.get(producerId) === true
  }
  return chain.toReversed().filter(isCommitted).reverse()
}

export interface WrittenLog {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  /** By `epoch/endOffset`. */
  readonly batches: Map<string, WrittenBatch>
  /** The batch that was committed last. */
  last: WrittenBatch | undefined
  /** The highest start offset of any replica. */
  startOffset: number
  compacts: boolean
  /** Whether a replica was deleted, with its topic or by a reassignment. */
  isDropped?: boolean
}

const batchBefore = ({ batches, last }: WrittenLog, store: PartitionStore, offset: number): WrittenBatch | undefined =>
  batches.get(`${store.epochs.epochAt(offset - 1)}/${offset}`) ??
  // A replica forgets the epochs below its start offset.
  chainOf(last).find(({ endOffset }) => endOffset === offset)

export class WrittenLogs {
  /** By `topicId/partition`. */
  readonly logs = new Map<string, WrittenLog>()
  /** Whether an unclean election has happened, so that the cluster itself may have part of a transaction. */
  isUnclean = false
  readonly #stores = new Map<PartitionStore, { process: SimProcess; log: WrittenLog; highWatermark: number }>()
  readonly #isAlone: boolean

  constructor(nodes: number) {
    this.#isAlone = nodes === 1
  }

  /** Records the appends of all nodes while `body` runs. */
  during<A>(body: () => A): A {
    const { prototype } = PartitionStore
    const { append, listen } = prototype
    const self = this
    prototype.listen = function (listener) {
      if (listener.highWatermark)
        self.#stores.set(this, { process: here(), log: self.logOf(this.identity), highWatermark: 0 })
      return listen.call(this, listener)
    }
    prototype.append = function (bytes, start, end, baseOffset, epoch, writeSequence) {
      const address = append.call(this, bytes, start, end, baseOffset, epoch, writeSequence)
      if (address >= 0) self.#appends(this, bytes.subarray(start, end), baseOffset, epoch)
      return address
    }
    try {
      return body()
    } finally {
      Object.assign(prototype, { append, listen })
    }
  }

  /** Notes what the replicas have committed and deleted since the last call. */
  look(nowMs: number): void {
    for (const [store, seen] of this.#stores) {
      const { process, log } = seen
      if (!process.alive || store.deleted) this.#stores.delete(store)
      log.startOffset = Math.max(log.startOffset, store.logStartOffset)
      log.isDropped ||= store.deleted
      this.isUnclean ||= store.epochs.uncleanEpoch >= 0
      const highWatermark = Math.min(store.listener.highWatermark(), store.logEndOffset)
      if (highWatermark === seen.highWatermark) continue
      seen.highWatermark = highWatermark
      let batch = batchBefore(log, store, highWatermark)
      if (batch !== undefined && batch.committedMs === undefined) log.last = batch
      for (; batch !== undefined && batch.committedMs === undefined; batch = batch.parent) batch.committedMs = nowMs
    }
  }

  logOf({ topic, topicId, partition }: Pick<WrittenLog, "topic" | "topicId" | "partition">): WrittenLog {
    const key = `${topicId}/${partition}`
    if (!this.logs.has(key))
      this.logs.set(key, {
        topic,
        topicId,
        partition,
        batches: new Map(),
        last: undefined,
        startOffset: 0,
        compacts: false
      })
    return this.logs.get(key)!
  }

  #appends(store: PartitionStore, bytes: Uint8Array, baseOffset: number, epoch: number): void {
    const log = this.logOf(store.identity)
    const key = `${epoch}/${baseOffset + RecordBatch.lastOffsetDelta(bytes, 0) + 1}`
    const known = log.batches.get(key)
    // A standalone node keeps its epoch after a crash, and so writes the offsets that it has lost again.
    if (known !== undefined && (known.committedMs !== undefined || !this.#isAlone)) return
    const copy = new Uint8Array(bytes)
    RecordBatch.setBaseOffset(copy, 0, baseOffset)
    log.compacts ||= store.identity.settings().compacts
    const parent = batchBefore(log, store, baseOffset)
    const logBytes = (parent?.logBytes ?? 0) + bytes.length
    const batch = { ...parseBatch(copy), parent, logBytes, markers: [], committedMs: undefined }
    log.batches.set(key, batch)
    for (let earlier = batch.marker && parent; earlier !== undefined; earlier = earlier.parent) {
      if (earlier.producerId !== batch.producerId) continue
      if (earlier.marker !== undefined) break
      earlier.markers.push(batch)
    }
  }
}
