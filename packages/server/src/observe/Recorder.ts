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
 * slowest and the failed requests of each API and minute are kept for an hour (`Hour`), and so is the work that the node
 * did for its busiest clients (`WorkHistory`). Callers pass timestamps that they already have. Data
 * that requests share (the WAL block, the acknowledgments of other nodes) is recorded once, and
 * is joined with a row when the row is first read or kept. The result is a `Recorded`, which never changes: every later
 * read returns the same object.
 *
 * `admin/` builds traces and their texts from these rows on demand.
 */
import { waitsForGroup } from "@chronik-effect/core/admin/ClientFilter.ts"
import { shortened } from "@chronik-effect/core/base/Printable.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { Context } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { type Acknowledged, Acknowledgments } from "./Acknowledgments.ts"
import { CommitHistory } from "./CommitHistory.ts"
import { type Cut, Hour, SharedSlots } from "./Hour.ts"
import { loopWatch } from "./LoopWatch.ts"
import { type EntryTimes, MetadataHistory } from "./MetadataHistory.ts"
import { Passages } from "./Passages.ts"
import { PAUSE_MICROS_MIN, type Pause, type PauseSource, Pauses } from "./Pauses.ts"
import { At, COLUMNS, endOf, latencyMicros, minuteEndOf, Ring, startOf } from "./Rows.ts"
import type { Handling, PastWait, Wait } from "./Waits.ts"
import { WorkHistory } from "./WorkHistory.ts"

const REQUESTS = 2_048
const REPLICATED = 4_096
/** API keys are small numbers. */
const KEY_MASK = 127
const WAITS_FOR_GROUP = Array.from({ length: KEY_MASK + 1 }, (_, key) => waitsForGroup(apiName(key)))
/** The number of recent requests that `newestOf` searches. */
const SEARCH_BACK_MAX = 1_024
/** A faster request is kept only if it is among the very slowest of its minute. */
const SHARED_MICROS_MIN = 5_000

/**
 * The requests that are kept for an hour. `slow` has the highest latencies, and `long` the longest durations of the APIs
 * that wait for a group. `failed` has the first failures, and `answered` the first requests that have an `answerCode`.
 */
export type Kept = "slow" | "long" | "failed" | "answered"

/** What a handler has learned about its request. It sets these fields before the request is recorded. */
export interface RequestFacts {
  /** The topic of the traced partition, or the unknown topic that the request named. */
  topic?: string | null
  /** The bytes of records in the response. */
  readBytes?: number
  /** See `At.recordAge`. */
  recordAgeMs?: number | undefined
  /** See `At.answerCode`. */
  answerCode?: number
}

export interface RecordedRequest extends Readonly<RequestFacts> {
  readonly connection: { readonly id: number }
  readonly apiKey: number
  readonly correlationId: number
  readonly clientId: string | null
  readonly start: number
  readonly end: number
  readonly receivedAtMicros: number
  readonly stalledMicros: number
  readonly handling?: Pick<Handling, "pastWaits"> | undefined
}

/** A copy of a row, with the columns of `At`. */
export interface Timed {
  readonly row: Float64Array
  /** The pauses that were known when the copy was made. Read them with `Recorder.pausesOf`. */
  readonly pauses: ReadonlyArray<Pause>
}

export type RowFilter = (row: Float64Array, clientId: string | null, topic: string | null) => boolean

/** A request's wait for a metadata change whose entry is known. */
export interface TracedChange {
  readonly fromMicros: number
  readonly toMicros: number
  readonly entry: EntryTimes
}

