/** The format strings of `consume --format`. They use kcat's placeholders, and print keys, values and headers byte for byte. */

import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { RecordPiece } from "@chronik-effect/platform/terminal/Output.ts"

type Field = (
  record: ReadRecord,
  topic: string,
  partition: number
) => ReadonlyArray<Uint8Array | string | number | null>

/** Returns what to print for one record. */
export type Template = (record: ReadRecord, topic: string, partition: number) => ReadonlyArray<RecordPiece>

const FIELDS: Readonly<Record<string, Field>> = {
  "%s": ({ value }) => [value],
  "%k": ({ key }) => [key],
  "%h": ({ headers }) =>
    headers.flatMap(({ key, keyBytes, value }, i) => [i === 0 ? "" : ",", keyBytes ?? Buffer.from(key), "=", value]),
  "%t": (_record, topic) => [topic],
  "%p": (_record, _topic, partition) => [partition],
  "%o": ({ offset }) => [offset],
  "%T": ({ timestamp }) => [timestamp],
  "%%": () => ["%"],
  "\\n": () => ["\n"],
  "\\r": () => ["\r"],
  "\\t": () => ["\t"],
  "\\\\": () => ["\\"]
}

export function templateOf(format: string): Template {
  const fields = (format.match(/[%\\].?|[^%\\]+/gsu) ?? []).map((token): Field => {
    if (!/^[%\\]/.test(token)) return () => [token]
    const field = FIELDS[token]
    if (field !== undefined) return field
    throw usage(`--format has the unknown placeholder "${token}". Valid placeholders: ${Object.keys(FIELDS).join(" ")}`)
  })
  return (record, topic, partition) =>
    fields
      .flatMap((field) => field(record, topic, partition))
      .map((part) => (part instanceof Uint8Array ? part : String(part ?? "")))
}
