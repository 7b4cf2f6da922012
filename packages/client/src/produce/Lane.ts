/**
 * The pure state machine of one partition: it forms batches, numbers them, and decides what each response means.
 *
 * **Contract** Each record gets one outcome. The stored records are in the log in the order of `add`, and with a producer
 * id, each of them once. If the lane gives up a wanted batch, all records behind it fail too. Only a record that the
 * broker rejects for its own content fails alone.
 *
 * - A broker accepts any sequence number from a producer that it does not know. So the lane has several batches in flight
 *   only shortly after an acknowledgement under its producer id.
 * - After a failure, the lane sends nothing until all responses are in. It then decides by its oldest batch.
 * - A batch that may be stored is repeated unchanged, or given up together with the producer id. Any other batch is formed
 *   again, without its withdrawn records.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Compressor } from "@chronik-effect/core/record/Compression.ts"
import { Codec, incrementSequence } from "@chronik-effect/core/record/RecordBatch.ts"
import type { ClientError } from "../connection/ClientError.ts"
import { Backlog, isWanted, type Pending } from "./Pending.ts"
import type { Appended, ProducerIdentity } from "./Produce.ts"
import { type Verdict, verdictOf } from "./Verdicts.ts"
import { WITHDRAWN } from "./Withdrawals.ts"

/** A broker recognizes the repetition of a producer's last five batches. */
export const BATCHES_MAX = 5
/** How long after an acknowledgement the broker surely knows the producer id. */
const PROOF_MS = 10_000
const TRIAL_RECORDS_MAX = 1_024

export interface LaneRules {
  readonly isIdempotent: boolean
  /** The limit of a batch with several records, by `Pending.bytes`. */
  readonly batchBytesMax: (first: Pending) => number
  readonly codec: Codec
  readonly compress: Compressor
  /** The verdicts after which a batch is sent again in parts. After the others, it fails. */
  readonly splits: ReadonlyArray<Verdict>
}

export type Outcome = { readonly records: ReadonlyArray<Pending> } & (
  | { readonly _tag: "Stored"; readonly appended: Appended }
  | { readonly _tag: "Failed"; readonly error: ClientError; readonly mayBeStored: boolean }
  /** The lane has failed all that it had. The records that are on their way to it must fail too. */
  | { readonly _tag: "Broken"; readonly error: ClientError; readonly lane: Lane }
)

export interface Batch {
  readonly records: ReadonlyArray<Pending>
  readonly bytes: Uint8Array
  /** The sum of `Pending.bytes`. */
  readonly size: number
  readonly baseSequence: number
  readonly formedAtMs: number
  state: "due" | "in flight" | "stored" | ClientError
  /** Whether all earlier batches were acknowledged when it was last sent. */
  wasOldest: boolean
  mayBeStored: boolean
}

export interface Moment {
  /** Monotonic. */
  readonly nowMs: number
  readonly timestamp: number
  /** How long a lane may go without progress. */
  readonly timeoutMs: number
}

export const failure = (records: ReadonlyArray<Pending>, error: ClientError, mayBeStored = false): Outcome => ({
  _tag: "Failed",
  records,
  error,
  mayBeStored
})

export class Lane {
  readonly topic: string
  readonly partition: number
  /** Invariant: 0 <= inFlight <= #batches.length <= BATCHES_MAX. */
  inFlight = 0
  /** Set while the lane waits for `resume`, which follows a backoff and fresh metadata. */
  pausedBy: ClientError | undefined
  /** The pauses since the last progress. */
  tries = 0
  /** The id that the lane has given up last. */
  spent: ProducerIdentity | undefined
  readonly #rules: LaneRules
  readonly #report: (outcome: Outcome) => void
  readonly #waiting = new Backlog((pending) => this.#report(failure([pending], WITHDRAWN)))
  /** In the order of their sequence numbers, from the oldest one that is not stored. */
  #batches: Array<Batch> = []
  #identity: ProducerIdentity | undefined
  #sequence = 0
  #storedAtMs = Number.NEGATIVE_INFINITY
  #isProven = false
  #hasFailure = false
  #hasRenewed = false
  /** The records whose timeout runs. If all are withdrawn, the next ones get a timeout of their own. */
  #trial: { readonly sinceMs: number; readonly records: ReadonlyArray<Pending> } | undefined
  /** The limits that rejected batches have taught. */
  #countMax = Number.POSITIVE_INFINITY
  #sizeMax = Number.POSITIVE_INFINITY
  /** A record that is too large without compression. */
  #squeezed: Pending | undefined

