/**
 * The log of the requests that clients sent to a harness's nodes, in order of arrival.
 *
 * **Bounds:** the oldest finished requests are dropped. Idle requests (empty Fetches and heartbeats) have their own
 * limit, so they never push out other requests. The log remembers what kinds of request it dropped, so a query can tell
 * whether its result is complete.
 */

import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { errorsIn } from "../rules/ErrorResponses.ts"
import type { LogFilter } from "../rules/FaultRule.ts"
import type { ErrorName, LoggedRequest, Outcome, SentBatch } from "../rules/LoggedRequest.ts"
import {
  acknowledges,
  listOf,
  type Matchable,
  matchingParts,
  type Part,
  type Struct,
  type Subjects
} from "../rules/Parts.ts"
import { hasSecrets, redacted } from "../rules/Redaction.ts"
import { sentBatches } from "../rules/SentBatches.ts"

export const LOG_LIMITS = { count: 10_000, bytes: 64 * 1024 * 1024 }
export const IDLE_LIMITS = { count: 2_000, bytes: 4 * 1024 * 1024 }
const DROPPED_KINDS_MAX = 1_000
/** The approximate memory of a decoded part. */
const PART_BYTES = 200

export interface Arrival extends Matchable {
  readonly version: number
  readonly connection: number
  readonly time: number
  readonly request: Struct
  readonly parts: ReadonlyArray<Part>
  readonly bytes: number
}

/** What a filter can see of an entry. */
interface Summary extends Matchable {
  readonly parts: ReadonlyArray<Subjects>
  readonly outcome: Outcome
  readonly errors: ReadonlyArray<ErrorName>
  readonly isIdle: boolean
}

const POLLING: ReadonlySet<ApiName> = new Set([
  "Fetch",
  "ShareFetch",
  "Heartbeat",
  "ConsumerGroupHeartbeat",
  "ShareGroupHeartbeat"
])

const isEmptyFetch = (response: Struct): boolean =>
  listOf(response, "responses").every((topic) =>
    listOf(topic, "partitions").every((partition) => listOf(partition, "records").length === 0)
  )

export class LogEntry implements Summary {
  readonly id: number
  readonly api: ApiName
  readonly clientId: string | null
  readonly node: number
  readonly version: number
  readonly connection: number
  readonly time: number
  readonly request: Struct
  readonly parts: ReadonlyArray<Part>
  /** The descriptions of the faults that struck. */
  readonly faults: Array<string> = []
  outcome: Outcome = "pending"
  bytes: number
  #response: Struct | (() => Struct) | undefined = undefined
  #errors: ReadonlyArray<ErrorName> | undefined = undefined
  #batches: WeakRef<ReadonlyArray<SentBatch>> | undefined = undefined

  constructor(id: number, arrival: Arrival) {
    const { api, parts } = arrival
    this.id = id
    this.api = api
    this.clientId = arrival.clientId
    this.node = arrival.node
    this.version = arrival.version
    this.connection = arrival.connection
    this.time = arrival.time
    this.request = redacted(api, arrival.request)
    this.parts = hasSecrets(api) ? parts.map((part) => ({ ...part, path: [] })) : parts
    this.bytes = arrival.bytes + parts.length * PART_BYTES
  }

  /** Sets the response. It is decoded on first use, unless it may hold secrets. */
  answer(decode: () => Struct, bytes: number): void {
    this.#response = hasSecrets(this.api) ? redacted(this.api, decode()) : decode
    this.bytes += bytes
  }

  get response(): Struct | undefined {
    const response = typeof this.#response === "function" ? this.#response() : this.#response
    this.#response = response
    return response
  }

  get errors(): ReadonlyArray<ErrorName> {
    if (this.response === undefined) return []
    this.#errors ??= [...errorsIn(this.response)]
    return this.#errors
  }

  get isIdle(): boolean {
    if (!POLLING.has(this.api) || (this.api === "ShareFetch" && this.parts.some(acknowledges))) return false
    const { response = {} } = this
    return this.faults.length === 0 && this.errors.length === 0 && isEmptyFetch(response) && !response.assignment
  }

