/**
 * The four benchmark modes. Each runs on a prepared topic until the measurement ends.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { fetchOnce, recordsOf, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type * as Scope from "effect/Scope"
import { type RecordHeader, readHeader } from "./Content.ts"
import { type Arrivals, drive } from "./Drive.ts"
import type { Ledger } from "./Ledger.ts"
import type { Meter } from "./Meter.ts"
import type { Plan } from "./Plan.ts"
import { type Lane, openLanes, type Setup } from "./Setup.ts"
import type { Receipt } from "./SharedProducer.ts"

export interface ModeContext {
  readonly setup: Setup
  readonly plan: Plan
  readonly ledger: Ledger
  /** Starts the measurement. It is called once all connections are open, so that connecting is not measured. */
  readonly startMeter: () => Meter
}

export const produce = (context: ModeContext): Effect.Effect<void, ClientError, Scope.Scope> =>
  Effect.gen(function* () {
    const { setup, plan, ledger } = context
    const lanes = yield* openLanes(setup, plan, ledger, plan.concurrency, plan.batchRecords)
    yield* drive({ lanes, meter: context.startMeter(), ledger, rate: plan.rate, withoutAcks: plan.acks === 0 })
  })

/**
 * Measures end-to-end latency. A consumer tails each partition, and reports each batch that it receives to the sender
 * (lane) that sent the batch.
 */
export const roundTrip = (context: ModeContext): Effect.Effect<void, ClientError, Scope.Scope> =>
  Effect.gen(function* () {
    const { setup, plan, ledger } = context
    const lanes = yield* openLanes(setup, plan, ledger, plan.concurrency, plan.batchRecords)
    const waiting = new Map<number, Map<number, () => void>>(lanes.map((lane) => [lane.index, new Map()]))
    const arrivals: Arrivals = {
      expect: (lane: Lane, lastSequence, arrived) => waiting.get(lane.index)!.set(lastSequence, arrived)
    }
    const seen: RecordHeader = { tag: 0, lane: 0, sequence: 0, intact: false }
    const take = (bytes: Uint8Array, pos: number): ClientError | undefined => {
      const reader = recordsOf(bytes, pos)
      if (!("next" in reader)) return reader
      while (reader.next()) {
        if (!readHeader(reader.bytes, reader.valueStart, reader.valueStart + Math.max(reader.valueLength, 0), seen))
          continue
        if (seen.tag !== ledger.tag) continue
        const lane = waiting.get(seen.lane)
        const arrived = lane?.get(seen.sequence)
        if (arrived === undefined) continue
        lane!.delete(seen.sequence)
        arrived()
      }
      return undefined
    }
    const used = [...new Set(lanes.map((lane) => lane.partition))]
    const tails = yield* Effect.forEach(used, (p) =>
      Effect.forkScoped(tail(setup, plan, p, take), { startImmediately: true })
    )
    const meter = context.startMeter()
    const send = drive({ lanes, meter, ledger, rate: plan.rate, withoutAcks: plan.acks === 0, arrivals })
    // Stop sending if a tailing consumer fails, because no more batches can arrive. A tailing consumer never ends
    // otherwise. The run is still reported and verified.
    yield* Effect.raceAllFirst([send, ...tails.map(Fiber.join)]).pipe(
      Effect.catch((error) => Effect.sync(() => meter.failed(error)))
    )
  })

const TAIL_WAIT_MS = 500

const tail = (
  setup: Setup,
  plan: Plan,
  partition: number,
  take: (bytes: Uint8Array, pos: number) => ClientError | undefined
): Effect.Effect<never, ClientError, Scope.Scope> =>
  Effect.gen(function* () {
    const { client, topic, topicId } = setup
    const connection = yield* client.dedicated(setup.leaders[partition]!)
    let offset = setup.startOffsets[partition]!
    while (true) {
      const from = {
        topic,
        topicId,
        partition,
        offset,
        maxBytes: plan.fetchBytes,
        minBytes: 1,
        maxWaitMs: TAIL_WAIT_MS
      }
      const fetched = yield* fetchOnce(connection, from)
      const next = visitBatches(fetched, offset, take)
      if (typeof next !== "number") return yield* next
      offset = next
    }
  })

/** Measures fetch throughput. Each connection reads its partition from start to end, repeatedly. */
export const consume = (context: ModeContext): Effect.Effect<void, ClientError, Scope.Scope> =>
  Effect.gen(function* () {
    const { setup, plan, ledger } = context
    yield* preload(setup, plan, ledger)
    const connections = yield* Effect.forEach(
      Array.from({ length: plan.concurrency }, (_, i) => i % setup.startOffsets.length),
      (partition) =>
        Effect.gen(function* () {
          const address = setup.leaders[partition]!
          return { connection: yield* setup.client.dedicated(address, { reuseFrames: true }), partition }
        }),
      { concurrency: 32 }
    )
    const meter = context.startMeter()
    yield* Effect.forEach(connections, (one) => readRepeatedly(setup, plan, one.connection, one.partition, meter), {
      concurrency: "unbounded",
      discard: true
    })
  })