  /** `report` must not call the lane. */
  constructor(topic: string, partition: number, rules: LaneRules, report: (outcome: Outcome) => void) {
    this.topic = topic
    this.partition = partition
    this.#rules = rules
    this.#report = report
  }

  add(pending: Pending): void {
    this.#waiting.add(pending)
  }

  /** Drops the withdrawn records. Returns whether anything is left to do. */
  tidy(): boolean {
    if (this.inFlight === 0) this.#giveUpUnwanted()
    if (this.#waiting.first() !== undefined || this.#batches.length > 0) return true
    this.#endTrial()
    return false
  }

  get needsIdentity(): boolean {
    return this.#rules.isIdempotent && this.#identity === undefined
  }

  adopt(identity: ProducerIdentity): void {
    assert(this.needsIdentity && this.#batches.length === 0, "a batch must keep its producer id")
    assert(identity !== this.spent, "a producer id that was given up must not be used again")
    this.#identity = identity
    this.#sequence = 0
  }

  /** Since when the lane has waited without progress, if it is waiting. */
  get stalledSinceMs(): number | undefined {
    const [oldest] = this.#batches
    return this.#trial?.sinceMs ?? (oldest && Math.max(oldest.formedAtMs, this.#storedAtMs))
  }

  /** The records without an outcome, in order. */
  get records(): Array<Pending> {
    return [
      ...this.#batches.flatMap(({ state, records }) => (state === "stored" ? [] : records)),
      ...this.#waiting.peek()
    ]
  }

  canSend(nowMs: number): boolean {
    if (this.pausedBy !== undefined || this.#hasFailure || this.needsIdentity) return false
    if (this.inFlight > 0 && !(this.#isProven && nowMs < this.#storedAtMs + PROOF_MS)) return false
    // A caller that gives up and sends again would otherwise store a copy with each try.
    if (this.#batches.some(isAbandoned)) return false
    return this.#batches.some(isDue) || (this.#batches.length < BATCHES_MAX && this.#waiting.first() !== undefined)
  }

  /** Returns the batch that the caller must write now, behind the others in flight. It requires `canSend`. */
  next(moment: Moment): Batch {
    assert(this.canSend(moment.nowMs), "a lane must be able to send its next batch")
    const batch = this.#batches.find(isDue) ?? this.#form(moment)
    batch.state = "in flight"
    batch.wasOldest = batch === this.#batches[0]
    this.inFlight++
    assert(this.#batches.length <= BATCHES_MAX, "the broker must remember every batch that can be repeated")
    return batch
  }

  #form({ nowMs, timestamp }: Moment): Batch {
    if (nowMs >= this.#storedAtMs + PROOF_MS && this.#countMax === Number.POSITIVE_INFINITY)
      this.#sizeMax = Number.POSITIVE_INFINITY
    const first = this.#waiting.first()!
    const isSqueezed = first === this.#squeezed
    const countMax = isSqueezed ? 1 : this.#countMax
    const sizeMax = Math.min(this.#sizeMax, this.#rules.batchBytesMax(first))
    const records: Array<Pending> = []
    const inputs: Array<RecordInput> = []
    let size = 0
    try {
      for (let one: Pending | undefined = first; one !== undefined; one = this.#waiting.first()) {
        if (one !== first && (records.length >= countMax || size + one.bytes > sizeMax)) break
        const { record } = one
        // A batch stores each timestamp as its distance from the first.
        const distance = (record.timestamp ?? timestamp) - (inputs[0]?.timestamp ?? timestamp)
        if (one !== first && !Number.isSafeInteger(distance)) break
        this.#waiting.shift()
        records.push(one)
        inputs.push(record)
        size += one.bytes
      }
      const bytes = this.#encode(inputs, timestamp, isSqueezed ? Codec.GZIP : this.#rules.codec)
      const baseSequence = this.#sequence
      this.#sequence = incrementSequence(baseSequence, records.length)
      const batch: Batch = {
        records,
        bytes,
        size,
        baseSequence,
        formedAtMs: nowMs,
        state: "due",
        wasOldest: false,
        mayBeStored: false
      }
      this.#batches.push(batch)
      return batch
    } catch (defect) {
      this.#waiting.unshift(records)
      throw defect
    }
  }

  #encode(inputs: ReadonlyArray<RecordInput>, timestamp: number, codec: Codec): Uint8Array {
    const { compress } = this.#rules
    if (this.#identity === undefined) return buildBatch(inputs, { codec, compress }, timestamp)
    const { producerId, producerEpoch } = this.#identity
    return buildBatch(inputs, { codec, compress, producerId, producerEpoch, baseSequence: this.#sequence }, timestamp)
  }

  /** Removes the records that are in no batch. */
  takeWaiting(): Array<Pending> {
    return this.#waiting.take()
  }

  /** Removes all records, for the successor of a deleted topic. */
  evacuate(): Array<Pending> {
    assert(this.inFlight === 0, "a lane must have all responses before its records move")
    const { records } = this
    this.#batches = []
    this.#spend()
    this.#waiting.clear()
    return records
  }

  stored(batch: Batch, appended: Appended, moment: Moment): void {
    this.#land(batch, "stored")
    this.#report({ _tag: "Stored", records: batch.records, appended })
    this.#storedAtMs = moment.nowMs
    this.#isProven = this.#rules.isIdempotent
    this.#hasRenewed = false
    this.#squeezed = undefined
    this.#countMax =
      this.#countMax > this.#rules.batchBytesMax(batch.records[0]!) ? Number.POSITIVE_INFINITY : 2 * this.#countMax
    this.#endTrial()
    while (this.#batches[0]?.state === "stored") this.#batches.shift()
    if (this.#hasFailure && this.inFlight === 0) this.#decide(moment)
  }

  failed(batch: Batch, error: ClientError, moment: Moment): void {
    this.#land(batch, error)
    batch.mayBeStored ||= verdictOf(error) === "unsure"
    this.#hasFailure = true
    if (this.inFlight === 0) this.#decide(moment)
  }

  #land(batch: Batch, state: Batch["state"]): void {
    assert(batch.state === "in flight" && this.#batches.includes(batch), "a batch must get one response per try")
    batch.state = state
    this.inFlight--
  }

  #decide(moment: Moment): void {
    const oldest = this.#batches[0]!
    const error = oldest.state
    assert(typeof error !== "string", "batches are sent in order, so the oldest one must have failed")
    for (const batch of this.#batches) if (batch.state !== "stored") batch.state = "due"
    this.#hasFailure = false
    this.#isProven = false
    const verdict = verdictOf(error)
    const isRejected = verdict === "too large" || verdict === "invalid"
    const isForgotten = verdict === "out of sequence" && oldest.wasOldest
    const keptCount = this.#batches.findLastIndex((one) => one.mayBeStored || one.state === "stored") + 1
    // A broker that has lost its state cannot tell whether it has the batch. After a restart, Apache Kafka recognizes
    // only the last one that it has.
    const isDisowned = isForgotten && error.code !== ErrorCode.UNKNOWN_PRODUCER_ID && keptCount === 1
    const isAbsent = !oldest.mayBeStored || isRejected || isDisowned
    // Only a broker that has forgotten the producer stores a batch behind a gap. The gap must then stay.
    if (isAbsent && this.#batches.some(({ state }) => state === "stored")) return this.fail(error)
    const sinceMs = Math.max(oldest.formedAtMs, this.#storedAtMs)
    this.#rewind(isAbsent ? 0 : keptCount)
    this.#giveUpUnwanted()
    if (isForgotten && isAbsent) this.#spend()
    if (this.#batches.length === 0 && !oldest.records.some(isWanted)) {
      if (error.retriable) this.blocked(error, moment.nowMs, moment)
    } else if (isRejected) this.#narrow(oldest, verdict, error)
    else if (isForgotten && isAbsent && !this.#hasRenewed) this.#hasRenewed = true
    else if (verdict === "out of sequence" && !isForgotten) this.#pause(error, sinceMs, moment)
    else this.blocked(error, sinceMs, moment)
  }

  /** Dissolves the batches from `index` on, which the partition does not have. */
  #rewind(index: number): void {
    const batches = this.#batches.splice(index)
    if (batches.length === 0) return
    this.#waiting.unshift(batches.flatMap(({ records }) => records))
    this.#sequence = batches[0]!.baseSequence
    // A try that is still on its way would fit behind the new batches.
    if (batches.some(({ mayBeStored }) => mayBeStored)) this.#spend()
  }

  #spend(): void {
    assert(this.#batches.length === 0, "a batch must keep its producer id")
    this.spent = this.#identity ?? this.spent
    this.#identity = undefined
    this.#isProven = false
  }

  #giveUpUnwanted(): void {
    const batches = this.#batches
    if (batches.length > 0 && !batches.some(({ state, records }) => state !== "stored" && records.some(isWanted)))
      this.#giveUp(WITHDRAWN)
  }

  /** The broker would take the next batch with the same sequence numbers for a repetition, so the id goes too. */
  #giveUp(error: ClientError): void {
    const batches = this.#batches.splice(0)
    for (const { state, records, mayBeStored } of batches)
      if (state !== "stored") this.#report(failure(records, error, mayBeStored))
    if (batches.length > 0) this.#spend()
  }

  /** Makes the next batches smaller, until the record that the broker rejects is alone. */
  #narrow({ records, size }: Batch, verdict: Verdict, error: ClientError): void {
    this.#endTrial()
    const only = records[0]!
    const isTooLarge = verdict === "too large"
    if (records.length > 1) {
      if (!this.#rules.splits.includes(verdict)) return this.fail(error)
      this.#countMax = records.length >> 1
      if (isTooLarge) this.#sizeMax = size / 2
      return
    }
    if (isTooLarge) this.#sizeMax = Number.POSITIVE_INFINITY
    this.#countMax = 1
    this.#squeezed = isTooLarge && only.compress === true && only !== this.#squeezed ? only : undefined
    if (this.#squeezed !== undefined || (isTooLarge && only.shrink?.() === true)) return
    assert(this.#waiting.first() === only, "a rejected record must be the first that waits")
    this.#waiting.shift()
    this.#report(failure(records, error))
  }

  /** Takes an error of a try that began at `sinceMs`, such as a missing leader. The lane pauses or fails. */
  blocked(error: ClientError, sinceMs: number, moment: Moment): void {
    if (error.retriable) this.#pause(error, sinceMs, moment)
    else this.fail(error)
  }

  #pause(error: ClientError, sinceMs: number, { nowMs, timeoutMs }: Moment): void {
    assert(this.inFlight === 0, "a lane must have all responses before it pauses")
    if (this.#trial?.records.some(isWanted) !== true) {
      const numbered = this.#batches.flatMap(({ state, records }) => (state === "stored" ? [] : records))
      const records = numbered.length > 0 ? numbered : this.#waiting.peek(TRIAL_RECORDS_MAX)
      this.#trial = { sinceMs: this.#trial === undefined ? sinceMs : nowMs, records }
    }
    this.tries++
    this.pausedBy = error
    if (nowMs + backoffMsOf(this.tries) > this.#trial.sinceMs + timeoutMs) this.fail(error)
  }

  resume(): void {
    this.pausedBy = undefined
  }

  #endTrial(): void {
    this.#trial = undefined
    this.pausedBy = undefined
    this.tries = 0
  }

  /** Fails all records of the lane. */
  fail(error: ClientError): void {
    assert(this.inFlight === 0, "a lane must have all responses before it fails")
    // The report comes first, so that it does not apply to a record that a caller sends after its failure.
    this.#report({ _tag: "Broken", records: [], error, lane: this })
    this.#giveUp(error)
    this.#report(failure(this.#waiting.take(), error))
    this.#hasRenewed = false
    this.#endTrial()
  }
}

const isDue = ({ state }: Batch): boolean => state === "due"
const isAbandoned = ({ state, records }: Batch): boolean => state === "in flight" && !records.some(isWanted)

/** The pause after `tries` failed tries. */
export const backoffMsOf = (tries: number): number => Math.min(10 * 2 ** tries, 500)
