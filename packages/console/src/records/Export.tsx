/** The dialog that exports records to a file. The browser builds the file in memory, so an export has limits. */
import { useEffect, useState } from "preact/hooks"
import { follow, type Success } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { bytes, count, plural } from "../model/Format.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { ChoiceField } from "../parts/Fields.tsx"
import { download } from "../parts/LongText.tsx"
import { logsOf, type Query } from "./Browsing.ts"
import type { Decoders, RecordItem } from "./Decoders.ts"
import { Hidden } from "./Hidden.tsx"
import { type ExportFormat, FORMATS } from "./RecordLines.ts"
import { wholeRecord } from "./WholeRecord.ts"

const RECORDS_MAX = 10_000
const BYTES_MAX = 100 * 2 ** 20

interface Props {
  readonly query: Query
  /** The records to export, oldest first. Without them, the export reads from the start position. */
  readonly listed: ReadonlyArray<RecordItem> | undefined
  readonly decoders: Decoders
  readonly findings: Success<"RecordRanges">["findings"]
  readonly onClose: () => void
}

interface Done extends Pick<Props, "findings"> {
  readonly records: number
  readonly isCut: boolean
}

/** Reads whole records, and returns their lines. `isCut` means that more records match than the limits allow. */
async function readLines(props: Props, format: ExportFormat, closed: AbortSignal) {
  const { query, listed, decoders } = props
  const { findings } = listed === undefined ? await logsOf(query, closed) : props
  const { topic, start, partition, search, matches } = query
  const payload = {
    topic,
    from: start,
    search,
    readable: true,
    ...(partition !== undefined && { partitions: [partition] })
  }
  const full = new AbortController()
  const signal = AbortSignal.any([closed, full.signal])
  const encoder = new TextEncoder()
  const lines: Array<Uint8Array<ArrayBuffer>> = []
  let size = 0
  const add = (records: ReadonlyArray<RecordItem>) => {
    for (const record of matches === undefined ? records : records.filter(matches)) {
      if (lines.length === RECORDS_MAX || size >= BYTES_MAX) return full.abort()
      lines.push(encoder.encode(format.lineOf(record, decoders)))
      size += lines.at(-1)!.length
    }
  }
  if (listed === undefined) {
    const limit = matches === undefined ? { limit: RECORDS_MAX + 1 } : {}
    await follow("Records", { ...payload, ...limit }, add, signal)
  }
  for (const record of listed ?? []) if (!signal.aborted) add([await wholeRecord(record, signal)])
  return { lines, isCut: full.signal.aborted, findings }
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
        {props.listed === undefined
          ? "Exports the records that match the search and the filter, from the start position on."
          : `Exports the ${plural(props.listed.length, "record")} in the list. To export more, choose a start position.`}{" "}
        An export stops at {count(RECORDS_MAX)} records or {bytes(BYTES_MAX)}. Values are never truncated.
      </p>
      <Hidden findings={(done ?? props).findings} />
      <ChoiceField label="Format" value={name} options={OPTIONS} onValue={setName} />
      <p class="soft">{format.description}</p>
      <p class={done?.isCut ? "warn" : "good"} role="status">
        {busy && "Reading…"}
        {done !== undefined && `Exported ${plural(done.records, "record")}.`}
        {done?.isCut && " The export reached its limit. Use the command “consume --json” for all records."}
      </p>
    </Dialog>
  )
}
