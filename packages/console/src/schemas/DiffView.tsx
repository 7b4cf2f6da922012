/** Shows the changed lines between two texts, with a few lines of context, one page at a time. */
import { useMemo, useState } from "preact/hooks"
import { count, plural } from "../model/Format.ts"
import { Check } from "../parts/Fields.tsx"
import { Pager } from "../parts/Table.tsx"
import { withVisibleControls } from "../text/Bytes.ts"
import { type DiffLine, diffLines, folded } from "../text/Diff.ts"

const CONTEXT_LINES = 4
const PAGE_ROWS = 1_000

interface Props {
  readonly title: string
  readonly before: string
  readonly after: string
}

export function DiffView({ title, before, after }: Props) {
  const [isUnfolded, setUnfolded] = useState(false)
  const [page, setPage] = useState(0)
  const { lines, isMinimal } = useMemo(() => diffLines(before, after), [before, after])
  const rows = useMemo(() => (isUnfolded ? lines : folded(lines, CONTEXT_LINES)), [lines, isUnfolded])
  const countOf = (wanted: DiffLine["change"]) => lines.reduce((sum, { change }) => sum + Number(change === wanted), 0)
  const unfold = (next: boolean) => {
    setUnfolded(next)
    setPage(0)
  }
  return (
    <div class="box">
      <p class="tools">
        <span class="soft">
          {title}: {plural(countOf("added"), "line")} added, {count(countOf("removed"))} removed
        </span>
        <Check label="Show unchanged lines" value={isUnfolded} onValue={unfold} />
      </p>
      {!isMinimal && (
        <p class="warn">
          The versions differ too much to match their lines. Everything from the first to the last change is shown as
          replaced.
        </p>
      )}
      <div class="diff">
        <table aria-label={title}>
          <tbody>
            {rows.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS).map((row, i) => (
              <Row key={i} row={row} />
            ))}
          </tbody>
        </table>
      </div>
      <Pager page={page} pages={Math.ceil(rows.length / PAGE_ROWS)} onPage={setPage} />
    </div>
  )
}

const SIGNS = { same: "", removed: "−", added: "+" }

const Row = ({ row }: { readonly row: DiffLine | number }) =>
  typeof row === "number" ? (
    <tr class="fold">
      <td colSpan={3} />
      <td>{plural(row, "unchanged line")}</td>
    </tr>
  ) : (
    <tr class={row.change}>
      <td>{row.before}</td>
      <td>{row.after}</td>
      <td>{SIGNS[row.change]}</td>
      <td>{withVisibleControls(row.text)}</td>
    </tr>
  )
