/** Prints the records of `consume`. It parses them into objects only if the format, a terminal or a schema needs that. */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { recordsIn, recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import type { Range } from "@chronik-effect/client/consume/RangeRead.ts"
import type { ReadRecord, RecordReader } from "@chronik-effect/core/record/Records.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stdout } from "@chronik-effect/platform/terminal/Output.ts"
import { hasFramedPart } from "@chronik-effect/schemas/records/FramedParts.ts"
import { schemaAt } from "@chronik-effect/schemas/records/Framing.ts"
import * as Effect from "effect/Effect"
import { PlainLines } from "../../records/PlainLines.ts"
import { type OutputFormat, writeRecords } from "../../records/RecordOutput.ts"
import type { DecodeSome } from "./ConsumeDecoding.ts"

const FLUSH_BYTES = 512 * 1024
const FLUSH_RECORDS = 1_024

/** Lets `consume orders | head` exit cleanly. */
const outputClosed = (error: unknown): CliFailure =>
  error instanceof Error && "code" in error && error.code === "EPIPE"
    ? new CliFailure("", 0)
    : new CliFailure(`Cannot write the records to stdout: ${error instanceof Error ? error.message : error}`)

const isFramed = (reader: RecordReader): boolean =>
  (reader.headersCount > 0 ||
    schemaAt(reader.bytes, reader.valueStart, reader.valueLength) !== undefined ||
    schemaAt(reader.bytes, reader.keyStart, reader.keyLength) !== undefined) &&
  hasFramedPart({ key: reader.key(), value: reader.value(), headers: reader.headers() })

export class ConsumeOutput {
  /** The number of records that may still be printed. */
  remaining: number
  readonly #topic: string
  readonly #form: OutputFormat
  /** Looks for the schema registry on first use. It returns undefined if records are not decoded. */
  readonly #decoding: Effect.Effect<DecodeSome | undefined>
  #mayDecode = true
  readonly #lines: PlainLines | undefined
  /** The offset after the last record that `add` has accepted. */
  #nextOffset = 0

  constructor(topic: string, form: OutputFormat, decoding: Effect.Effect<DecodeSome | undefined>, count: number) {
    this.#topic = topic
    this.#form = form
    this.#decoding = decoding
    this.remaining = count
    const isPlain = !form.json && form.template === undefined && !stdout.isTerminal
    this.#lines = isPlain ? new PlainLines(form) : undefined
  }

  /**
   * Accepts the batches' records in a range, which are printed after the next `flush` at the latest. If it reaches the
   * count, it returns the offset after the last record.
   */
  add(batches: ReadonlyArray<Uint8Array>, range: Range): Effect.Effect<number | undefined, ClientError | CliFailure> {
    return Effect.gen({ self: this }, function* (this: ConsumeOutput) {
      let records: Array<ReadRecord> = []
      let bytes = 0
      for (const batch of batches) {
        if (this.remaining === 0) break
        // Lines must not overtake the records that wait here.
        const isCopied = records.length === 0 && this.#copy(batch, range)
        const found = isCopied === false ? recordsIn([batch], range) : isCopied === true ? [] : isCopied
        if (found instanceof ClientError) return yield* found
        for (const record of found.slice(0, this.remaining)) {
          records.push(record)
          bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0)
          this.#nextOffset = record.offset + 1
          this.remaining--
        }
        if (bytes + (this.#lines?.length ?? 0) < FLUSH_BYTES && records.length < FLUSH_RECORDS) continue
        yield* this.print(range.partition, records)
        records = []
        bytes = 0
      }
      if (records.length > 0) yield* this.print(range.partition, records)
      return this.remaining === 0 ? this.#nextOffset : undefined
    })
  }

  /** Whether some accepted records are not printed yet. */
  get isBuffering(): boolean {
    return (this.#lines?.length ?? 0) > 0
  }

  readonly flush: Effect.Effect<void, CliFailure> = Effect.suspend(() =>
    this.isBuffering
      ? Effect.tryPromise({ try: () => stdout.writeRecords([this.#lines!.take()]), catch: outputClosed })
      : Effect.void
  )

  /** Prints the records at once. They do not count. */
  print(partition: number, records: ReadonlyArray<ReadRecord>): Effect.Effect<void, CliFailure> {
    return Effect.gen({ self: this }, function* (this: ConsumeOutput) {
      yield* this.flush
      const hasFrames = this.#mayDecode && records.some(hasFramedPart)
      const decodeSome = hasFrames ? yield* this.#decoding : undefined
      if (hasFrames && decodeSome === undefined) this.#mayDecode = false
      for (let from = 0; from < records.length;) {
        const decoded = decodeSome === undefined ? undefined : yield* decodeSome(records, from, partition)
        const slice = decoded === undefined ? records : records.slice(from, from + decoded.length)
        const write = () => writeRecords(this.#topic, partition, slice, this.#form, decoded)
        yield* Effect.tryPromise({ try: write, catch: outputClosed })
        from += slice.length
      }
    })
  }

  /** Returns false, and copies nothing, if the batch must be parsed. */
  #copy(batch: Uint8Array, { from, end }: Range): boolean | ClientError {
    const lines = this.#lines
    if (lines === undefined) return false
    const reader = recordsOf(batch, 0)
    if (!("next" in reader)) return reader
    const [length, mayDecode] = [lines.length, this.#mayDecode]
    let { remaining } = this
    let nextOffset = this.#nextOffset
    let needsParsing = false
    while (!needsParsing && remaining > 0 && reader.next()) {
      if (reader.offset < from || reader.offset >= end) continue
      needsParsing = mayDecode && isFramed(reader)
      lines.add(reader)
      nextOffset = reader.offset + 1
      remaining--
    }
    if (needsParsing || reader.malformed) {
      lines.length = length
      return false
    }
    this.remaining = remaining
    this.#nextOffset = nextOffset
    return true
  }
}
