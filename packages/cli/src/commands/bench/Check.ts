/**
 * Reads back everything that a benchmark run has written. Each record's checksum result and position go to the
 * `Ledger`, which detects lost, duplicated and reordered records.
 */
import { END, readOffsets } from "@chronik-effect/client/admin/LogOffsets.ts"
import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { fetchBatches } from "@chronik-effect/transfer/backup/FetchBatches.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import { type RecordHeader, readHeader } from "./Content.ts"
import type { Ledger } from "./Ledger.ts"
import type { Setup } from "./Setup.ts"

const READERS = 4
/** How long to wait for the end offsets to include records that were sent with acks=0. */
const ARRIVAL_TIMEOUT_MS = 10_000
const ARRIVAL_POLL_MS = 50

/** Reads [start, end) of every partition. Calls `progress` with the record count of each response. */
export const readBack = (
  setup: Setup,
  ledger: Ledger,
  pending: boolean,
  progress: (records: number) => void
): Effect.Effect<void, ClientError> =>
  Effect.gen(function* () {
    const { client, topic, startOffsets } = setup
    const partitions = startOffsets.map((_, partition) => partition)
    const places = partitions.map((partition) => ({ topic, partition }))
    const ends = Effect.map(readOffsets(client, places, { end: END }), (logs) => logs.map(({ end }) => end))
    const arrived = (offsets: ReadonlyArray<number>): number =>
      offsets.reduce((sum, end, p) => sum + end - startOffsets[p]!, 0)
    // Acknowledged records must be there already. With acks=0, the last records may still be in transit.
    const endOffsets = yield* Effect.repeat(ends, {
      while: (offsets) => pending && arrived(offsets) < ledger.confirmedTotal,
      schedule: Schedule.spaced(ARRIVAL_POLL_MS),
      times: Math.ceil(ARRIVAL_TIMEOUT_MS / ARRIVAL_POLL_MS)
    })
    const read = (partition: number) =>
      readPartition(setup, ledger, partition, startOffsets[partition]!, endOffsets[partition]!, progress)
    yield* Effect.forEach(partitions, read, { concurrency: READERS, discard: true })
  })

const readPartition = (
  setup: Setup,
  ledger: Ledger,
  partition: number,
  start: number,
  end: number,
  progress: (records: number) => void
): Effect.Effect<void, ClientError> =>
  Effect.gen(function* () {
    const { client, topic, topicId } = setup
    const seen: RecordHeader = { tag: 0, lane: 0, sequence: 0, intact: false }
    let offset = start
    let count = 0
    const take = (bytes: Uint8Array, pos: number): ClientError | undefined => {
      const reader = recordsOf(bytes, pos)
      if (reader instanceof ClientError) return reader
      while (reader.next()) {
        if (reader.offset < start || reader.offset >= end) continue
        count++
        const ours = readHeader(
          reader.bytes,
          reader.valueStart,
          reader.valueStart + Math.max(reader.valueLength, 0),
          seen
        )
        if (ours) ledger.readBack(partition, seen.tag, seen.lane, seen.sequence, seen.intact)
        else ledger.countForeign()
      }
      return reader.malformed ? clientError("protocol", `${topic}-${partition}: ${reader.problem}.`) : undefined
    }
    while (offset < end) {
      const { batches, nextOffset } = yield* fetchBatches(client, { topic, topicId, partition }, offset, end)
      for (const batch of batches) yield* take(batch, 0) ?? Effect.void
      offset = nextOffset
      progress(count)
      count = 0
    }
  })
