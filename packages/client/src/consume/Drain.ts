/** Reads a finite range to its end. */
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { Range } from "./RangeRead.ts"
import type { Reader } from "./Reader.ts"

/** Visits each batch in order, and passes over deleted offsets. Concurrent calls share their requests. */
export const drain = Effect.fnUntraced(function* (
  reader: Reader,
  range: Range,
  visit: (batch: Uint8Array) => ClientError | undefined
): Effect.fn.Return<void, ClientError> {
  if (range.from >= range.end) return
  const feed = reader.open(range)
  const reading = Effect.gen(function* () {
    for (let from = range.from; from < range.end;) {
      const { batches, nextOffset } = yield* feed.take
      for (const batch of batches) {
        const error = visit(batch)
        if (error !== undefined) return yield* error
      }
      from = nextOffset
    }
  })
  yield* Effect.ensuring(reading, Effect.sync(feed.close))
})