/** A request as readers see it. */
export interface Recorded extends Timed {
  readonly clientId: string | null
  readonly topic: string | null
  /** The followers that had acknowledged the write when the response was ready, earliest first. */
  readonly acknowledged: ReadonlyArray<Acknowledged>
  /** Whether the times of the write's group commit had been overwritten before the row was first read. */
  readonly isCommitLost: boolean
  readonly waits: ReadonlyArray<PastWait>
  readonly change: TracedChange | undefined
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

/** For the row of a wait that followed a response, `waited` is the request's first row. */
type Listener = (produced?: Produced, waited?: Recorded) => void

/** The component that a request called. Stored in the fourth column for APIs other than Produce and Fetch. */
export const Dependency = { none: 0, metadata: 1, coordinator: 2 } as const
export type Dependency = (typeof Dependency)[keyof typeof Dependency]

export class Recorder {
  /** Whether to record. Only benchmarks turn it off, to measure the overhead. */
  enabled = true
  readonly metadata = new MetadataHistory()
  readonly work: WorkHistory
  readonly startedMicros = monotonicMicros()
  readonly passages: Passages = new Passages(this)
  readonly #commits = new CommitHistory()
  readonly #pauses: Pauses
  readonly #acknowledgments = new Acknowledgments()
  readonly #requests = new Ring(REQUESTS)
  /** Each row's client id and topic, side by side. */
  readonly #names: Array<string | null> = new Array(2 * REQUESTS).fill(null)
  /** Few requests have waits, so only those write here. An entry is outdated if its sequence number is not its row's. */
  readonly #waits = new Array<{ sequence: number; waits: ReadonlyArray<PastWait> } | undefined>(REQUESTS).fill(
    undefined
  )
  /** The rows that have been read. An entry is outdated if its sequence number differs from its row's. */
  readonly #recorded: Array<Recorded | undefined> = new Array(REQUESTS).fill(undefined)
  /** By API key. */
  readonly #hours: Record<Kept, Array<Hour<Recorded> | undefined>> = { slow: [], long: [], failed: [], answered: [] }
  readonly #sharedSlots = new SharedSlots()
  /** Per API, the latency that a request must exceed to have a chance of being kept in this minute. */
  readonly #slowThresholds = new Float64Array(KEY_MASK + 1).fill(-1)
  #minuteEnd = 0
  readonly #replicated = new Ring(REPLICATED)
  readonly #replicatedTopics: Array<string> = new Array(REPLICATED).fill("")
  readonly #replicatedHour = new Hour((sequence) => this.#readReplicated(sequence), SHARED_MICROS_MIN)
  #durableReplicated = 0
  #listeners: ReadonlyArray<Listener> = []
  /** Called for each request that took longer than `slowMicros`. */
  onSlow: ((recorded: Recorded, micros: number) => void) | undefined
  slowMicros = Number.POSITIVE_INFINITY

  /** `process` has the stalls of the event loop and the garbage collections. */
  constructor(process: PauseSource = loopWatch) {
    this.#pauses = new Pauses(process)
    this.work = new WorkHistory(process)
  }

  /** The number of requests since the start. */
  get count(): number {
    return this.#requests.count
  }

  // --- Recording

