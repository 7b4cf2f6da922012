/**
 * Writes records to stdout, as raw bytes or as the JSON lines that `produce --json` reads.
 */

import { once } from "node:events"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import type { Template } from "./RecordFormat.ts"
import { recordAsJson } from "./RecordJson.ts"

export interface OutputFormat {
  readonly json: boolean
  /** The text between key and value. Undefined means that keys are not printed. */
  readonly keySeparator: string | undefined
  /** The text after each record. */
  readonly delimiter: string
  /** The `--format` string, which overrides the other fields. */
  readonly template?: Template | undefined
}

const partsOf = (
  topic: string,
  partition: number,
  record: ReadRecord,
  form: OutputFormat
): ReadonlyArray<Uint8Array> => {
  if (form.template !== undefined) return form.template(record, topic, partition)
  if (form.json) return [Buffer.from(`${recordAsJson(topic, partition, record)}\n`)]
  const key = form.keySeparator === undefined ? [] : [record.key ?? new Uint8Array(0), Buffer.from(form.keySeparator)]
  return [...key, record.value ?? new Uint8Array(0), Buffer.from(form.delimiter)]
}

/** Writes records and waits for stdout to drain. Rejects with EPIPE if the reader has closed the pipe. */
export async function writeRecords(
  topic: string,
  partition: number,
  records: ReadonlyArray<ReadRecord>,
  form: OutputFormat
): Promise<void> {
  const bytes = Buffer.concat(records.flatMap((record) => partsOf(topic, partition, record, form)))
  if (bytes.length > 0 && !process.stdout.write(bytes)) await once(process.stdout, "drain")
}
