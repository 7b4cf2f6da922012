/**
 * Turns lines and files into records. A plain line keeps all its bytes but the newline.
 */

import { isUtf8 } from "node:buffer"
import { encodingOf } from "@chronik-effect/core/config/TextFile.ts"
import type { RecordHeader } from "@chronik-effect/core/record/Records.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { RecordPart } from "@chronik-effect/schemas/records/Framing.ts"
import { type PartitionedRecord, recordOfJson } from "./RecordJson.ts"

export interface Encoding {
  /** The parts that have a schema. */
  readonly parts: ReadonlyArray<RecordPart>
  /** Throws if the record does not match. `place` identifies the record in the error message. */
  readonly encode: (record: PartitionedRecord, place: string) => PartitionedRecord
}

export interface InputFormat {
  readonly json: boolean
  /** The bytes between the key and the value of a line. */
  readonly keySeparator: Uint8Array | undefined
  readonly key: Uint8Array | null
  readonly headers: ReadonlyArray<RecordHeader>
  /** Whether an empty value becomes a tombstone. */
  readonly tombstones: boolean
  readonly encoding?: Encoding | undefined
}

/**
 * Returns whether a line is blank and must be skipped. Without `--json`, `--key-separator` or `--schema`, a blank
 * line is a record. With `--schema`, it can still be a tombstone.
 */
export const isSkipped = (line: Uint8Array, form: InputFormat): boolean =>
  (form.json ||
    form.keySeparator !== undefined ||
    (form.encoding?.parts.includes("value") === true && !form.tombstones)) &&
  (line.length === 0 || (line.length === 1 && line[0] === 0x0d))

const ONE_LINE =
  "Each line is one record. To write a JSON value that spans lines, use --whole. To write the items of an array, " +
  `or several values, pass them through "jq -c '.[]'" or "jq -c" first.`

/** Adds the cause to the error for a line that is an array or only the start of a JSON value. */
export function withLineAdvice(error: unknown, line: Uint8Array, form: InputFormat): unknown {
  const text = Buffer.from(line).toString().trim()
  const isUnfinished = /^[[{]/.test(text) && !/[}\]]$/.test(text)
  if (!(error instanceof CliFailure) || !(isUnfinished || (form.json && text.startsWith("[")))) return error
  return usage([...error.lines, ONE_LINE])
}

/** Parses a line. `place` returns its name for an error message. */
export function recordOfLine(line: Uint8Array, form: InputFormat, place: () => string): PartitionedRecord {
  if (form.json) {
    const invalid = (reason: string) =>
      usage(`${place()} is not a valid JSON record: ${reason}. A record looks like {"key":"a","value":"b"}.`)
    const record = recordOfJson(line, invalid, form.encoding?.parts)
    if (form.key === null && form.headers.length === 0) return record
    return { ...record, key: record.key ?? form.key, headers: [...form.headers, ...(record.headers ?? [])] }
  }
  const { keySeparator } = form
  if (keySeparator === undefined) return recordOf(form.key, line, form)
  const at = indexOf(line, keySeparator)
  if (at < 0) {
    throw usage(
      `${place()} has no key: it does not contain the --key-separator "${Buffer.from(keySeparator).toString()}".`
    )
  }
  return recordOf(line.subarray(0, at), line.subarray(at + keySeparator.length), form)
}

/** Keys are short, so this is faster than a call of `Buffer.indexOf`. */
function indexOf(line: Uint8Array, part: Uint8Array): number {
  for (let at = 0; at + part.length <= line.length; at++) {
    let equal = 0
    while (equal < part.length && line[at + equal] === part[equal]) equal++
    if (equal === part.length) return at
  }
  return -1
}

export const recordOf = (key: Uint8Array | null, value: Uint8Array, form: InputFormat): PartitionedRecord => ({
  key,
  value: form.tombstones && value.length === 0 ? null : value,
  headers: form.headers
})

