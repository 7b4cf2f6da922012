/** The dialog for registering a version. It registers only a text whose compatibility check the user has seen. */

import { useState } from "preact/hooks"
import { call, type Success } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { Field } from "../parts/Fields.tsx"
import { SCROLLABLE } from "../parts/Scrollable.ts"
import { DiffView } from "./DiffView.tsx"
import { comparedText, prettyOf } from "./SchemaTexts.ts"

interface Props {
  readonly details: Success<"Subject">
  /** The version that the first new one starts from. Each further one starts from the one before it. */
  readonly first: Success<"SchemaVersion">
  readonly onDone: (version: number) => void
  readonly onClose: () => void
}

export function RegisterVersion({ details: { subject, compatibility, versions }, first, onDone, onClose }: Props) {
  const [base, setBase] = useState(first)
  const [schema, setSchema] = useState(() => prettyOf(base))
  const [numbers, setNumbers] = useState(base.references.map(({ version }) => String(version)))
  const [last, setLast] = useState<{ input: string; verdict?: Success<"CheckSchema">; done?: string }>()
  const { busy, error, run } = useAction()
  const references = base.references.map((one, i) => ({ ...one, version: Number(numbers[i]) }))
  const proposal = { subject, type: base.type, schema, references }
  const input = JSON.stringify(proposal)
  const { verdict, done } = last?.input === input ? last : {}
  const check = async () => setLast({ input, verdict: await call("CheckSchema", proposal) })
  const register = async () => {
    // If the subject has changed since the check, the registry may still reject the schema.
    const { id, version } = await call("RegisterSchema", proposal).finally(() => setLast(undefined))
    const what = versions.includes(version) ? "The subject already has this schema as" : "Registered"
    setLast({ input, done: `${what} version ${version}, with the schema id ${id}.` })
    setBase({ ...proposal, id, version })
    onDone(version)
  }
  const passed =
    compatibility === "NONE"
      ? "The schema is valid. The level NONE checks no compatibility."
      : `Compatible at the level ${compatibility}.`
  return (
    <Dialog
      title={`New version of ${subject}`}
      action={verdict?.compatible ? "Register" : "Check compatibility"}
      busy={busy}
      error={error}
      ready={schema.trim() !== "" && done === undefined}
      onAction={() => run(verdict?.compatible ? register : check)}
      onClose={onClose}
    >
      <div class="wide" {...SCROLLABLE}>
        <Field label={`Schema (${base.type})`} rows={12} value={schema} onValue={setSchema} isFirst />
      </div>
      <div class="pair">
        {base.references.map(({ name }, i) => (
          <Field
            key={name}
            label={`Version of the reference ${name}`}
            type="number"
            value={numbers[i]!}
            onValue={(next) => setNumbers(numbers.with(i, next))}
          />
        ))}
      </div>
      {verdict?.compatible === false ? (
        <div class="problem" role="alert">
          Incompatible at the level {compatibility}.
          <ul>
            {verdict.messages.map((message) => (
              <li key={message}>{message}</li>
            ))}
          </ul>
        </div>
      ) : (
        <p class="good" role="status">
          {verdict === undefined ? done : passed}
        </p>
      )}
      {verdict !== undefined && (
        <DiffView title={`From version ${base.version}`} before={comparedText(base)} after={comparedText(proposal)} />
      )}
    </Dialog>
  )
}
