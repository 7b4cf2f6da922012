/** Waits for the transactions that hide known offsets from a read_committed reader. */
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { Place } from "../connection/Leaders.ts"
import { PARTITIONS_PER_REQUEST, readOffsets, STABLE } from "./LogOffsets.ts"

const POLL_MS = 100

/**
 * Returns each partition's last stable offset, as soon as it has reached `end`, or else after `waitMs`. Later transactions
 * do not prolong the wait, and all partitions share it.
 */
export const awaitStableOffsets = Effect.fnUntraced(function* (
  client: KafkaClient,
  places: ReadonlyArray<Place & { readonly end: number }>,
  waitMs: number
): Effect.fn.Return<ReadonlyArray<number>, ClientError> {
  const stable = new Map<Place, number>()
  let behind = places
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const found = yield* readOffsets(client, behind, { offset: STABLE }, { partitionsMax: PARTITIONS_PER_REQUEST })
    for (const [at, { offset }] of found.entries()) stable.set(behind[at]!, offset)
    behind = behind.filter((place) => stable.get(place)! < place.end)
    if (behind.length === 0 || waitedMs >= waitMs) return places.map((place) => stable.get(place)!)
    yield* Effect.sleep(POLL_MS)
  }
})
