/** Shows the warnings and unknowns of a call that needs no confirmation. */
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { withVisibleControls } from "../text/Bytes.ts"

export const Findings = ({
  findings,
  isPending = false
}: {
  readonly findings: ReadonlyArray<Finding>
  readonly isPending?: boolean
}) => (
  <div aria-live="polite" aria-busy={isPending}>
    {findings.map(({ message }) => (
      <p key={message} class="warn">
        {withVisibleControls(message)}
      </p>
    ))}
  </div>
)