/**
 * The size of a preloaded batch, unless the plan's batches are larger. Large batches keep the preload short, and this
 * mode measures only reading.
 */
const PRELOAD_BATCH_BYTES = 64 * 1024

const preload = (setup: Setup, plan: Plan, ledger: Ledger): Effect.Effect<void, ClientError, Scope.Scope> =>
  Effect.gen(function* () {
    if (plan.preloadRecords === 0) return
    const perBatch = Math.max(plan.batchRecords, Math.floor(PRELOAD_BATCH_BYTES / plan.recordBytes), 1)
    const lanes = yield* openLanes(setup, { ...plan, acks: -1 }, ledger, setup.startOffsets.length, perBatch)
    const share = Math.ceil(plan.preloadRecords / lanes.length)
    yield* Effect.forEach(
      lanes,
      (lane) =>
        Effect.gen(function* () {
          while (lane.source.nextSequence < share) {
            const batch = lane.source.next(Date.now())
            const appended = yield* Effect.callback<Receipt, ClientError>((resume) =>
              lane.sink.send(batch, (receipt) => resume(Effect.succeed(receipt)), resume)
            )
            ledger.confirmed(lane.index, lane.source.records, appended.baseOffset)
            lane.source.recycle(batch)
          }
        }),
      { concurrency: "unbounded", discard: true }
    )
  })

const readRepeatedly = (
  setup: Setup,
  plan: Plan,
  connection: Connection,
  partition: number,
  meter: Meter
): Effect.Effect<void> =>
  Effect.gen(function* () {
    const { topic, topicId } = setup
    const start = setup.firstOffsets[partition]!
    let offset = start
    while (performance.now() < meter.endMs && connection.isOpen) {
      const sentMs = performance.now()
      const from = { topic, topicId, partition, offset, maxBytes: plan.fetchBytes, minBytes: 1, maxWaitMs: 100 }
      const response = yield* Effect.result(fetchOnce(connection, from))
      if (response._tag === "Failure") {
        meter.failed(response.failure)
        offset = start
        continue
      }
      const { records, highWatermark } = response.success
      const counted = countRecords(records, offset)
      meter.done(sentMs, performance.now(), counted.records, records.length)
      // At the end of the log a fetch would wait for new records, so start over.
      offset = counted.records === 0 || counted.next >= highWatermark ? start : counted.next
    }
  })

/** Counts records from the batch headers only. The records themselves are verified when they are read back. */
function countRecords(bytes: Uint8Array, offset: number): { readonly records: number; readonly next: number } {
  let records = 0
  let next = offset
  let pos = 0
  while (bytes.length - pos >= RecordBatch.HEADER_BYTES) {
    const size = RecordBatch.sizeInBytes(bytes, pos)
    if (size < RecordBatch.HEADER_BYTES || pos + size > bytes.length) break
    const end = RecordBatch.endOffset(bytes, pos)
    records += RecordBatch.recordsCount(bytes, pos)
    if (end > next) next = end
    pos += size
  }
  return { records, next }
}

/** Measures Metadata requests for the run's topic. Each response must list all partitions, each with a leader. */
export const metadata = (context: ModeContext): Effect.Effect<void, ClientError, Scope.Scope> =>
  Effect.gen(function* () {
    const { setup, plan } = context
    const address = setup.leaders[0]!
    const connections = yield* Effect.forEach(
      Array.from({ length: plan.concurrency }),
      () => setup.client.dedicated(address),
      { concurrency: 32 }
    )
    const meter = context.startMeter()
    yield* Effect.forEach(connections, (connection) => requestMetadata(setup, connection, meter), {
      concurrency: "unbounded",
      discard: true
    })
  })

const requestMetadata = (setup: Setup, connection: Connection, meter: Meter): Effect.Effect<void> =>
  Effect.gen(function* () {
    const request = { topics: [{ name: setup.topic }], allowAutoTopicCreation: false }
    const partitions = setup.startOffsets.length
    while (performance.now() < meter.endMs && connection.isOpen) {
      const sentMs = performance.now()
      const response = yield* Effect.result(connection.request(MetadataApi, request))
      if (response._tag === "Failure") {
        meter.failed(response.failure)
        continue
      }
      const topic = response.success.topics[0]
      const complete =
        topic?.errorCode === ErrorCode.NONE &&
        topic.partitions.length === partitions &&
        topic.partitions.every((partition) => partition.leaderId >= 0)
      if (complete) meter.done(sentMs, performance.now(), 0, 0)
      else meter.failed(clientError("protocol", `The metadata of ${setup.topic} is incomplete.`))
    }
  })
