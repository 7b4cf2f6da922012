/**
 * The flight recorder stores when each request passed each stage, as one row of numbers per request. It is always on,
 * and costs a few memory writes per request. Four columns of a row depend on the API:
 *
 * | API | first | second | third | fourth |
 * |---|---|---|---|---|
 * | Produce | appended in memory | block written | locally durable | committed |
 * | Fetch | long poll started | long poll ended | | |
 * | others | handling started | called the metadata log or a coordinator | got its response | which of the two |
 *
 * One ring buffer holds the newest requests, and another holds this node's writes as a follower. In addition, the
 * slowest and the failed requests of each API and minute are kept for an hour (`Hour`). Callers pass timestamps that
 * they already have. Data that requests share (the WAL block, the acknowledgments of other nodes) is recorded once, and
 * is joined with a row when the row is read or kept.
 *
 * `admin/` builds traces and their texts from these rows on demand.
 */
import { Context } from "effect"
import { monotonicMicros } from "../io/EventLoopTick.ts"
import { CommitHistory } from "./CommitHistory.ts"
import { At, COLUMNS, Hour, type Kept, minuteEndOf, Ring } from "./Rows.ts"

const REQUESTS = 2_048
const REPLICATED = 4_096
const ACKNOWLEDGED = 4_096
const ACK_COLUMNS = 4
/** API keys are small numbers. */
const KEY_MASK = 127
/** The number of recent requests that `unreadResponse` searches. */
const SEARCH_BACK_MAX = 1_024

export interface RecordedRequest {
  readonly connection: { readonly id: number }
  readonly apiKey: number
  readonly correlationId: number
  readonly clientId: string | null
  readonly start: number
  readonly end: number
  readonly receivedAtMicros: number
  readonly stalledMicros: number
}

export interface Acknowledged {
  readonly node: number
  readonly atMicros: number
}

interface Extra {
  readonly clientId: string | null
  /** The followers that had acknowledged the write when the response was sent. */
  readonly acknowledged: ReadonlyArray<Acknowledged>
}

/** A row as readers see it, with the columns of `At`. */
export interface Recorded extends Extra {
  readonly row: Float64Array
}

/**
 * The partitions of a Produce request, as in its response. They are passed to listeners, because a row has space for
 * only one partition.
 */
export type Produced = ReadonlyArray<{
  readonly name?: string | undefined
  readonly topicId?: string | undefined
  readonly partitionResponses: ReadonlyArray<{
    readonly index?: number | undefined
    readonly baseOffset?: number | undefined
  }>
}>

/** The component that a request called. Stored in the fourth column for APIs other than Produce and Fetch. */
export const Dependency = { none: 0, metadata: 1, coordinator: 2 } as const
export type Dependency = (typeof Dependency)[keyof typeof Dependency]

export class Recorder {
  /** Whether to record. Only benchmarks turn it off, to measure the overhead. */
  enabled = true
  readonly commits = new CommitHistory()
  readonly #requests = new Ring(REQUESTS)
  readonly #clients: Array<string | null> = new Array(REQUESTS).fill(null)
  readonly #hours: Array<Hour<Extra> | undefined> = new Array(KEY_MASK + 1).fill(undefined)
  /** Per API, the latency that a request must exceed to be among the slowest of this minute. */
  readonly #slowThresholds = new Float64Array(KEY_MASK + 1).fill(-1)
  #minuteEnd = 0
  readonly #replicated = new Ring(REPLICATED)
  readonly #replicatedHour = new Hour<Extra>()
  #durableReplicated = 0
  readonly #acknowledged = new Ring(ACKNOWLEDGED, ACK_COLUMNS)
  #listeners: ReadonlyArray<(produced?: Produced) => void> = []
  /** Called for each request that took longer than `slowMicros`. */
  onSlow: ((recorded: Recorded, micros: number) => void) | undefined
  slowMicros = Number.POSITIVE_INFINITY

  /** The number of requests since the start. */
  get count(): number {
    return this.#requests.count
  }

  // --- Recording

