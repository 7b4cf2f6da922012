/** One record in the list: a line with previews that opens to show the whole key, headers and value. */
import { useEffect, useMemo, useState } from "preact/hooks"
import type { CallError } from "../api/Calls.ts"
import { errorOf } from "../api/Hooks.ts"
import { bytes, formatTime } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Check } from "../parts/Fields.tsx"
import { CopyButton, download, LongText } from "../parts/LongText.tsx"
import { Problem } from "../parts/Notes.tsx"
import { hexOf, integerOf, withVisibleControls } from "../text/Bytes.ts"
import { prettyJson } from "../text/Json.ts"
import {
  bytesOf,
  type Decoder,
  type Decoders,
  decode,
  decodeHeader,
  type Part,
  previewOf,
  type RecordItem,
  type Shown
} from "./Decoders.ts"
import { ResendButtons, type Resending } from "./Resend.tsx"
import { recordLink } from "./View.ts"
import { WayLink } from "./WayLink.tsx"
import { isTruncated, LISTED_BYTES_MAX, wholeRecord } from "./WholeRecord.ts"

/** The number of characters that a row shows. A longer key gets its own box when the row is open. */
const PREVIEW_LENGTH = 400
const HEADER_LENGTH = 16_384

const useShown = (record: RecordItem, part: Part, decoder: Decoder): Shown =>
  useMemo(() => decode(record, part, decoder), [record, part, decoder])

export interface RowProps {
  readonly record: RecordItem
  readonly decoders: Decoders
  readonly resending: Resending
}

/** Names the form of a preview, unless it is plain text. */
function Form({ shown: { as, schema } }: { readonly shown: Shown }) {
  if (schema !== undefined) return <span class="tag">schema {String(schema).replace(/-.*/, "…")}</span>
  return as === "hex" ? <span class="tag">hex</span> : null
}

/** Four or eight binary bytes in a key are most often an integer. */
const integerHint = ({ as, content }: Shown): string =>
  as === "hex" && (content.length === 4 || content.length === 8) ? `(${integerOf(content)}) ` : ""

export function RecordRow({
  record,
  decoders,
  resending,
  isOpen,
  onToggle
}: RowProps & { readonly isOpen: boolean; readonly onToggle: () => void }) {
  const key = useShown(record, "key", decoders.key)
  const value = useShown(record, "value", decoders.value)
  // Binary data often starts like a schema id by chance, and the start of a large value is never valid JSON.
  const isWrong = (part: Part, { problem }: Shown) =>
    problem !== undefined && decoders[part] !== "automatic" && !(decoders[part] === "JSON" && isTruncated(record))
  const preview = (part: Part, shown: Shown) => (
    <span class={`${part}${shown.as === "null" ? " none" : isWrong(part, shown) ? " warn" : ""}`}>
      <Form shown={shown} />
      {part === "key" && decoders.key === "automatic" && integerHint(shown)}
      {shown.as === "null" && part === "key" ? "–" : previewOf(shown, PREVIEW_LENGTH)}
    </span>
  )
  return (
    <li class={isOpen ? "open" : ""}>
      <button type="button" data-row aria-expanded={isOpen} onClick={onToggle}>
        <time>{formatTime(record.timestampMs, true)}</time>
        <span class="offset">{`${record.partition}:${record.offset}`}</span>
        {preview("key", key)}
        {preview("value", value)}
      </button>
      {isOpen && <Details record={record} decoders={decoders} resending={resending} />}
    </li>
  )
}