  /** Returns the entry as plain data. `response` is a response that is ready, but has not been sent. */
  view(response = this.response): LoggedRequest {
    const { id, api, version, clientId, node, connection, time, parts, outcome, request } = this
    const view = {
      ...{ id, api, version, clientId, node, connection, time },
      topics: [...new Set(parts.flatMap(({ topic }) => topic ?? []))],
      partitions: parts.flatMap(({ topic, partition, offset }) =>
        topic === undefined || partition === undefined
          ? []
          : { topic, partition, ...(offset === undefined ? {} : { offset }) }
      ),
      group: parts[0]?.group,
      transactionalId: parts[0]?.transactionalId,
      ...{ outcome, request, response: redacted(api, response) },
      errors: [...errorsIn(response)],
      faults: [...this.faults]
    }
    if (api === "Produce") Object.defineProperty(view, "batches", { enumerable: true, get: () => this.#sentBatches() })
    // The messages were decoded with the codecs of `api`.
    return view as unknown as LoggedRequest
  }

  /** The decoded records are held weakly, because they do not count toward the log's limit. */
  #sentBatches(): ReadonlyArray<SentBatch> {
    const batches = this.#batches?.deref() ?? sentBatches(this.parts, decompress)
    this.#batches = new WeakRef(batches)
    return batches
  }
}

export const matchesEntry = (filter: LogFilter, entry: Summary): boolean =>
  matchingParts(filter, entry, entry.parts).length > 0 &&
  (filter.outcome === undefined || filter.outcome === entry.outcome) &&
  (filter.idle === undefined || filter.idle === entry.isIdle) &&
  (filter.error === undefined || entry.errors.includes(filter.error))

/** Finished entries that share a limit, oldest first. */
interface Pool {
  readonly limits: typeof LOG_LIMITS
  readonly entries: Set<LogEntry>
  bytes: number
}

export class RequestLog {
  readonly #entries = new Set<LogEntry>()
  readonly #idle: Pool = { limits: IDLE_LIMITS, entries: new Set(), bytes: 0 }
  readonly #others: Pool = { limits: LOG_LIMITS, entries: new Set(), bytes: 0 }
  readonly #droppedKinds = new Map<string, Summary>()
  /** The APIs of dropped requests that did not fit into `#droppedKinds`. */
  readonly #droppedApis = new Set<ApiName>()
  readonly #listeners = new Set<(entry: LogEntry) => void>()
  #nextId = 1

  /** Calls `listener` when a request arrives and when it ends. Returns a function that ends the subscription. */
  subscribe(listener: (entry: LogEntry) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  arrived(arrival: Arrival): LogEntry {
    const entry = new LogEntry(this.#nextId++, arrival)
    this.#entries.add(entry)
    for (const listener of this.#listeners) listener(entry)
    return entry
  }

  ended(entry: LogEntry, outcome: Exclude<Outcome, "pending">): void {
    entry.outcome = outcome
    for (const listener of this.#listeners) listener(entry)
    if (!this.#entries.has(entry)) return
    const pool = entry.isIdle ? this.#idle : this.#others
    pool.entries.add(entry)
    pool.bytes += entry.bytes
    for (const oldest of pool.entries) {
      if (pool.entries.size <= pool.limits.count && pool.bytes <= pool.limits.bytes) break
      pool.entries.delete(oldest)
      pool.bytes -= oldest.bytes
      this.#drop(oldest)
    }
  }

  #drop(entry: LogEntry): void {
    this.#entries.delete(entry)
    const { api, clientId, node, outcome, errors, isIdle } = entry
    const parts = entry.parts.map(({ path: _path, offset: _offset, ...subjects }) => subjects)
    const kind: Summary = { api, clientId, node, outcome, errors, isIdle, parts }
    const key = JSON.stringify(kind)
    if (this.#droppedKinds.has(key)) return
    if (this.#droppedKinds.size < DROPPED_KINDS_MAX && parts.length <= 100) this.#droppedKinds.set(key, kind)
    else this.#droppedApis.add(api)
  }

  /** Returns the matching entries that the log still has, in order of arrival. */
  find(filter: LogFilter = {}): Array<LogEntry> {
    return [...this.#entries].filter((entry) => matchesEntry(filter, entry))
  }

  /** Returns whether no request that may match the filter has been dropped. */
  isComplete(filter: LogFilter): boolean {
    const anyOffset = { ...filter, offset: undefined }
    const { api = "*" } = filter
    return (
      ![...this.#droppedKinds.values()].some((kind) => matchesEntry(anyOffset, kind)) &&
      ![...this.#droppedApis].some((dropped) => api === "*" || [api].flat().includes(dropped))
    )
  }

  /** Forgets all requests, including those in progress. */
  clear(): void {
    for (const pool of [this.#idle, this.#others]) {
      pool.entries.clear()
      pool.bytes = 0
    }
    this.#entries.clear()
    this.#droppedKinds.clear()
    this.#droppedApis.clear()
  }
}
