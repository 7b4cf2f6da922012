/** Shows text or bytes of any length, one page at a time, and copies or downloads them. */

import { useState } from "preact/hooks"
import { CallError } from "../api/Calls.ts"
import { useAction, useOutcome } from "../api/Hooks.ts"
import { hexDump, withVisibleControls } from "../text/Bytes.ts"
import { SCROLLABLE } from "./Scrollable.ts"
import { Pager } from "./Table.tsx"

/** A browser takes seconds to lay out a few megabytes of text. */
const PAGE_CHARACTERS = 250_000
const PAGE_BYTES = 64 * 1024
/** How long a download's URL stays valid. The browser does not report when it has read the data. */
const DOWNLOAD_MS = 60_000

/** Moves a page boundary out of the middle of a surrogate pair. */
const boundary = (text: string, at: number): number => ((text.codePointAt(at - 1) ?? 0) > 0xffff ? at + 1 : at)

function pageOf(content: string | Uint8Array, start: number, end: number): string {
  if (typeof content !== "string") return hexDump(content.subarray(start, end), start)
  return withVisibleControls(content.slice(boundary(content, start), boundary(content, end)))
}

/** Bytes are shown as a hex dump. */
export function LongText({ content }: { readonly content: string | Uint8Array }) {
  const [chosen, setPage] = useState(0)
  const size = typeof content === "string" ? PAGE_CHARACTERS : PAGE_BYTES
  const pages = Math.max(1, Math.ceil(content.length / size))
  const page = Math.min(chosen, pages - 1)
  return (
    <>
      <pre {...SCROLLABLE} key={page} class={typeof content === "string" ? "text" : "text hex"}>
        {pageOf(content, page * size, (page + 1) * size)}
      </pre>
      <Pager page={page} pages={pages} onPage={setPage} />
    </>
  )
}

export function download(name: string, parts: ReadonlyArray<BlobPart>): void {
  const link = document.createElement("a")
  link.href = URL.createObjectURL(new Blob([...parts], { type: "application/octet-stream" }))
  link.download = name
  link.click()
  window.setTimeout(() => URL.revokeObjectURL(link.href), DOWNLOAD_MS)
}

async function copy(text: string): Promise<void> {
  if (window.isSecureContext) return navigator.clipboard.writeText(text)
  // A page that is served over plain HTTP from another host has only the older API.
  const fill = (event: ClipboardEvent) => {
    event.clipboardData?.setData("text/plain", text)
    event.preventDefault()
  }
  document.addEventListener("copy", fill)
  const isCopied = document.execCommand("copy")
  document.removeEventListener("copy", fill)
  if (!isCopied) throw new CallError("Defect", "The browser did not allow copying. Use Download instead.")
}

export function CopyButton({ text, label = "Copy" }: { readonly text: () => string; readonly label?: string }) {
  const [isCopied, setCopied] = useOutcome<boolean>()
  const { error, run } = useAction()
  const press = () =>
    run(async () => {
      await copy(text())
      setCopied(true)
    })
  return (
    <>
      <span role="status" class={error === undefined ? "good" : "bad"}>
        {error?.message ?? (isCopied ? "Copied" : "")}
      </span>
      <button type="button" onClick={press} onBlur={() => setCopied(false)}>
        {label}
      </button>
    </>
  )
}
