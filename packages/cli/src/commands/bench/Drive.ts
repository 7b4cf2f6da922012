/**
 * The load generator. It keeps the lanes (senders) busy until the measurement ends.
 *
 * A closed loop sends the next batch when the response arrives. An open loop sends batches on schedule, whether or not
 * the broker keeps up. The open loop measures latency from the scheduled time, so a stall counts against every batch
 * that had to wait.
 *
 * The generator uses plain callbacks, because the cost of a fiber step per request would be attributed to the broker.
 */
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import * as Effect from "effect/Effect"
import type { Ledger } from "./Ledger.ts"
import type { Meter } from "./Meter.ts"
import type { Lane } from "./Setup.ts"
import type { Receipt } from "./SharedProducer.ts"

export interface Drive {
  readonly lanes: ReadonlyArray<Lane>
  readonly meter: Meter
  readonly ledger: Ledger
  /** Records per second across all lanes, or undefined for a closed loop. */
  readonly rate: number | undefined
  /** Whether acks=0, so that there are no responses to wait for. */
  readonly withoutAcks: boolean
  /**
   * For the round-trip workload: notified of each batch before it is sent. A batch then counts as complete only when a
   * consumer has received it and the broker has responded.
   */
  readonly arrivals?: Arrivals | undefined
}

export interface Arrivals {
  readonly expect: (lane: Lane, lastSequence: number, arrived: () => void) => void
}

const BUFFERED_BYTES_MAX = 1 << 20
/** The number of acks=0 sends in a row before yielding to the event loop. */
const BURST = 64
const IN_FLIGHT_MAX = 100_000
/** How long to wait for responses and consumed records after the measurement ends. Anything later is an error. */
const LINGER_MS = 30_000

const OVERLOADED =
  "Records were due, but were not sent because too many earlier ones were still in flight. Lower --rate."
const TOO_LATE = "before the run ended. Check the broker, or lower the load."

class Run {
  private readonly drive: Drive
  private readonly finished: () => void
  private inFlight = 0
  /** The batches in flight that have no response. The others wait for the consumer. */
  private unanswered = 0
  /** The batches that are due, but wait because of `IN_FLIGHT_MAX`. */
  private heldBack = 0
  private sending = true
  private isStopped = false

  constructor(drive: Drive, finished: () => void) {
    this.drive = drive
    this.finished = finished
  }

  start(): void {
    if (this.drive.rate !== undefined) this.paced(this.drive.rate)
    else for (const lane of this.drive.lanes) this.drive.withoutAcks ? this.sendUnacknowledged(lane) : this.loop(lane)
  }

  /** Ends the run, and counts each unfinished batch as an error. */
  stop(): void {
    if (this.isStopped) return
    this.isStopped = true
    this.sending = false
    const unfinished: ReadonlyArray<readonly [number, string]> = [
      [this.heldBack, OVERLOADED],
      [this.unanswered, `Records were sent, but got no response ${TOO_LATE}`],
      [this.inFlight - this.unanswered, `Records were sent, but did not reach the consumer ${TOO_LATE}`]
    ]
    for (const [count, message] of unfinished)
      if (count > 0) this.drive.meter.failed(clientError("timeout", message), count)
  }

  private isOver(nowMs: number = performance.now()): boolean {
    return !this.sending || nowMs >= this.drive.meter.endMs
  }

  /**
   * Sends one batch that was due at `dueMs`. `next` runs when the batch completes, and is never called synchronously
   * unless acks=0.
   */
  private sendBatch(lane: Lane, dueMs: number, next: (nowMs: number) => void): void {
    const { meter, ledger, arrivals } = this.drive
    const { source, sink } = lane
    const start = source.nextSequence
    const batch = source.next(Date.now())
    let waiting = arrivals === undefined ? 1 : 2
    let receipt: Receipt | undefined
    const settle = () => {
      if (--waiting > 0) return
      this.inFlight--
      const nowMs = performance.now()
      meter.done(dueMs, nowMs, source.records, receipt?.bytes ?? batch.length, receipt?.requests)
      next(nowMs)
    }
    this.inFlight++
    this.unanswered++
    arrivals?.expect(lane, start + source.records - 1, settle)
    sink.send(
      batch,
      (appended) => {
        this.unanswered--
        receipt = appended
        ledger.confirmed(lane.index, source.records, appended.baseOffset)
        if (!this.drive.withoutAcks) source.recycle(batch)
        settle()
      },
      (error: ClientError) => {
        this.inFlight--
        this.unanswered--
        ledger.unconfirmed(lane.index, start, source.records)
        if (!this.isStopped) meter.failed(error)
        if (sink.connection.isOpen) next(performance.now())
        else this.ended()
      }
    )
  }

  private loop(lane: Lane): void {
    const again = (nowMs: number) => {
      if (this.isOver(nowMs)) this.ended()
      else this.sendBatch(lane, nowMs, again)
    }
    again(performance.now())
  }

  /** Sends with acks=0, as fast as the kernel accepts data. */
  private sendUnacknowledged(lane: Lane): void {
    const ignore = () => {}
    const burst = () => {
      const { connection } = lane.sink
      for (let i = 0; i < BURST && connection.isOpen && !this.isOver(); i++) {
        if (connection.bufferedBytes() > BUFFERED_BYTES_MAX) break
        this.sendBatch(lane, performance.now(), ignore)
      }
      if (this.isOver() || !connection.isOpen) this.ended()
      else setImmediate(burst)
    }
    burst()
  }

  private paced(rate: number): void {
    const { lanes, meter } = this.drive
    const pauseMs = (1_000 * lanes[0]!.source.records) / rate
    let dueMs = performance.now()
    let turn = 0
    const unsent = clientError("closed", "Records were due, but were not sent because their connection had closed.")
    const settled = () => this.ended()
    const tick = () => {
      const now = Math.min(performance.now(), meter.endMs)
      while (dueMs < now && this.sending && this.inFlight < IN_FLIGHT_MAX) {
        const lane = lanes[turn++ % lanes.length]!
        if (lane.sink.connection.isOpen) this.sendBatch(lane, dueMs, settled)
        else meter.failed(unsent)
        dueMs += pauseMs
      }
      this.heldBack = this.inFlight < IN_FLIGHT_MAX ? 0 : Math.ceil((now - dueMs) / pauseMs)
      if (!this.isOver(now)) return
      clearInterval(timer)
      this.sending = false
      this.ended()
    }
    const timer = setInterval(tick, 1)
  }

  private ended(): void {
    const allClosed = this.drive.lanes.every((lane) => !lane.sink.connection.isOpen)
    if (this.inFlight > 0 || !(this.isOver() || allClosed)) return
    this.stop()
    this.finished()
  }
}

/** Runs until the measurement ends and every in-flight request has completed, failed or timed out. */
export const drive = (options: Drive): Effect.Effect<void> =>
  Effect.callback<void>((resume) => {
    const run = new Run(options, () => resume(Effect.void))
    run.start()
    return Effect.sync(() => run.stop())
  }).pipe(Effect.timeoutOption(Math.max(0, options.meter.endMs - performance.now()) + LINGER_MS), Effect.asVoid)