  /**
   * Records a completed request. `waitedMicros` is its intended wait (see `At.waited`).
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
    const { apiKey, clientId, receivedAtMicros, stalledMicros, topic = null, answerCode = 0 } = request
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
    rows[at + 17] = waitedMicros
    rows[at + 18] = request.recordAgeMs ?? Number.NaN
    rows[at + 19] = answerCode
    // Write the client id only if it has changed, which is rare. That avoids the garbage collector's write barrier.
    if (this.#names[2 * place] !== clientId) this.#names[2 * place] = clientId
    if (this.#names[2 * place + 1] !== topic) this.#names[2 * place + 1] = topic
    const waits = request.handling?.pastWaits
    if (waits !== undefined) this.#waits[place] = { sequence, waits }
    const micros = respondedMicros - receivedAtMicros + stalledMicros - waitedMicros
    const stored = address < 0 ? 0 : request.end - request.start
    this.work.served(clientId ?? "", topic, stored, request.readBytes ?? 0, respondedMicros - micros, respondedMicros)
    if (errorCode !== 0) this.#keep("failed", sequence, -respondedMicros, respondedMicros)
    else if (answerCode !== 0) this.#keep("answered", sequence, -respondedMicros, respondedMicros)
    if (respondedMicros >= this.#minuteEnd || micros > this.#slowThresholds[apiKey & KEY_MASK]!) {
      this.#offer(sequence, apiKey & KEY_MASK, micros, micros + waitedMicros, respondedMicros)
      if (micros > this.slowMicros) this.onSlow?.(this.#read(sequence), micros)
    }
    if (this.#listeners.length > 0) for (const listener of this.#listeners) listener(produced)
  }

  #offer(sequence: number, key: number, micros: number, durationMicros: number, nowMicros: number): void {
    if (nowMicros >= this.#minuteEnd) {
      this.#minuteEnd = minuteEndOf(nowMicros)
      this.#slowThresholds.fill(-1)
    }
    const { threshold } = this.#keep("slow", sequence, micros, nowMicros)
    if (WAITS_FOR_GROUP[key]) this.#keep("long", sequence, durationMicros, nowMicros)
    else this.#slowThresholds[key] = Math.min(threshold, this.slowMicros)
  }

  #keep(which: Kept, sequence: number, score: number, nowMicros: number): Hour<Recorded> {
    const place = sequence % REQUESTS
    const key = this.#requests.rows[place * COLUMNS + At.apiKey]! & KEY_MASK
    const hours = this.#hours[which]
    hours[key] ??= new Hour(
      this.#read,
      which === "slow" || which === "long" ? SHARED_MICROS_MIN : -Infinity,
      this.#sharedSlots
    )
    hours[key].offer(sequence, score, this.#names[2 * place] ?? null, this.#names[2 * place + 1] ?? null, nowMicros)
    return hours[key]
  }

  /** Returns the newest request of a connection. If a wait follows its response, pass it to `released` afterward. */
  newestOf(connection: number): Recorded | undefined {
    const { rows, count } = this.#requests
    for (let i = count - 1; i >= Math.max(0, count - SEARCH_BACK_MAX); i--) {
      const at = (i % REQUESTS) * COLUMNS
      if (rows[at + At.connection] === connection && rows[at + At.released] === 0) return this.#read(i)
    }
    return undefined
  }

  /**
   * Records the end of a wait that followed a response. The request's first row may have been read already and must not
   * change, so the request gets a second row that includes the wait. A very short wait is not recorded.
   */
  released(request: Recorded, wait: Wait, fromMicros: number, nowMicros: number): void {
    if (!this.enabled || nowMicros - fromMicros < PAUSE_MICROS_MIN) return
    const sequence = this.#requests.count++
    const row = request.row.slice()
    row[At.sequence] = sequence
    row[At.released] = nowMicros
    this.#requests.rows.set(row, (sequence % REQUESTS) * COLUMNS)
    this.#names[2 * (sequence % REQUESTS)] = request.clientId
    this.#names[2 * (sequence % REQUESTS) + 1] = request.topic
    this.#recorded[sequence % REQUESTS] = {
      ...request,
      row,
      pauses: this.#pauses.between(startOf(row), nowMicros),
      waits: [...request.waits, { ...wait, fromMicros, toMicros: nowMicros }]
    }
    this.#offer(sequence, row[At.apiKey]! & KEY_MASK, latencyMicros(row), nowMicros - startOf(row), nowMicros)
    for (const listener of this.#listeners) listener(undefined, request)
  }

