/** Components for the loading, empty and error states of a page, and labeled values. */

import type { ComponentChildren } from "preact"
import type { CallError } from "../api/Calls.ts"
import { OldData } from "../api/Freshness.ts"
import { formatTime } from "../model/Format.ts"
import { withVisibleControls } from "../text/Bytes.ts"

export function Problem({ error }: { readonly error: CallError | undefined }) {
  if (error === undefined || error instanceof OldData) return null
  return (
    <p class="problem" role="alert">
      {error.message}
    </p>
  )
}

/** Says why the page's data is old, and how old it is. */
export function OldDataBanner({ errors }: { readonly errors: ReadonlyArray<OldData> }) {
  if (errors[0] === undefined) return null
  const reasons = errors.some(({ tag }) => tag === "Gone") ? errors.filter(({ tag }) => tag === "Gone") : errors
  return (
    <p class="problem old-data" role="alert">
      <strong>This page shows old data, from {formatTime(errors[0].atMs)}.</strong> {reasons[0]!.message} The page keeps
      trying to load new data.
    </p>
  )
}

interface FindingsProps {
  readonly findings: ReadonlyArray<{ readonly message: string }> | undefined
}

/** Says what a result leaves out, and what else to know about it. */
export const Findings = ({ findings = [] }: FindingsProps) => (
  <>
    {findings.map(({ message }) => (
      <p key={message} class="warn">
        {withVisibleControls(message)}
      </p>
    ))}
  </>
)

/** The content of a page that has not loaded. */
export const Unloaded = ({ title, error }: { readonly title: string; readonly error: CallError | undefined }) =>
  error === undefined ? (
    <Waiting />
  ) : (
    <>
      <header>
        <h1>{title}</h1>
      </header>
      <Problem error={error} />
    </>
  )

export const Empty = ({ children }: { readonly children: ComponentChildren }) => <p class="empty">{children}</p>

/** A loading placeholder. Its text becomes visible only if loading takes a while. */
export const Waiting = () => (
  <p class="empty waiting" aria-busy="true">
    Loading…
  </p>
)

/** A row of labeled values. */
export const Facts = ({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }) => (
  <dl class="facts">
    {Object.entries(facts).map(([name, value]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd>{value}</dd>
      </div>
    ))}
  </dl>
)

interface NodeProblemsProps {
  readonly nodes: ReadonlyArray<{ readonly node: number; readonly problem: string | null }> | undefined
}

export function NodeProblems({ nodes = [] }: NodeProblemsProps) {
  return (
    <>
      {nodes.map(
        ({ node, problem }) =>
          problem !== null && (
            <p key={node} class="problem">
              {problem}
            </p>
          )
      )}
    </>
  )
}