function Details({ record: listed, decoders, resending }: RowProps) {
  const [loaded, setLoaded] = useState<{ whole?: RecordItem; error?: CallError }>({})
  useEffect(() => {
    const controller = new AbortController()
    wholeRecord(listed, controller.signal).then(
      (whole) => setLoaded({ whole }),
      (error: unknown) => controller.signal.aborted || setLoaded({ error: errorOf(error) })
    )
    return () => controller.abort()
  }, [listed])
  const record = loaded.whole ?? listed
  const isWhole = loaded.whole !== undefined || !isTruncated(listed)
  const key = useShown(record, "key", decoders.key)
  const value = useShown(record, "value", decoders.value)
  const link = recordLink(record, resending.topicId, decoders)
  const hasKeyBox = key.schema !== undefined || (key.content?.length ?? 0) > PREVIEW_LENGTH
  return (
    <div class="whole">
      <div class="tools">
        <a href={link}>Link to this record</a>
        <CopyButton label="Copy record link" text={() => new URL(link, location.href).href} />
        <WayLink record={record} topicId={resending.topicId} />
        <ResendButtons record={listed} {...resending} />
      </div>
      <dl>
        {!hasKeyBox && <Entry name="key" shown={key} hasProblem={decoders.key !== "automatic"} />}
        {record.headers.map((header, i) => (
          <Entry key={`${i}${header.name}`} name={withVisibleControls(header.name)} shown={decodeHeader(header)} />
        ))}
      </dl>
      {hasKeyBox && <Box record={record} part="key" shown={key} isWhole={isWhole} />}
      <Box record={record} part="value" shown={value} isWhole={isWhole} />
      {!isWhole && loaded.error === undefined && (
        <p class="soft">Showing the first {bytes(LISTED_BYTES_MAX)}. Loading the rest…</p>
      )}
      <Problem error={loaded.error} />
    </div>
  )
}

const Entry = ({
  name,
  shown,
  hasProblem
}: {
  readonly name: string
  readonly shown: Shown
  readonly hasProblem?: boolean
}) => (
  <div>
    <dt>{name}</dt>
    <dd>
      <Form shown={shown} />
      {previewOf(shown, HEADER_LENGTH)}
      {hasProblem && shown.problem !== undefined && <span class="warn"> {shown.problem}</span>}
    </dd>
  </div>
)

interface BoxProps {
  readonly record: RecordItem
  readonly part: Part
  readonly shown: Shown
  readonly isWhole: boolean
}

function Box({ record, part, shown, isWhole }: BoxProps) {
  const [isStored, setStored] = useState(false)
  const content = useMemo(() => {
    if (shown.as !== "JSON") return shown.content
    const json = isStored ? shown.content : (shown.readable ?? shown.content)
    return prettyJson(json) ?? json
  }, [shown, isStored])
  const size = useMemo(() => (part === "value" ? record.valueBytes : bytesOf(record, part).length), [record, part])
  if (shown.as === "null") return <p class="soft">The value is null.</p>
  const name = `${record.topic}-${record.partition}-${record.offset}-${part}`
  const extension = shown.as === "hex" || shown.schema !== undefined ? "bin" : shown.as === "JSON" ? "json" : "txt"
  return (
    <fieldset class="box" aria-label={part} disabled={!isWhole}>
      <p class="tools">
        <span class="soft">
          {part}, {bytes(size)},{" "}
          {shown.schema === undefined ? (
            shown.as
          ) : (
            <a href={hrefOf("schemas", "ids", shown.schema)}>schema {shown.schema}</a>
          )}
        </span>
        {shown.readable !== undefined && <Check label="Dates as numbers" value={isStored} onValue={setStored} />}
        <CopyButton text={() => (shown.as === "hex" ? hexOf(shown.content, "") : shown.content)} />
        {shown.as === "JSON" && shown.schema !== undefined && (
          <button type="button" onClick={() => download(`${name}.json`, [shown.content])}>
            Download JSON
          </button>
        )}
        <button type="button" onClick={() => download(`${name}.${extension}`, [bytesOf(record, part)])}>
          Download bytes
        </button>
      </p>
      <LongText content={content ?? ""} />
      {isWhole && shown.problem !== undefined && <p class="warn">{shown.problem}</p>}
    </fieldset>
  )
}
