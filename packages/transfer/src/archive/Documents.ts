/** Reads and writes the single objects of an archive, and verifies their checksums. */

import { ARCHIVE_FORMAT, type Extent } from "@chronik-effect/core/archive/Format.ts"
import { packKey } from "@chronik-effect/core/archive/Names.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress, decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Data, Effect } from "effect"
import * as Schema from "effect/Schema"
import { type ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveFailure, failureLines, isDamageReason } from "./ArchiveFailure.ts"

export class ArchiveError extends Data.TaggedError("ArchiveError")<{
  readonly reason: ArchiveFailure
  readonly message: string
  readonly lines: ReadonlyArray<string>
}> {
  constructor(reason: ArchiveFailure) {
    const lines = failureLines(reason)
    super({ reason, message: lines.join("\n"), lines })
  }
}

/** Returns whether an object is missing or has the wrong contents. Otherwise the archive is intact, or was not read. */
export const isDamage = (error: unknown): boolean => error instanceof ArchiveError && isDamageReason(error.reason)

const NEWLINE = 10
const GZIP_HEADER_BYTES = 10
const LINE_BYTES_MAX = 500 * 1024 * 1024
/** A document is read with one request, and the S3 client accepts no larger response. */
const DOCUMENT_BYTES_MAX = 2 ** 30

export const damaged = (store: ObjectStore, key: string, detail: string): ArchiveError =>
  new ArchiveError({ _tag: "object-unreadable", location: store.location, key, detail })

/** Returns undefined instead of reporting damage. */
export const ifIntact = <A>(
  read: Effect.Effect<A, ArchiveError | StoreError>
): Effect.Effect<A | undefined, ArchiveError | StoreError> =>
  Effect.catchTag(read, "ArchiveError", (error) => (isDamage(error) ? Effect.undefined : Effect.fail(error)))

/** Reads the spare if the first copy is damaged. If both are, the error names the first. */
export const orSpare = <A>(
  first: Effect.Effect<A, ArchiveError | StoreError>,
  spare: Effect.Effect<A, ArchiveError | StoreError>
): Effect.Effect<A, ArchiveError | StoreError> =>
  Effect.catch(first, (error) =>
    isDamage(error) ? Effect.mapError(spare, (second) => (isDamage(second) ? error : second)) : Effect.fail(error)
  )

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
  format: number,
  key: string,
  document: object,
  rest: ReadonlyArray<object> = []
): Effect.fn.Return<void, StoreError> {
  const members: Array<Uint8Array> = []
  for (const line of [{ format, lines: 1 + rest.length, ...document }, ...rest]) {
    if (members.length > 0) yield* pace
    const json = new TextEncoder().encode(`${JSON.stringify(line)}\n`)
    assert(json.length <= LINE_BYTES_MAX, "an archive must contain only documents that can be read")
    countGarbage(json.length)
    members.push(compress(Codec.GZIP, json, 1))
  }
  if (members.reduce((sum, { length }) => sum + length, 0) > DOCUMENT_BYTES_MAX) {
    const message = `Cannot write ${key} to ${store.location}: a document above 1 GiB could not be read.`
    return yield* new StoreError({ reason: "rejected", message })
  }
  yield* store.put(key, members)
})

const parseJson = Schema.decodeUnknownEffect(Schema.fromJsonString(Schema.Unknown))
const decodeFormat = Schema.decodeUnknownEffect(
  Schema.Struct({ format: Schema.Int, lines: Schema.optionalKey(Schema.Int) })
)

/**
 * Decompresses one gzip member at a time. The members of a document have equal headers, so the next header marks the
 * end of a member, unless its bytes occur by chance. Yields undefined for a damaged member.
 */
function* linesOf(document: Uint8Array): Generator<Uint8Array | undefined, undefined> {
  const bytes = Buffer.from(document.buffer, document.byteOffset, document.length)
  const header = bytes.subarray(0, GZIP_HEADER_BYTES)
  for (let start = 0, end = 0; start < bytes.length; start = end) {
    end = bytes.indexOf(header, start + 1)
    let text = end < 0 ? undefined : decompress(Codec.GZIP, bytes.subarray(start, end), LINE_BYTES_MAX)
    if (!(text instanceof Uint8Array)) {
      end = bytes.length
      text = decompress(Codec.GZIP, bytes.subarray(start), LINE_BYTES_MAX)
    }
    if (!(text instanceof Uint8Array)) return void (yield undefined)
    countGarbage(text.length)
    for (let from = 0, to = 0; from < text.length; from = to) {
      to = text.indexOf(NEWLINE, from) + 1 || text.length
      yield text.subarray(from, to)
    }
  }
}

/** `onLine` gets each line after the first, before the rest of the document is verified. */
export const getDocument = Effect.fnUntraced(function* <A>(
  store: ObjectStore,
  key: string,
  schema: Schema.Codec<A, unknown>,
  onLine: (line: unknown) => Effect.Effect<unknown, unknown> = Effect.fail
): Effect.fn.Return<A, ArchiveError | StoreError> {
  const unread = linesOf(yield* getExisting(store, key))
  // The decoder's own message could quote a password hash.
  const checked = Effect.mapError(() => damaged(store, key, "does not have the expected fields"))
  const parse = (line: Uint8Array | undefined): Effect.Effect<unknown, ArchiveError> =>
    line === undefined
      ? Effect.fail(damaged(store, key, "is truncated or has a wrong checksum"))
      : checked(parseJson(new TextDecoder().decode(line)))
  const value = yield* parse(unread.next().value)
  const { format, lines = 1 } = yield* checked(decodeFormat(value))
  if (format > ARCHIVE_FORMAT)
    return yield* new ArchiveError({
      _tag: "archive-too-new",
      location: store.location,
      format,
      formatMax: ARCHIVE_FORMAT
    })
  let count = 1
  for (const line of unread) {
    yield* Effect.andThen(checked(onLine(yield* parse(line))), pace)
    count++
  }
  if (count !== lines) return yield* damaged(store, key, "is truncated")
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
  return Effect.fail(damaged(store, packKey(timeline, extent), problem))
}

export const readExtent = (
  store: ObjectStore,
  timeline: string,
  extent: Extent
): Effect.Effect<Uint8Array, ArchiveError | StoreError> =>
  Effect.flatMap(getExisting(store, packKey(timeline, extent), extent), (bytes) =>
    checkExtent(store, timeline, extent, bytes)
  )
