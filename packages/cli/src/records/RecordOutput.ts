/**
 * Writes records to stdout, as raw bytes or as the JSON lines that `produce --json` reads.
 */

import type { Decoded, DecodedParts } from "@chronik-effect/client/registry/RecordDecoder.ts"
import { escapedJson } from "@chronik-effect/core/base/Escapes.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { type RecordPiece, stdout } from "@chronik-effect/platform/terminal/Output.ts"
import type { Template } from "./RecordFormat.ts"
import { recordAsJson, withDecodedFields } from "./RecordJson.ts"

export interface OutputFormat {
  readonly json: boolean
  /** The text between key and value. Undefined means that keys are not printed. */
  readonly keySeparator: string | undefined
  /** The text after each record. */
  readonly delimiter: string
  /** The `--format` string, which overrides the other fields. */
  readonly template?: Template | undefined
}

const shown = (bytes: Uint8Array | null, decoded: Decoded | undefined): Uint8Array | null =>
  decoded?.json === undefined ? bytes : Buffer.from(escapedJson(decoded.json))

function jsonLineOf(topic: string, partition: number, record: ReadRecord, decoded: DecodedParts | undefined): string {
  const line = recordAsJson(topic, partition, record)
  return `${escapedJson(decoded === undefined ? line : withDecodedFields(line, decoded))}\n`
}

const partsOf = (
  topic: string,
  partition: number,
  stored: ReadRecord,
  form: OutputFormat,
  decoded: DecodedParts | undefined
): ReadonlyArray<RecordPiece> => {
  const record =
    decoded === undefined
      ? stored
      : { ...stored, key: shown(stored.key, decoded.key), value: shown(stored.value, decoded.value) }
  if (form.template !== undefined) return form.template(record, topic, partition)
  const key = form.keySeparator === undefined ? [] : [record.key ?? new Uint8Array(0), form.keySeparator]
  return [...key, record.value ?? new Uint8Array(0), form.delimiter]
}

/** Writes records and waits until the system has taken them. Rejects with EPIPE if the reader has closed the pipe. */
export async function writeRecords(
  topic: string,
  partition: number,
  records: ReadonlyArray<ReadRecord>,
  form: OutputFormat,
  decoded: ReadonlyArray<DecodedParts> = []
): Promise<void> {
  if (records.length === 0) return
  await stdout.writeRecords(
    form.json
      ? [Buffer.from(records.map((record, at) => jsonLineOf(topic, partition, record, decoded[at])).join(""))]
      : records.flatMap((record, at) => partsOf(topic, partition, record, form, decoded[at]))
  )
}
