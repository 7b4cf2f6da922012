/** Reads the records of `produce` in chunks, so that input of any length needs little memory. */

import { createReadStream, existsSync, statSync } from "node:fs"
import type { Readable } from "node:stream"
import { suspectsOf } from "@chronik-effect/plans/kinds/WriteChecks.ts"
import type { Written } from "@chronik-effect/plans/kinds/WriteTarget.ts"
import { readWholeStream } from "@chronik-effect/platform/files/WholeFile.ts"
import { fileFailure } from "@chronik-effect/platform/input/FileAccess.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import {
  type InputFormat,
  isSkipped,
  Lines,
  lineCleaner,
  recordOf,
  recordOfLine,
  withLineAdvice
} from "../../records/RecordInput.ts"
import type { PartitionedRecord } from "../../records/RecordJson.ts"

export const STDIN = "-"
const LINE_BYTES_MAX = 64 * 1024 * 1024
/** No broker takes more by default, even compressed. */
const WHOLE_BYTES_MAX = 128 * 1024 * 1024
/** A chunk is acknowledged before the next one is sent, so it must be large enough to fill the batches. */
const PIECE_BYTES = 1024 * 1024
const CHUNK_RECORDS_MAX = 16_384
/** Files up to these sizes, all together, are parsed only once. */
const KEPT_BYTES_MAX = 16 * 1024 * 1024
const KEPT_RECORDS_MAX = 100_000

export interface Chunk {
  readonly records: ReadonlyArray<PartitionedRecord>
  /** The end of the chunk, for messages: "line 7 of FILE". */
  readonly end: string
}

export interface Source {
  readonly path: string
  readonly form: InputFormat
  /** Whether the source is one record. */
  readonly whole: boolean
}

const asFailure = (error: unknown): CliFailure =>
  error instanceof CliFailure ? error : new CliFailure(error instanceof Error ? error.message : String(error))

/** Returns an effect that takes all bytes that have arrived, or undefined at the end. It reads ahead in between. */
function piecesOf(stream: Readable, name: string): Effect.Effect<Buffer | undefined, CliFailure> {
  const parts: Array<Buffer> = []
  let bytes = 0
  let end: Effect.Effect<undefined, CliFailure> | undefined
  let wake = (): void => {}
  const endWith = (result: typeof end): void => {
    end ??= result
    wake()
  }
  stream.on("end", () => endWith(Effect.undefined))
  stream.on("error", (error) => endWith(Effect.fail(fileFailure("read", name, error))))
  stream.on("data", (part: Buffer) => {
    parts.push(part)
    bytes += part.length
    if (bytes >= PIECE_BYTES) stream.pause()
    wake()
  })
  const arrival = Effect.callback<void>((resume) => {
    wake = () => resume(Effect.void)
  })
  const take: Effect.Effect<Buffer | undefined, CliFailure> = Effect.suspend(() => {
    if (parts.length === 0) return end ?? Effect.andThen(arrival, take)
    const piece = parts.length === 1 ? parts[0]! : Buffer.concat(parts)
    parts.length = bytes = 0
    stream.resume()
    return Effect.succeed(piece)
  })
  return take
}

/** Returns a function that takes the next chunk of lines, or undefined if no line is complete. */
function parserOf(lines: Lines, name: string, form: InputFormat, onWarning: typeof warn): () => Chunk | undefined {
  const clean = lineCleaner(name, form, onWarning)
  const place = (): string => `Line ${lines.count} of ${name}`
  return () => {
    const before = lines.count
    const records: Array<PartitionedRecord> = []
    for (let given = lines.next(); given !== undefined; given = lines.next()) {
      const line = clean(given, lines.count, lines.arePlain)
      if (isSkipped(line, form)) continue
      try {
        const record = recordOfLine(line, form, place)
        records.push(form.encoding?.encode(record, `line ${lines.count} of ${name}`) ?? record)
      } catch (error) {
        throw withLineAdvice(error, line, form)
      }
      if (records.length === CHUNK_RECORDS_MAX) break
    }
    return lines.count === before ? undefined : { records, end: `line ${lines.count} of ${name}` }
  }
}