  /**
   * Records a completed request. `waitedMicros` is the time that it waited because the client asked for that, as in a
   * long poll.
   */
  responded(
    request: RecordedRequest,
    respondedMicros: number,
    errorCode: number,
    first: number,
    second: number,
    third: number,
    fourth: number,
    waitedMicros: number,
    logId: number,
    endOffset: number,
    address: number,
    produced?: Produced
  ): void {
    if (!this.enabled) return
    const ring = this.#requests
    const { rows } = ring
    const sequence = ring.count++
    const place = sequence % REQUESTS
    const at = place * COLUMNS
    const { apiKey, clientId, receivedAtMicros, stalledMicros } = request
    // The indexes are literals, in the order of `At`, because looking each one up in `At` would double the cost.
    rows[at] = sequence
    rows[at + 1] = apiKey
    rows[at + 2] = request.connection.id
    rows[at + 3] = request.correlationId
    rows[at + 4] = request.end - request.start
    rows[at + 5] = receivedAtMicros
    rows[at + 6] = first
    rows[at + 7] = second
    rows[at + 8] = third
    rows[at + 9] = fourth
    rows[at + 10] = respondedMicros
    rows[at + 11] = 0
    rows[at + 12] = errorCode
    rows[at + 13] = logId
    rows[at + 14] = endOffset
    rows[at + 15] = address
    rows[at + 16] = stalledMicros
    // Write the client id only if it has changed, which is rare. That avoids the garbage collector's write barrier.
    if (this.#clients[place] !== clientId) this.#clients[place] = clientId
    const micros = respondedMicros - receivedAtMicros + stalledMicros - waitedMicros
    if (errorCode !== 0 || respondedMicros >= this.#minuteEnd || micros > this.#slowThresholds[apiKey & KEY_MASK]!) {
      this.#offer(at, apiKey & KEY_MASK, micros, respondedMicros)
    }
    if (this.#listeners.length > 0) for (const listener of this.#listeners) listener(produced)
  }

  #offer(at: number, key: number, micros: number, nowMicros: number): void {
    if (nowMicros >= this.#minuteEnd) {
      this.#minuteEnd = minuteEndOf(nowMicros)
      this.#slowThresholds.fill(-1)
    }
    this.#keptAt = at
    const hour = this.#hours[key] ?? new Hour<Extra>()
    this.#hours[key] = hour
    hour.offer(micros, this.#requests.rows[at + At.errorCode] !== 0, nowMicros, this.#keep)
    this.#slowThresholds[key] = Math.min(hour.slowThreshold, this.slowMicros)
    if (micros > this.slowMicros) this.onSlow?.(this.#read(this.#requests.rows, at), micros)
  }

  #keptAt = 0
  /**
   * Copies the row at `#keptAt` into a slot that is kept for an hour. It is one shared function, because a closure per
   * row would allocate.
   */
  readonly #keep = (kept: Kept<Extra>): void => {
    const { row, clientId, acknowledged } = this.#read(this.#requests.rows, this.#keptAt)
    kept.row.set(row)
    kept.extra = { clientId, acknowledged }
  }

  /**
   * Returns the newest request of a connection whose client is not reading its responses. Pass the result to `responseRead`
   * later.
   */
  unreadResponse(connection: number): Recorded | undefined {
    const { rows, count } = this.#requests
    for (let i = count - 1; i >= Math.max(0, count - SEARCH_BACK_MAX); i--) {
      const at = (i % REQUESTS) * COLUMNS
      if (rows[at + At.connection] === connection) return this.#read(rows, at)
    }
    return undefined
  }

  /** Records that the client has read the response or has disconnected. */
  responseRead(unreadResponse: Recorded, nowMicros: number): void {
    const { row, clientId, acknowledged } = unreadResponse
    row[At.sent] = nowMicros
    const sequence = row[At.sequence]!
    if (sequence >= this.#requests.oldest) {
      this.#requests.rows[(sequence % REQUESTS) * COLUMNS + At.sent] = nowMicros
    }
    this.#hours[row[At.apiKey]! & KEY_MASK]?.offer(nowMicros - row[At.responded]!, false, nowMicros, (kept) => {
      kept.row.set(row)
      kept.extra = { clientId, acknowledged }
    })
  }

  /** Records that a leader's batch is in this follower's log, but not yet on disk. */
  replicated(logId: number, endOffset: number, bytes: number, address: number, nowMicros: number): void {
    if (!this.enabled) return
    const ring = this.#replicated
    const { rows } = ring
    const sequence = ring.count++
    const at = (sequence % REPLICATED) * COLUMNS
    rows[at + At.sequence] = sequence
    rows[at + At.bytes] = bytes
    rows[at + At.received] = nowMicros
    rows[at + At.logId] = logId
    rows[at + At.endOffset] = endOffset
    rows[at + At.address] = address
  }

