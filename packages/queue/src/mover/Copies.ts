/** The copies that a mover makes of waiting jobs, and how it recognizes those that an earlier mover has made. */

import {
  type Content,
  headerText,
  splitHistory,
  splitOwner,
  splitRepeats,
  splitWait,
  type Wait,
  withWait
} from "@chronik-effect/client/jobs/JobHeaders.ts"
import { ID_HEADER, identified, jobIdOf } from "@chronik-effect/client/jobs/JobId.ts"
import { partitionFor, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { EMPTY_BYTES } from "@chronik-effect/core/base/Bytes.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { RETRY_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"

/** How long a job waits again if its destination does not take it. */
export const REFUSED_WAIT_MS = 16_000

export interface WaitingJob {
  readonly content: Content
  readonly wait: Wait
}

export interface Copy {
  readonly job: WaitingJob
  /** The job's next partition of the wait topic. Undefined if the job is due, and goes to its destination. */
  readonly partition: number | undefined
  readonly record: Content & { readonly timestamp?: number }
}

export const hopOf = (job: WaitingJob, remainingMs: number): Copy => ({
  job,
  partition: partitionFor(remainingMs),
  record: withWait(job.content, job.wait)
})

/** Returns a job as its destination gets it. A retry needs no id header, because its origin determines its id. */
export function dueContentOf(destination: string, partition: number, at: ReadRecord, content: Content): Content {
  if (destination.startsWith(RETRY_PREFIX)) return content
  const place = { topic: waitTopicOf(destination), partition, offset: at.offset, timestamp: at.timestamp }
  return identified(destination, place, content)
}

/** Leaves its owner on a due job that has ended with its topic, so that each group makes it a dead letter. */
export const endedOf = (copy: Copy): Copy => ({
  ...copy,
  record: { ...copy.record, ...withWait(copy.record, copy.job.wait) }
})

/** Returns what to store in place of a copy that has failed. */
export function substituteOf(copy: Copy, isTooLarge: boolean): Copy {
  const { job, partition, record } = copy
  if (partition !== undefined) return copy
  if (isTooLarge && record.headers !== job.content.headers) return { ...copy, record: { ...record, ...job.content } }
  return hopOf({ ...job, wait: { ...job.wait, delayMs: REFUSED_WAIT_MS, sinceMs: 0 } }, REFUSED_WAIT_MS)
}

export function idOf(destination: string, content: Content): string | undefined {
  const retry = destination.startsWith(RETRY_PREFIX) ? splitHistory(content) : undefined
  return retry === undefined ? headerText(content.headers, ID_HEADER) : jobIdOf(retry.history, retry.content)
}

/** Tells apart the attempts of one job, whose headers differ. */
const fingerprintOf = ({ key, value, headers }: Content): string =>
  [key, value, ...headers.map((one) => one.value)].map((at) => crc32c(at ?? EMPTY_BYTES, 0, at?.length ?? 0)).join()

/** A job that is wrongly taken for copied would be lost, so any doubt counts as "not copied". */
export class FoundCopies {
  readonly #destination: string
  /** Only the last record of a job counts, because a redrive repeats its attempts. */
  readonly #arrived: Map<string | undefined, { readonly fingerprint: string; readonly atMs: number }> = new Map()
  /** The time of each waiting job's latest record. */
  readonly #waiting: Map<string, number> = new Map()

  constructor(destination: string) {
    this.#destination = destination
  }

  addArrived(record: ReadRecord): void {
    const fingerprint = fingerprintOf(splitRepeats(splitOwner(record).content).content)
    this.#arrived.set(idOf(this.#destination, record), { fingerprint, atMs: record.timestamp })
  }

  addWaiting(record: ReadRecord): void {
    const { content } = splitWait(record)
    const key = `${idOf(this.#destination, content)} ${fingerprintOf(content)}`
    this.#waiting.set(key, Math.max(record.timestamp, this.#waiting.get(key) ?? 0))
  }

  /** Returns whether a record has a later copy. Two records can therefore never stand for each other. */
  has(content: Content, storedAtMs: number): boolean {
    const id = idOf(this.#destination, content)
    if (id === undefined) return false
    const fingerprint = fingerprintOf(content)
    const arrived = this.#arrived.get(id)
    if (arrived?.fingerprint === fingerprint && arrived.atMs > storedAtMs) return true
    return (this.#waiting.get(`${id} ${fingerprint}`) ?? 0) > storedAtMs
  }
}