/** It uses Node's streams, because `FileSystem` cannot read standard input. */
export const forEachChunk = Effect.fnUntraced(function* <E>(
  { path, form, whole }: Source,
  use: (chunk: Chunk) => Effect.Effect<void, E>,
  onWarning: typeof warn = warn
) {
  const name = path === STDIN ? "standard input" : path
  const open = (): Readable => (path === STDIN ? process.stdin : createReadStream(path, { highWaterMark: PIECE_BYTES }))
  const onError = (error: unknown): CliFailure => fileFailure("read", name, error)
  const parsing = <A>(parse: () => A) => Effect.try({ try: parse, catch: asFailure })
  if (whole) {
    const value = yield* Effect.tryPromise({ try: () => readWholeStream(open(), WHOLE_BYTES_MAX), catch: onError })
    const record = recordOf(form.key, value, form)
    return yield* use({ records: [yield* parsing(() => form.encoding?.encode(record, name) ?? record)], end: name })
  }
  const stream = yield* Effect.acquireRelease(Effect.try({ try: open, catch: onError }), (one) =>
    Effect.sync(() => one.destroy())
  )
  // Standard input can be named twice.
  if (stream.readableEnded) return
  const nextPiece = piecesOf(stream, name)
  const lines = new Lines(LINE_BYTES_MAX)
  const nextChunk = parsing(parserOf(lines, name, form, onWarning))
  for (let hasEnded = false; !hasEnded;) {
    const piece = yield* nextPiece
    hasEnded = piece === undefined
    yield* parsing(() => (piece === undefined ? lines.end() : lines.push(piece)))
    for (let chunk = yield* nextChunk; chunk !== undefined; chunk = yield* nextChunk) yield* use(chunk)
  }
}, Effect.scoped)

export const highestPartition = (records: ReadonlyArray<PartitionedRecord>): number =>
  records.reduce((highest, { partition = 0 }) => Math.max(highest, partition), 0)

/** What decides whether the topic can take all records of the files. */
export interface Survey {
  highest: number
  suspects: ReadonlyArray<Written>
  /** The small files, by path, with their warnings. */
  readonly kept: Map<string, { readonly chunks: ReadonlyArray<Chunk>; readonly warnings: ReadonlyArray<string> }>
}

const isFile = (path: string): boolean =>
  path !== STDIN && !path.startsWith("/dev/") && existsSync(path) && statSync(path).isFile()

/** Parses and encodes files before anything is written. Pipes are skipped, because they cannot be read twice. */
export const checkFiles = Effect.fnUntraced(function* (
  paths: ReadonlyArray<string>,
  form: InputFormat
): Effect.fn.Return<Survey, CliFailure> {
  const survey: Survey = { highest: 0, suspects: [], kept: new Map() }
  let bytes = 0
  let count = 0
  const fits = (): boolean => bytes <= KEPT_BYTES_MAX && count <= KEPT_RECORDS_MAX
  for (const path of paths.filter(isFile)) {
    const file = { chunks: [] as Array<Chunk>, warnings: [] as Array<string> }
    bytes += statSync(path).size
    const note = (chunk: Chunk): void => {
      survey.highest = Math.max(survey.highest, highestPartition(chunk.records))
      survey.suspects = suspectsOf([...survey.suspects, ...suspectsOf(chunk.records)])
      count += chunk.records.length
      if (fits()) file.chunks.push(chunk)
    }
    const onWarning = (message: string): void => void file.warnings.push(message)
    yield* forEachChunk({ path, form, whole: false }, (chunk) => Effect.sync(() => note(chunk)), onWarning)
    if (fits()) survey.kept.set(path, file)
  }
  return survey
})
