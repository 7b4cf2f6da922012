/** Says that open transactions hide records from the list, and how to see them. */
import type { Success } from "../api/Calls.ts"
import { plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"

const SHOWN_MAX = 3

export function Hidden({ findings = [] }: Pick<Success<"RecordRanges">, "findings">) {
  if (findings.length === 0) return null
  const shown = findings.slice(0, SHOWN_MAX).map(({ message }) => message)
  const more = findings.length - shown.length
  return (
    <p class="warn">
      The list is incomplete. {shown.join(" ")}{" "}
      {more > 0 && `Records are also hidden in ${plural(more, "more partition")}. `}
      See the ongoing <a href={hrefOf("transactions")}>transactions</a>, or read the hidden records with{" "}
      <code>consume --isolation-level read_uncommitted</code>.
    </p>
  )
}
