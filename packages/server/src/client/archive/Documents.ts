/** Reads and writes the single objects of an archive, and verifies their checksums. */
import { compress, decompress } from "@chronik-effect/client/io/Compression.ts"
import { ARCHIVE_FORMAT, type Extent } from "@chronik-effect/core/archive/Format.ts"
import { keyOf } from "@chronik-effect/core/archive/Names.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { Data, Effect } from "effect"
import * as Schema from "effect/Schema"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"

export class ArchiveError extends Data.TaggedError("ArchiveError")<{
  /**
   * - `damaged`: an object is missing or has the wrong contents.
   * - `rejected`: the archive is intact, but cannot do what was asked.
   */
  readonly reason: "damaged" | "rejected"
  readonly message: string
}> {}

const NEWLINE = 10
const DOCUMENT_BYTES_MAX = 500 * 1024 * 1024

export const damaged = (store: ObjectStore, key: string, problem: string): ArchiveError =>
  new ArchiveError({ reason: "damaged", message: `The archive ${store.location} is damaged: ${key} ${problem}.` })

/** Reads an object that must exist. */
export const getExisting = (
  store: ObjectStore,
  ...[key, range]: Parameters<ObjectStore["get"]>
): Effect.Effect<Uint8Array, ArchiveError | StoreError> =>
  Effect.mapError(store.get(key, range), (error) =>
    error.reason === "missing" ? damaged(store, key, "is missing") : error
  )

/** `rest` follows in lines of its own. Each line is a gzip member, so that a large document never blocks the event loop. */
export const putDocument = Effect.fnUntraced(function* (
  store: ObjectStore,
  key: string,
  document: object,
  rest: ReadonlyArray<object> = []
): Effect.fn.Return<void, StoreError> {
  const members: Array<Uint8Array> = []
  let bytes = 0
  for (const line of [{ format: ARCHIVE_FORMAT, lines: 1 + rest.length, ...document }, ...rest]) {
    if (members.length > 0) yield* Effect.yieldNow
    const json = new TextEncoder().encode(`${JSON.stringify(line)}\n`)
    bytes += json.length
    members.push(compress(Codec.GZIP, json, 1))
  }
  assert(bytes <= DOCUMENT_BYTES_MAX, "an archive must contain only documents that can be read")
  yield* store.put(key, members)
})

const parseJson = Schema.decodeUnknownEffect(Schema.fromJsonString(Schema.Unknown))
const decodeFormat = Schema.decodeUnknownEffect(
  Schema.Struct({ format: Schema.Int, lines: Schema.optionalKey(Schema.Int) })
)

const linesOf = (text: Uint8Array): ReadonlyArray<Uint8Array> => {
  const lines: Array<Uint8Array> = []
  for (let start = 0; start < text.length; start += lines.at(-1)!.length)
    lines.push(text.subarray(start, text.indexOf(NEWLINE, start) + 1 || text.length))
  return lines
}

/** `onLine` gets each line after the first. */
export const getDocument = Effect.fnUntraced(function* <A>(
  store: ObjectStore,
  key: string,
  schema: Schema.Codec<A, unknown>,
  onLine: (line: unknown) => Effect.Effect<unknown, unknown> = Effect.fail
): Effect.fn.Return<A, ArchiveError | StoreError> {
  const text = decompress(Codec.GZIP, yield* getExisting(store, key), DOCUMENT_BYTES_MAX)
  if (!(text instanceof Uint8Array)) return yield* damaged(store, key, "is truncated or has a wrong checksum")
  // The decoder's own message could quote a password hash.
  const checked = Effect.mapError(() => damaged(store, key, "does not have the expected fields"))
  const parse = (line: Uint8Array | undefined) => checked(parseJson(new TextDecoder().decode(line)))
  const [first, ...rest] = linesOf(text)
  const value = yield* parse(first)
  const { format, lines = 1 } = yield* checked(decodeFormat(value))
  if (format > ARCHIVE_FORMAT) {
    const message = `The archive ${store.location} has format ${format}, and this release reads only up to format ${ARCHIVE_FORMAT}. Use a newer release.`
    return yield* new ArchiveError({ reason: "rejected", message })
  }
  if (lines !== 1 + rest.length) return yield* damaged(store, key, "is truncated")
  for (const line of rest) yield* Effect.andThen(checked(onLine(yield* parse(line))), Effect.yieldNow)
  return yield* checked(Schema.decodeUnknownEffect(schema)(value))
})

/** Returns `bytes` if they are the extent's batches. */
export const checkExtent = (
  store: ObjectStore,
  timeline: string,
  extent: Extent,
  bytes: Uint8Array
): Effect.Effect<Uint8Array, ArchiveError> => {
  if (bytes.length === extent.bytes && crc32c(bytes, 0, bytes.length) === extent.crc32c) return Effect.succeed(bytes)
  const problem = bytes.length < extent.bytes ? "is truncated" : `has a wrong checksum at byte ${extent.position}`
  return Effect.fail(damaged(store, keyOf(timeline, "packs", extent.pack), problem))
}

export const readExtent = (
  store: ObjectStore,
  timeline: string,
  extent: Extent
): Effect.Effect<Uint8Array, ArchiveError | StoreError> =>
  Effect.flatMap(getExisting(store, keyOf(timeline, "packs", extent.pack), extent), (bytes) =>
    checkExtent(store, timeline, extent, bytes)
  )