const CR = 0x0d
const JSON_OPENING = /^\uFEFF?(\{|\[\s*\{?)\s*$/
const JSON_MEMBER = /^\s+["{[]/
const startOf = (line: Uint8Array): string => Buffer.from(line.subarray(0, 64)).toString()
const UTF16_WITHOUT_MARK = /^\0?([\t\r -~]\0){3,}$/

/**
 * Returns a function for the lines of one source. If the lines are parsed, it removes what Windows adds: a byte-order
 * mark, and the CR of each line if the first has one. It warns once about each such byte that stays in a record.
 */
export function lineCleaner(
  name: string,
  form: InputFormat,
  warn: (message: string) => void
): (line: Uint8Array, number: number, isPlain: boolean) => Uint8Array {
  const isParsed =
    form.json || form.keySeparator !== undefined || form.tombstones || form.encoding?.parts.includes("value") === true
  const hasMark = (line: Uint8Array) => line[0] === 0xef && line[1] === 0xbb && line[2] === 0xbf
  const oddities = new Map<string, (line: Uint8Array) => boolean>([
    ["a byte-order mark", hasMark],
    ["a carriage return (CR)", (line) => line.includes(CR)],
    ["a byte that is not UTF-8", (line) => isParsed && !isUtf8(line)]
  ])
  let dropsCr = false
  let opensJson = false
  return (given, number, isPlain) => {
    if (isPlain && number > 2) return given
    let line = given
    if (number === 1) {
      if (
        encodingOf(line) !== "utf-8" ||
        UTF16_WITHOUT_MARK.test(Buffer.from(line).toString("latin1", 0, line[0] === 0 ? 257 : 256))
      ) {
        throw usage(`The text of ${name} is UTF-16. Save it as UTF-8, or send it as one record with --whole.`)
      }
      if (isParsed && hasMark(line)) line = line.subarray(3)
      dropsCr = isParsed && line.at(-1) === CR
    }
    if (dropsCr && line.at(-1) === CR) line = line.subarray(0, -1)
    if (number === 1) opensJson = JSON_OPENING.test(startOf(line))
    if (number === 2 && opensJson && JSON_MEMBER.test(startOf(line)))
      throw usage([`The text of ${name} is indented JSON, whose lines are not records.`, ONE_LINE])
    if (form.json || isSkipped(line, form)) return line
    for (const [what, isIn] of oddities) {
      if (!isIn(line)) continue
      oddities.delete(what)
      warn(`Line ${number} of ${name} has ${what}, which is kept. If it is text, save it as UTF-8 with LF line ends.`)
    }
    return line
  }
}

const LF = 0x0a
const MARK = Uint8Array.of(0xef, 0xbb, 0xbf)

/** Splits the pieces of a stream at newlines. */
export class Lines {
  /** The number of the line that `next` has returned last. */
  count = 0
  /** Whether the lines that wait are UTF-8 without a CR or a byte-order mark. */
  arePlain = false
  #bytes: Buffer = Buffer.alloc(0)
  #buffer: ArrayBufferLike = this.#bytes.buffer
  #byteOffset = 0
  #from = 0
  #hasEnded = false
  readonly #bytesMax: number

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  push(piece: Buffer): void {
    const rest = this.#bytes.subarray(this.#from)
    const bytes = rest.length === 0 ? piece : Buffer.concat([rest, piece])
    const complete = bytes.subarray(0, bytes.lastIndexOf(LF) + 1)
    this.arePlain = !complete.includes(CR) && !complete.includes(MARK) && isUtf8(complete)
    this.#bytes = bytes
    this.#buffer = bytes.buffer
    this.#byteOffset = bytes.byteOffset
    this.#from = 0
  }

  /** Makes the text after the last newline a line. */
  end(): void {
    this.#hasEnded = true
    this.arePlain = false
  }

  /** Returns undefined if no complete line is left. */
  next(): Uint8Array | undefined {
    const from = this.#from
    const { length } = this.#bytes
    const found = from < length ? this.#bytes.indexOf(LF, from) : -1
    if (found < 0 && length - from > this.#bytesMax) {
      throw usage(
        `Line ${this.count + 1} is longer than ${this.#bytesMax} bytes. Use --whole to send a file as one record.`
      )
    }
    if (found < 0 && !(this.#hasEnded && from < length)) return undefined
    const end = found < 0 ? length : found
    this.count++
    this.#from = end + 1
    // A view that is no Buffer is cheaper to make, and so are its own views.
    return new Uint8Array(this.#buffer, this.#byteOffset + from, end - from)
  }
}
