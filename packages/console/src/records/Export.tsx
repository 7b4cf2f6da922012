/** The dialog that exports records to a file. The browser builds the file in memory, so an export has limits. */
import { useEffect, useState } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { bytes, count, plural } from "../model/Format.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { ChoiceField } from "../parts/Fields.tsx"
import { download } from "../parts/LongText.tsx"
import { isSearch, pagesOf, type Query } from "./Browsing.ts"
import type { Decoders } from "./Decoders.ts"
import { Hidden } from "./Hidden.tsx"
import { sequenceOf } from "./Paging.ts"
import { type ExportFormat, FORMATS } from "./RecordLines.ts"
import { wholeRecord } from "./WholeRecord.ts"

const RECORDS_MAX = 10_000
const BYTES_MAX = 100 * 2 ** 20

interface Props {
  readonly query: Query
  readonly decoders: Decoders
  readonly findings: Success<"RecordRanges">["findings"]
  readonly onClose: () => void
}

interface Done extends Pick<Success<"RecordRanges">, "findings" | "missing"> {
  readonly records: number
  /** Whether more records match than the limits allow. */
  readonly isCut: boolean
}

/** Reads whole records, whichever page the list shows, and returns their lines, oldest first. */
async function readLines({ query, decoders }: Props, format: ExportFormat, signal: AbortSignal) {
  const encoder = new TextEncoder()
  const lines: Array<Uint8Array<ArrayBuffer>> = []
  let outcome: Omit<Done, "records"> = { missing: [], isCut: false }
  let size = 0
  for await (const { logs, page } of pagesOf(query, signal)) {
    let isCut = false
    for (const record of sequenceOf(page)) {
      isCut = lines.length === RECORDS_MAX || size >= BYTES_MAX
      if (isCut) break
      lines.push(encoder.encode(format.lineOf(await wholeRecord(record, signal), decoders)))
      size += lines.at(-1)!.length
    }
    outcome = { findings: logs.findings, missing: logs.missing, isCut }
    if (isCut) break
  }
  return { lines: query.start === "latest" ? lines.reverse() : lines, ...outcome }
}

function scopeOf(query: Query): string {
  const records = isSearch(query) ? "all records that match" : "all records"
  const where = query.partition === undefined ? "the topic" : `partition ${query.partition}`
  return `Exports ${records} in ${where}${typeof query.start === "string" ? "" : ", from the start position on"}.`
}

/** Says what the file lacks. */
function gapsOf({ isCut, missing, findings = [] }: Done, { start }: Query): ReadonlyArray<string> {
  const rest = start === "latest" ? "older" : "newer"
  return [
    isCut &&
      `The export reached its limit. It lacks the ${rest} records. Use the command “consume --json” for all records.`,
    missing[0] !== undefined && `It lacks ${plural(missing.length, "unavailable partition")}. ${missing[0].problem}`,
    findings.length > 0 && "It lacks the records that an open transaction hides."
  ].filter((gap) => gap !== false)
}

const NAMES = Object.keys(FORMATS) as Array<keyof typeof FORMATS>
const OPTIONS = NAMES.map((name) => [name, FORMATS[name].title] as const)

export function Export(props: Props) {
  const [name, setName] = useState<keyof typeof FORMATS>("decoded")
  const [done, setDone] = useState<Done | undefined>(undefined)
  const [closed] = useState(() => new AbortController())
  useEffect(() => () => closed.abort(), [closed])
  const { busy, error, run } = useAction()
  const format = FORMATS[name]
  const { topic } = props.query
  const gaps = done === undefined ? [] : gapsOf(done, props.query)
  const save = () =>
    run(async () => {
      setDone(undefined)
      const { lines, ...outcome } = await readLines(props, format, closed.signal)
      if (closed.signal.aborted) return
      download(`${topic}.${format.extension}`, [format.start, ...lines])
      setDone({ records: lines.length, ...outcome })
    })
  return (
    <Dialog
      title={`Export ${topic}`}
      action="Export"
      busy={busy}
      error={error}
      ready
      onAction={save}
      onClose={props.onClose}
    >
      <p>
        {scopeOf(props.query)} An export stops at {count(RECORDS_MAX)} records or {bytes(BYTES_MAX)}. Values are never
        truncated.
      </p>
      <Hidden findings={(done ?? props).findings} />
      <ChoiceField label="Format" value={name} options={OPTIONS} onValue={setName} />
      <p class="soft">{format.description}</p>
      <p class={gaps.length > 0 ? "warn" : "good"} role="status">
        {busy && "Reading…"}
        {done !== undefined && [`Exported ${plural(done.records, "record")}.`, ...gaps].join(" ")}
      </p>
    </Dialog>
  )
}
