/**
 * The offsets of a dead-letter topic that a group has redriven or discarded. This module is pure.
 *
 * **Shape** A mark is a range of offsets. Its key is `TOPIC_ID PARTITION FROM`, and its value is the end.
 *
 * A mirror or a backup gives the topic another id. So each partition also has a sample, by which a copy is recognized. Its
 * key is `sample TOPIC_ID PARTITION`, and its value is `OFFSET FINGERPRINT`. A stored mark may lack its sample.
 *
 * A third kind of record is a claim to a turn. Its key is `claim TOPIC_ID CLAIMANT`, and a tombstone ends it. Its value is `held`
 * or `abandoned`, followed by `PARTITION:FROM:END` for each range whose jobs the claimant may send.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { EMPTY_BYTES, utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { CLAIM_KEY } from "@chronik-effect/core/model/TopicRoles.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import type { Range } from "../jobs/Pages.ts"

type Offsets = Omit<Range, "topic">

/** The last record of a partition that a redrive has read. */
export interface Sample {
  readonly partition: number
  readonly offset: number
  readonly fingerprint: string
}

export function fingerprintOf({ timestamp, value, headers }: ReadRecord): string {
  const parts = [value, ...headers.map((one) => one.value)]
  const checksums = utf8Bytes(parts.map((bytes) => bytes && crc32c(bytes, 0, bytes.length)).join())
  return `${timestamp}/${crc32c(checksums, 0, checksums.length)}`
}

const recordOf = (key: string, value: string): RecordInput => ({ key: utf8Bytes(key), value: utf8Bytes(value) })

export interface Claim {
  readonly claimant: string
  /** An abandoned claim has no turn, but its claimant may have sent jobs that are not marked, or may still do so. */
  readonly state: "held" | "abandoned" | "ended"
  readonly sends: ReadonlyArray<Offsets>
}

export function claimOf(topicId: string, { claimant, state, sends }: Claim): RecordInput {
  const words = [state, ...sends.map(({ partition, from, end }) => `${partition}:${from}:${end}`)]
  return {
    key: utf8Bytes(`${CLAIM_KEY} ${topicId} ${claimant}`),
    value: state === "ended" ? null : utf8Bytes(words.join(" "))
  }
}

function replayClaim({ claims }: Marks, claimant: string, [state, ...ranges]: ReadonlyArray<string>): void {
  const sends = ranges.map((text) => {
    const [partition = 0, from = 0, end = 0] = text.split(":").map(Number)
    return { partition, from, end }
  })
  claims.delete(claimant)
  if (state === "held" || state === "abandoned") claims.set(claimant, { claimant, state, sends })
}

export class Marks {
  readonly topicId: string
  /** By partition. */
  readonly samples: Map<number, Sample> = new Map()
  /** By claimant, in the order of their turns. */
  readonly claims: Map<string, Claim> = new Map()
  /** By partition. Invariant: the ranges are sorted, and do not touch. */
  readonly #done = new Map<number, Array<Offsets>>()

  constructor(topicId: string) {
    this.topicId = topicId
  }

  /** How many offsets are marked. */
  get size(): number {
    return [...this.#done.values()].flat().reduce((sum, { from, end }) => sum + end - from, 0)
  }

  /** Returns the record that stores the change. A range that grows keeps its key. */
  add({ partition, from, end }: Offsets): RecordInput {
    assert(from < end, "a mark covers an offset")
    const done = this.#done.getOrInsert(partition, [])
    const first = done.findLastIndex((one) => one.end < from) + 1
    const touched = done.slice(first, done.findLastIndex((one) => one.from <= end) + 1)
    const merged = {
      partition,
      from: Math.min(from, touched[0]?.from ?? from),
      end: Math.max(end, touched.at(-1)?.end ?? end)
    }
    done.splice(first, touched.length, merged)
    return recordOf(`${this.topicId} ${partition} ${merged.from}`, `${merged.end}`)
  }

  /** Returns the record that stores the sample, unless the partition has a later one. */
  addSample(sample: Sample): Array<RecordInput> {
    const { partition, offset, fingerprint } = sample
    if (!(offset > (this.samples.get(partition)?.offset ?? -1))) return []
    this.samples.set(partition, sample)
    return [recordOf(`sample ${this.topicId} ${partition}`, `${offset} ${fingerprint}`)]
  }

  /**
   * Takes the marks of a partition whose records from `start` to `end` are here from offset 0. Returns the records of
   * those that are new.
   */
  inherit(original: Marks, partition: number, end: number, start: number = 0): Array<RecordInput> {
    return (original.#done.get(partition) ?? [])
      .map((range) => ({ partition, from: Math.max(range.from - start, 0), end: Math.min(range.end, end) - start }))
      .filter((range) => this.remaining(range).length > 0)
      .map((range) => this.add(range))
  }

  /** Returns the parts of a range that are not marked. */
  remaining<A extends Offsets>(range: A): Array<A> {
    const done = this.#done.get(range.partition) ?? []
    return [0, ...done.map(({ end }) => end)]
      .map((from, at) => ({
        ...range,
        from: Math.max(from, range.from),
        end: Math.min(done[at]?.from ?? range.end, range.end)
      }))
      .filter(({ from, end }) => from < end)
  }
}

/** Applies a stored record to the marks of its topic. */
export function replayMark(byTopicId: Map<string, Marks>, { key, value }: RecordInput): void {
  const words = utf8Text(key ?? EMPTY_BYTES).split(" ")
  const isSample = words[0] === "sample"
  const claimant = words[0] === CLAIM_KEY ? words[2] : undefined
  const [topicId = "", partition, from] = words.slice(isSample || claimant ? 1 : 0)
  const values = utf8Text(value ?? EMPTY_BYTES).split(" ")
  const [offset, fingerprint = ""] = values
  const marks = byTopicId.getOrInsertComputed(topicId, () => new Marks(topicId))
  const range = { partition: Number(partition), from: Number(from), end: Number(offset) }
  if (isSample) marks.addSample({ partition: range.partition, offset: Number(offset), fingerprint })
  else if (claimant) replayClaim(marks, claimant, values)
  else if (range.from < range.end) marks.add(range)
}