  /** Records that a leader's batch is in this follower's log, but not yet on disk. */
  replicated(logId: number, endOffset: number, bytes: number, address: number, nowMicros: number, topic = ""): void {
    if (!this.enabled) return
    const ring = this.#replicated
    const { rows } = ring
    const sequence = ring.count++
    const at = (sequence % REPLICATED) * COLUMNS
    rows[at + At.sequence] = sequence
    rows[at + At.bytes] = bytes
    rows[at + At.received] = nowMicros
    rows[at + At.responded] = 0
    rows[at + At.logId] = logId
    rows[at + At.endOffset] = endOffset
    rows[at + At.address] = address
    if (this.#replicatedTopics[sequence % REPLICATED] !== topic) this.#replicatedTopics[sequence % REPLICATED] = topic
    // Watch the event loop during the write. Otherwise a stall of an idle follower would be blamed on its disk.
    loopWatch.touch()
  }

  /** Records that a WAL block is durable, and with it everything below `endAddress`. */
  committed(endAddress: number, writtenMicros: number, durableMicros: number): void {
    if (!this.enabled) return
    this.#commits.committed(endAddress, writtenMicros, durableMicros)
    this.metadata.synced(endAddress, writtenMicros, durableMicros)
    this.#pauses.disk(writtenMicros, durableMicros)
    const { rows, count, oldest } = this.#replicated
    let next = Math.max(this.#durableReplicated, oldest)
    for (; next < count; next++) {
      const at = (next % REPLICATED) * COLUMNS
      if (rows[at + At.address]! >= endAddress) break
      rows[at + At.second] = writtenMicros
      rows[at + At.responded] = durableMicros
      const receivedMicros = rows[at + At.received]!
      const topic = this.#replicatedTopics[next % REPLICATED]!
      this.work.copied(topic, rows[at + At.bytes]!, receivedMicros, durableMicros)
      this.#replicatedHour.offer(next, durableMicros - receivedMicros, null, topic, durableMicros)
    }
    this.#durableReplicated = next
  }

  /** Records that a follower has acknowledged a partition's log up to `endOffset`, after `previousOffset` or -1. */
  acknowledged(logId: number, node: number, endOffset: number, nowMicros: number, previousOffset: number): void {
    if (this.enabled) this.#acknowledgments.add(logId, node, previousOffset, endOffset, nowMicros)
  }

  /** Records that the batches appended after `fromMicros` are sent to a follower only now, because it was spare. */
  heldBack(node: number, fromMicros: number, nowMicros: number): void {
    if (this.enabled) this.#acknowledgments.addHold(node, fromMicros, nowMicros)
  }

  // --- Reading

  /** Returns a request of the ring. The first call joins its row with the data that requests share. */
  readonly #read = (sequence: number): Recorded => {
    const place = sequence % REQUESTS
    const known = this.#recorded[place]
    if (known?.row[At.sequence] === sequence) return known
    const row = this.#requests.rows.slice(place * COLUMNS, (place + 1) * COLUMNS)
    const isWrite = row[At.address]! >= 0
    const commit = isWrite ? this.#commits.of(row[At.address]!) : undefined
    // Use the group commit only if it completed before the response. A later commit was not part of the request.
    if (typeof commit === "object" && commit.durableMicros <= endOf(row)) {
      row[At.second] = commit.writtenMicros
      row[At.third] = commit.durableMicros
    }
    const clientId = this.#names[2 * place] ?? null
    const waits = this.#waits[place]?.sequence === sequence ? this.#waits[place].waits : []
    const change = waits.find((wait) => wait.change !== undefined)?.change
    const entry = change && this.metadata.entryOf(change)
    const recorded: Recorded = {
      row,
      pauses: this.#pauses.between(startOf(row), endOf(row)),
      clientId: clientId && shortened(clientId),
      topic: this.#names[2 * place + 1] ?? null,
      acknowledged: isWrite
        ? this.#acknowledgments.of(row[At.logId]!, row[At.endOffset]!, row[At.first]!, endOf(row))
        : [],
      isCommitLost: commit === "overwritten",
      waits: waits.map((wait) => ({ ...wait, text: shortened(wait.text) })),
      change: entry && { ...change, entry }
    }
    this.#recorded[place] = recorded
    return recorded
  }

  #readReplicated(sequence: number): Timed {
    const at = (sequence % REPLICATED) * COLUMNS
    const row = this.#replicated.rows.slice(at, at + COLUMNS)
    return { row, pauses: this.#pauses.between(startOf(row), endOf(row)) }
  }

  /**
   * Returns the pauses that overlapped a row. Node reports a garbage collection only after it has ended, so the current
   * list is preferred to the row's copy until pauses from that time are overwritten.
   */
  pausesOf({ row, pauses }: Timed): ReadonlyArray<Pause> {
    return this.#pauses.covers(startOf(row)) ? this.#pauses.between(startOf(row), endOf(row)) : pauses
  }

  pausesBetween(fromMicros: number, toMicros: number): ReadonlyArray<Pause> {
    return this.#pauses.between(fromMicros, toMicros)
  }

  /**
   * Returns the requests among the newest `n` that pass `isWanted`, newest first. The filter sees the raw row, without
   * the times of its group commit.
   */
  last(n: number, isWanted: RowFilter = () => true): ReadonlyArray<Recorded> {
    const { rows, count, oldest } = this.#requests
    const out: Array<Recorded> = []
    for (let i = count - 1; i >= Math.max(oldest, count - n); i--) {
      const place = i % REQUESTS
      const row = rows.subarray(place * COLUMNS, (place + 1) * COLUMNS)
      if (isWanted(row, this.#names[2 * place] ?? null, this.#names[2 * place + 1] ?? null)) out.push(this.#read(i))
    }
    return out
  }

  /** The ring lacks requests that ended before this time. Undefined if it still has all. */
  get overwrittenUntilMicros(): number | undefined {
    const { rows, oldest } = this.#requests
    return oldest === 0 ? undefined : endOf(rows.subarray((oldest % REQUESTS) * COLUMNS))
  }

  #hoursOf(which: Kept, apiKey: number | undefined): ReadonlyArray<Hour<Recorded> | undefined> {
    return apiKey === undefined ? this.#hours[which] : [this.#hours[which][apiKey & KEY_MASK]]
  }

  /** Returns the requests kept from the last hour, unordered. Without `apiKey`, it covers all APIs. */
  kept(which: Kept, apiKey?: number, now = monotonicMicros()): ReadonlyArray<Recorded> {
    return this.#hoursOf(which, apiKey).flatMap((hour) => hour?.kept(now) ?? [])
  }

  /** Returns the minutes of which `kept` lacks requests. The score of a failed or answered request is its negated end. */
  cuts(which: Kept, apiKey?: number, now = monotonicMicros()): ReadonlyArray<Cut> {
    return this.#hoursOf(which, apiKey).flatMap((hour) => hour?.cuts(now) ?? [])
  }

  /**
   * Returns this follower's last write of the batch that ends at `endOffset`, if it was durable by `byMicros` and is
   * still retained. The column `second` has the time when it was written, and `responded` when it was durable.
   */
  replicatedWrite(logId: number, endOffset: number, byMicros: number): Timed | undefined {
    const isIt = (rows: Float64Array, at: number) =>
      rows[at + At.logId] === logId && rows[at + At.endOffset] === endOffset && rows[at + At.responded]! <= byMicros
    const kept = this.#replicatedHour
      .kept(byMicros)
      .filter(({ row }) => isIt(row, 0))
      .sort((a, b) => b.row[At.sequence]! - a.row[At.sequence]!)[0]
    const { rows, oldest } = this.#replicated
    for (let i = this.#durableReplicated - 1; i >= oldest; i--) {
      if (isIt(rows, (i % REPLICATED) * COLUMNS)) return kept?.row[At.sequence] === i ? kept : this.#readReplicated(i)
    }
    return kept
  }

  /** Calls the listener on each request, until the returned function is called. */
  listen(listener: Listener): () => void {
    this.#listeners = [...this.#listeners, listener]
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== listener)
    }
  }
}

/** The node's flight recorder. */
export class FlightRecorder extends Context.Service<FlightRecorder, Recorder>()("chronik/FlightRecorder") {}
