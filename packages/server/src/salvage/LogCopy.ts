/** Copies the intact batches of one log to the new directory. Every offset that it cannot copy is reported as lost. */
import { concatBytes, readInt32 } from "@chronik-effect/core/base/Bytes.ts"
import type { SnapshotEntry } from "@chronik-effect/core/log/Edit.ts"
import { BLANK_LOG, LogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import { TransactionTable } from "@chronik-effect/core/log/TransactionTable.ts"
import type { Tier } from "@chronik-effect/core/metadata/Tiers.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Disk } from "../io/disk/Disk.ts"
import { TOPICS_DIRECTORY } from "../storage/directory/Entries.ts"
import { directoryName, type PartitionName, snapshotName } from "../storage/segment/Names.ts"
import { batchesOf, type LogPlan, type Range } from "./LogPlan.ts"
import { LogWriter } from "./LogWriter.ts"
import { type Findings, type Loss, rangeText } from "./Report.ts"
import type { Source } from "./Source.ts"
import type { FoundLog } from "./Survey.ts"
import { type KnownTransactions, NO_REPAIRS, repairTransactions, type TransactionRepairs } from "./Transactions.ts"

export interface PlacedLog extends PartitionName {
  readonly found: FoundLog
  readonly plan: LogPlan
  /** The highest leader epoch that a batch can have. */
  readonly epochMax: number
}

export interface CopyContext {
  readonly source: Source
  readonly disk: Disk["Service"]
  readonly target: string
  readonly findings: Findings
}

export interface CopiedLog {
  readonly manifest: LogManifest
  readonly records: number
  readonly highestProducerId: number
}

/** The archive has the records of a tier intact, so a local copy with gaps must not hide them. */
const planFrom = (plan: LogPlan, tierEnd: number): LogPlan => ({
  ...plan,
  startOffset: Math.max(plan.startOffset, tierEnd),
  endOffset: Math.max(plan.endOffset, tierEnd)
})

export const copyLog = (context: CopyContext, log: PlacedLog, abortsOpen: boolean, tier?: Tier): CopiedLog => {
  const { source, disk } = context
  const plan = planFrom(log.plan, tier?.endOffset ?? 0)
  const { startOffset, endOffset } = plan
  const snapshot = loadSnapshot(source, log.found)
  const repairs = plan.pieces.some(({ extent }) => extent.hasTransactions)
    ? repairTransactions(
        batchesOf(source, plan),
        { from: startOffset, end: endOffset },
        transactionsOf(snapshot),
        abortsOpen
      )
    : NO_REPAIRS
  const directory = disk.join(context.target, TOPICS_DIRECTORY, directoryName(log, 0))
  const writer = new LogWriter(disk, directory, startOffset, log.epochMax)
  if (tier !== undefined) writer.epochs.assign(tier.epoch, 0)
  const markers = [...repairs.markers].sort(([a], [b]) => b - a)
  const lost: Array<Range> = []
  const skipTo = (offset: number, markersEnd = offset): void => {
    if (writer.endOffset < offset) lost.push({ from: writer.endOffset, end: offset })
    while (markers.length > 0 && markers.at(-1)![0] < markersEnd) {
      const [at, marker] = markers.pop()!
      const batch = buildMarkerBatch(marker)
      RecordBatch.setBaseOffset(batch, 0, at)
      writer.skipTo(at)
      writer.append(batch)
    }
    writer.skipTo(offset)
  }
  let [records, highestProducerId] = [0, -1]
  let lastFile: string | undefined
  for (const { batch, file } of batchesOf(source, plan)) {
    const [baseOffset, producerId] = [RecordBatch.baseOffset(batch, 0), RecordBatch.producerId(batch, 0)]
    const isDropped = repairs.dropped.some(
      (one) => one.producerId === producerId && one.from <= baseOffset && baseOffset < one.end
    )
    if (isDropped) continue
    skipTo(baseOffset)
    // Retention deletes whole files, so keep their boundaries.
    if (file !== undefined && lastFile !== undefined && file !== lastFile) writer.endFile()
    lastFile = file ?? lastFile
    writer.append(batch)
    highestProducerId = Math.max(highestProducerId, producerId)
    const deleted = Math.max(0, startOffset - baseOffset)
    if (!RecordBatch.isControl(batch, 0)) records += Math.max(0, RecordBatch.recordsCount(batch, 0) - deleted)
  }
  skipTo(endOffset, Number.POSITIVE_INFINITY)
  writer.endFile()
  report(context.findings, { ...log, plan }, lost, repairs)
  // The node replays the batches from `unsavedFrom` on at its first start.
  const isCurrent = snapshot !== undefined && lost.length === 0 && snapshot.fromOffset >= startOffset
  const saved = isCurrent ? snapshot : snapshot && withoutTransactions(snapshot, startOffset)
  const unsavedFrom = saved?.fromOffset ?? (highestProducerId < 0 ? writer.endOffset : startOffset)
  writer.epochs.startAt(startOffset)
  const manifest = new LogManifest({
    ...BLANK_LOG,
    startOffset,
    endOffset: writer.endOffset,
    highWatermark: writer.endOffset,
    epochs: writer.epochs.toPairs(),
    files: writer.files,
    unnamedFrom: (writer.files.at(-1)?.baseOffset ?? -1) + 1,
    snapshot: saved,
    unsavedFrom: unsavedFrom < writer.endOffset ? unsavedFrom : BLANK_LOG.unsavedFrom
  })
  return { manifest, records, highestProducerId }
}

const report = (
  { losses }: Findings,
  log: PlacedLog,
  lost: ReadonlyArray<Range>,
  repairs: TransactionRepairs
): void => {
  const { topic, partition, plan } = log
  const lossOf = (kind: Loss["kind"], { from, end }: Range, text: (offsets: string) => string): Loss => {
    const message = `${topic}-${partition}: ${text(rangeText("offset", "offsets", from, end - 1))}.`
    return { kind, topic, partition, firstOffset: from, lastOffset: end - 1, message }
  }
  for (const range of lost) losses.push(lossOf("records", range, (offsets) => offsets))
  for (const part of repairs.undecided) {
    const { producerId } = part
    const text = (offsets: string) =>
      `the outcome of producer ${producerId}'s transaction at ${offsets}. It is now aborted`
    losses.push({ ...lossOf("transaction", part, text), producerId })
  }
  if (!plan.hasUnknownEnd) return
  const message = `${topic}-${partition}: any records from offset ${plan.endOffset} on. Their offsets will be used again.`
  losses.push({ kind: "unknown", topic, partition, firstOffset: plan.endOffset, message })
}

/** Returns the log's producer snapshot with its bytes, if it is intact. */
const loadSnapshot = (source: Source, { evidence: { snapshot }, folder }: FoundLog): SnapshotEntry | undefined => {
  if (snapshot?.stored === undefined) return snapshot
  const { stored, fromOffset, endOffset } = snapshot
  const bytes = folder && source.read(source.join(folder.path, snapshotName(stored.id)), 0, stored.size)
  return bytes?.length === stored.size && source.crc32(bytes) === stored.crc
    ? { fromOffset, endOffset, bytes }
    : undefined
}

/**
 * Keeps the sequence numbers, so that a producer whose last batch is lost can continue. The transactions must match the
 * copied markers, so the node rebuilds them from `fromOffset` on.
 */
const withoutTransactions = ({ bytes, endOffset }: SnapshotEntry, fromOffset: number): SnapshotEntry => ({
  fromOffset,
  endOffset: Math.max(fromOffset, endOffset),
  bytes: concatBytes([new Uint8Array(4), bytes!.subarray(4 + readInt32(bytes!, 0))])
})

/** The layout is in `storage/log/ProducerSnapshots`. An empty table knows nothing. */
const transactionsOf = (snapshot: SnapshotEntry | undefined): KnownTransactions | undefined => {
  const length = snapshot?.bytes === undefined ? 0 : readInt32(snapshot.bytes, 0)
  if (snapshot?.bytes === undefined || length === 0) return undefined
  const table = new TransactionTable()
  table.decode(snapshot.bytes.subarray(4, 4 + length))
  return { table, endOffset: snapshot.fromOffset }
}
