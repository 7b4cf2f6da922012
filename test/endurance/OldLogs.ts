/** The contents of logs that are a year old, as plain data. The fixture and the server simulator both write them. */
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"

export interface OldRecord {
  readonly offset: number
  readonly epoch: number
  readonly timestamp: number
  readonly key: string
  readonly value: string
}

export interface OldLog {
  readonly topic: string
  readonly partition: number
  readonly configs: Readonly<Record<string, string>>
  /** Includes the records that compaction removes. */
  readonly records: ReadonlyArray<OldRecord>
  /** The end offset of each epoch from 0 on. */
  readonly epochEnds: ReadonlyArray<number>
  /** The epoch into which an earlier release has merged all older ones. They end where it ends. */
  readonly mergedInto?: number
}

/** `gap` is the number of unused offsets before the record. */
type Step = "election" | { readonly key: string; readonly gap?: number }

const YEAR_MS = 365 * 24 * 3_600_000

export const range = (length: number): Array<number> => Array.from({ length }, (_, index) => index)

export const batchOf = ({ offset, timestamp, key, value }: OldRecord): Uint8Array =>
  buildBatch([{ timestamp, key: Buffer.from(key), value: Buffer.from(value) }], { baseOffset: offset })

/** Spreads the steps over the past year. */
const logOf = (
  nowMs: number,
  topic: string,
  partition: number,
  configs: OldLog["configs"],
  steps: ReadonlyArray<Step>
): OldLog => {
  const records: Array<OldRecord> = []
  const epochEnds = [0]
  for (const [i, step] of steps.entries()) {
    if (step === "election") {
      epochEnds.push(epochEnds.at(-1)!)
      continue
    }
    const [epoch, offset] = [epochEnds.length - 1, epochEnds.at(-1)! + (step.gap ?? 0)]
    const timestamp = Math.floor(nowMs - YEAR_MS * (1 - i / steps.length))
    records.push({ offset, epoch, timestamp, key: step.key, value: `${topic}-${partition}@${offset}` })
    epochEnds[epoch] = offset + 1
  }
  return { topic, partition, configs: { "retention.ms": "-1", ...configs }, records, epochEnds }
}

const numbered = (i: number): Step => ({ key: `key-${i}`, gap: i === 1 ? 2 ** 32 : 0 })

/** Compaction removes the counter's updates, so gaps of billions of offsets join across elections. */
export const compactedLog = (nowMs: number): OldLog => {
  const steps = range(3).flatMap((round): ReadonlyArray<Step> => {
    const [update, leap] = [{ key: "counter" }, { key: "counter", gap: 1.2e9 * (round + 1) }]
    return [update, "election", update, leap, leap, "election", update, update, { key: `key-${round}` }]
  })
  return logOf(nowMs, "compacted", 0, { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" }, steps)
}

export const epochsLog = (nowMs: number, epochs: number, hasRecord: (epoch: number) => boolean): OldLog =>
  logOf(
    nowMs,
    "epochs",
    0,
    {},
    range(epochs).flatMap((i): Array<Step> => (hasRecord(i) ? [numbered(i), "election"] : ["election"]))
  )

/** Releases up to format 14 keep only 1,024 epochs. The gap's second filler starts a segment that records continue. */
export const mergedLog = (nowMs: number): OldLog => {
  const mergedInto = 200
  const steps = range(mergedInto + 1_022).flatMap(
    (i): Array<Step> => (i % 150 === 0 ? [{ key: `key-${i}`, gap: i === 300 ? 3e9 : 0 }, "election"] : ["election"])
  )
  const log = logOf(nowMs, "merged", 0, {}, steps)
  return { ...log, mergedInto, epochEnds: log.epochEnds.map((end) => Math.max(end, log.epochEnds[mergedInto]!)) }
}

export const segmentsLog = (nowMs: number, partition: number, segments: number): OldLog =>
  logOf(nowMs, "segments", partition, { "segment.ms": "60000" }, range(segments).map(numbered))
