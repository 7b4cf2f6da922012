/** Merges the small fetches that wait for one connection into one request, which costs little more than each of them. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { type Fetched, type FetchFrom, fetchMany, fetchOnce } from "@chronik-effect/client/consume/Fetch.ts"
import { HEADER_BYTES, sizeInBytes } from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"

const REQUEST = { maxWaitMs: 0, minBytes: 1, maxBytes: 4 * 1024 * 1024, isolationLevel: 1 }

interface Waiting extends FetchFrom {
  fetched?: Fetched
}

interface Lane {
  readonly waiting: Set<Waiting>
  /** Opens when the request in flight has ended. */
  sent: Latch.Latch | undefined
}

const lanes = new WeakMap<Connection, Lane>()

const send = Effect.fnUntraced(function* (connection: Connection, { waiting }: Lane) {
  // The fibers that the last response has woken can still join.
  yield* Effect.yieldNow
  // A request can name a partition only once, and a topic with only one id.
  const distinct = [...new Map(Array.from(waiting, (one) => [`${one.topic} ${one.partition}`, one])).values()]
  const ids = new Map(distinct.map(({ topic, topicId }) => [topic, topicId]))
  const asked = distinct.filter(({ topic, topicId }) => ids.get(topic) === topicId)
  for (const [at, fetched] of (yield* fetchMany(connection, asked, REQUEST)).entries()) {
    waiting.delete(asked[at]!)
    if (!("records" in fetched)) continue
    const { records, throttleMs } = fetched
    // Each reader frees its own bytes.
    if (throttleMs > 0 || (records.length >= HEADER_BYTES && records.length >= sizeInBytes(records, 0)))
      asked[at]!.fetched = { ...fetched, records: asked.length === 1 ? records : new Uint8Array(records) }
  }
})

/** Reads committed records like `fetchOnce`. A partition that gets an error or no whole batch is fetched again alone. */
export const fetchMerged = (connection: Connection, from: FetchFrom): Effect.Effect<Fetched, ClientError> =>
  Effect.suspend(() => {
    const lane = lanes.getOrInsertComputed(connection, () => ({ waiting: new Set(), sent: undefined }))
    const mine: Waiting = { ...from }
    let own: Latch.Latch | undefined
    const endTurn = (): void => {
      if (lane.sent === own) lane.sent = undefined
      own?.openUnsafe()
    }
    return Effect.gen(function* () {
      for (lane.waiting.add(mine); lane.waiting.has(mine);) {
        if (lane.sent !== undefined) yield* lane.sent.await
        else {
          lane.sent = own = Latch.makeUnsafe()
          yield* send(connection, lane)
          endTurn()
        }
      }
      return mine.fetched ?? (yield* fetchOnce(connection, from))
    }).pipe(
      Effect.ensuring(
        Effect.sync(() => {
          lane.waiting.delete(mine)
          endTurn()
        })
      )
    )
  })