  /** Records that a WAL block is durable, and with it everything below `endAddress`. */
  committed(endAddress: number, writtenMicros: number, durableMicros: number): void {
    if (!this.enabled) return
    this.commits.committed(endAddress, writtenMicros, durableMicros)
    const { rows, count, oldest } = this.#replicated
    let next = Math.max(this.#durableReplicated, oldest)
    for (; next < count; next++) {
      const at = (next % REPLICATED) * COLUMNS
      if (rows[at + At.address]! >= endAddress) break
      rows[at + At.second] = writtenMicros
      rows[at + At.third] = durableMicros
      this.#keptAt = at
      this.#replicatedHour.offer(durableMicros - rows[at + At.received]!, false, durableMicros, this.#keepReplicated)
    }
    this.#durableReplicated = next
  }

  readonly #keepReplicated = (kept: Kept<Extra>): void => {
    kept.row.set(this.#replicated.rows.subarray(this.#keptAt, this.#keptAt + COLUMNS))
  }

  /** Records that a follower has acknowledged a partition's log up to `endOffset`. */
  acknowledged(logId: number, node: number, endOffset: number, nowMicros: number): void {
    if (!this.enabled) return
    const { rows } = this.#acknowledged
    const at = (this.#acknowledged.count++ % ACKNOWLEDGED) * ACK_COLUMNS
    rows[at] = logId
    rows[at + 1] = node
    rows[at + 2] = endOffset
    rows[at + 3] = nowMicros
  }

  // --- Reading

  /** Returns a copy of a row, joined with its group commit and its acknowledgments. */
  #read(rows: Float64Array, at: number): Recorded {
    const row = rows.slice(at, at + COLUMNS)
    const address = row[At.address]!
    const commit = address < 0 ? undefined : this.commits.of(address)
    // Use the group commit only if it completed before the response. A later commit was not part of the request.
    if (commit !== undefined && commit.durableMicros <= row[At.responded]!) {
      row[At.second] = commit.writtenMicros
      row[At.third] = commit.durableMicros
    }
    const sequence = row[At.sequence]!
    return {
      row,
      clientId: this.#clients[sequence % REQUESTS] ?? null,
      acknowledged: address < 0 ? [] : this.#acknowledgedOf(row)
    }
  }

  /** Returns each node's first acknowledgment that covers the row's write. */
  #acknowledgedOf(row: Float64Array): ReadonlyArray<Acknowledged> {
    const { rows, count, oldest } = this.#acknowledged
    const first = new Map<number, number>()
    for (let i = count - 1; i >= oldest; i--) {
      const at = (i % ACKNOWLEDGED) * ACK_COLUMNS
      const atMicros = rows[at + 3]!
      if (atMicros < row[At.first]!) break
      if (rows[at] === row[At.logId] && rows[at + 2]! >= row[At.endOffset]!) first.set(rows[at + 1]!, atMicros)
    }
    return [...first].map(([node, atMicros]) => ({ node, atMicros }))
  }

  /**
   * Returns the requests among the newest `n` that pass `isWanted`, newest first. The filter sees the raw row, without
   * the times of its group commit.
   */
  last(n: number, isWanted: (row: Float64Array) => boolean = () => true): ReadonlyArray<Recorded> {
    const { rows, count, oldest } = this.#requests
    const out: Array<Recorded> = []
    for (let i = count - 1; i >= Math.max(oldest, count - n); i--) {
      const at = (i % REQUESTS) * COLUMNS
      if (isWanted(rows.subarray(at, at + COLUMNS))) out.push(this.#read(rows, at))
    }
    return out
  }

  /** Returns the requests kept from the last hour, unordered. Without `apiKey`, it covers all APIs. */
  kept(which: "slow" | "failed", apiKey?: number, now = monotonicMicros()): ReadonlyArray<Recorded> {
    const hours = apiKey === undefined ? this.#hours : [this.#hours[apiKey & KEY_MASK]]
    return hours.flatMap((hour) =>
      (hour?.kept(which, now) ?? []).map(({ row, extra }) => ({
        row,
        clientId: extra?.clientId ?? null,
        acknowledged: extra?.acknowledged ?? []
      }))
    )
  }

  /** Returns the row of the follower write that brought a log up to `endOffset`, if it is still retained. */
  replicatedRow(logId: number, endOffset: number): Float64Array | undefined {
    const { rows, count, oldest } = this.#replicated
    let found: Float64Array | undefined
    for (let i = count - 1; i >= oldest; i--) {
      const at = (i % REPLICATED) * COLUMNS
      if (rows[at + At.logId] !== logId) continue
      if (rows[at + At.endOffset]! < endOffset) return found
      found = rows.slice(at, at + COLUMNS)
    }
    const kept = this.#replicatedHour.kept("slow", monotonicMicros())
    return found ?? kept.find(({ row }) => row[At.logId] === logId && row[At.endOffset] === endOffset)?.row
  }

  /** Calls the listener on each request, until the returned function is called. */
  listen(listener: (produced?: Produced) => void): () => void {
    this.#listeners = [...this.#listeners, listener]
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== listener)
    }
  }
}

/** The node's flight recorder. Components that are started outside a node share a default instance. */
export const FlightRecorder: Context.Reference<Recorder> = Context.Reference("chronik/FlightRecorder", {
  defaultValue: () => new Recorder()
})
