/** A job that is not stored yet. There can be millions, so it gets its id and its headers only when it is sent. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type Content, withWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { jobIdOf, newJobId, withJobId } from "@chronik-effect/client/jobs/JobId.ts"
import { partitionFor } from "@chronik-effect/client/jobs/JobTopics.ts"
import { type Pending, type Stored, sizeOf } from "@chronik-effect/client/produce/BatchingProducer.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type * as Exit from "effect/Exit"
import { randomUUID } from "../api/Host.ts"
import type { SendOptions, SentJob } from "../api/Types.ts"

export type OnResult = (job: PendingJob, result: Exit.Exit<Stored, ClientError>) => void

const NO_CONTENT: Content = { key: null, value: null, headers: [] }

export class PendingJob implements Pending {
  readonly topic: string
  readonly key: Content["key"]
  readonly bytes: number
  /** The payload with its schema's defaults. */
  filled: Uint8Array | undefined
  owner: string | undefined
  onResult: OnResult
  #given: Content
  readonly #chosenId: string | undefined
  readonly #delayMs: number
  readonly #timestamp = Date.now()
  #uuid: string | undefined
  /** What a job that barely fits its topic goes without. */
  #omits: "nothing" | "owner" | "all additions" = "nothing"

  constructor(topic: string, given: Content, { id, delayMs = 0 }: SendOptions, onResult: OnResult) {
    this.topic = topic
    this.key = given.key
    this.bytes = sizeOf(given)
    this.onResult = onResult
    this.#given = given
    this.#chosenId = id
    this.#delayMs = delayMs
  }

  get isWithdrawn(): boolean {
    return this.#given === NO_CONTENT
  }

  /** Frees the payload at once, because the backlog no longer counts it. A batch that is written has its own copy. */
  withdraw(): void {
    this.#given = NO_CONTENT
    this.filled = undefined
  }

  get isDelayed(): boolean {
    return this.#delayMs > 0
  }

  get partition(): number | undefined {
    return this.isDelayed ? partitionFor(this.#delayMs) : undefined
  }

  get create(): boolean {
    return !this.isDelayed
  }

  get compress(): boolean {
    return this.isDelayed
  }

  get #content(): Content {
    return this.filled === undefined ? this.#given : { ...this.#given, value: this.filled }
  }

  get #id(): string {
    this.#uuid ??= newJobId(randomUUID(), this.topic, this.#timestamp, this.#content)
    return this.#uuid
  }

  get record(): RecordInput {
    const content = this.#omits === "all additions" ? this.#given : withJobId(this.#content, this.#id, this.#chosenId)
    if (!this.isDelayed) return { ...content, timestamp: this.#timestamp }
    const owner = this.#omits === "nothing" ? this.owner : undefined
    return withWait(content, { delayMs: this.#delayMs, sinceMs: 0, owner })
  }

  shrink(): boolean {
    const next = this.#omits === "nothing" && this.owner !== undefined ? "owner" : "all additions"
    // Only the id of a job in its own topic can be derived from its place.
    const needsAdditions = this.#chosenId !== undefined || this.isDelayed || this.filled !== undefined
    if (this.#omits === next || (next === "all additions" && needsAdditions)) return false
    this.#omits = next
    return true
  }

  settle(result: Exit.Exit<Stored, ClientError>): void {
    // The topic may grow before the next try.
    if (result._tag === "Failure") this.#omits = "nothing"
    this.onResult(this, result)
  }

  sentAs({ partition, offset, appendTimeMs }: Stored): SentJob {
    const { topic, isDelayed } = this
    const isBare = this.#omits === "all additions"
    const id = this.#chosenId ?? this.#id
    if (isDelayed) return { id, topic, partition: -1, offset: -1 }
    const timestamp = appendTimeMs > 0 ? appendTimeMs : this.#timestamp
    return {
      id: isBare ? jobIdOf({ topic, partition, offset, timestamp }, this.#given) : id,
      topic,
      partition,
      offset
    }
  }
}
