/** Components for the loading, empty and error states of a page, labeled values, and the admin key form. */
import type { ComponentChildren } from "preact"
import { useState } from "preact/hooks"
import { type CallError, storeKey } from "../api/Calls.ts"

export function Problem({ error }: { readonly error: CallError | undefined }) {
  if (error === undefined) return null
  return (
    <p class="problem" role="alert">
      {error.message}
    </p>
  )
}

interface KeyFormProps {
  /** The node's error message. */
  readonly message: string
  /** Called when a key has been entered, to retry the call. */
  readonly onKey: () => void
}

/** The form for the admin key, which the user enters once per tab. */
export function KeyForm({ message, onKey }: KeyFormProps) {
  const [key, setKey] = useState("")
  const enter = (event: Event) => {
    event.preventDefault()
    storeKey(key.trim())
    onKey()
  }
  return (
    <form class="key" onSubmit={enter}>
      <label for="key">Admin key</label>
      <p class="soft">
        {message.startsWith("This is not")
          ? message
          : "Enter the key from admin.key in the node's data directory, or from its --admin-key-file. The key is " +
            "stored only in this tab."}
      </p>
      <div class="line">
        <input
          id="key"
          type="password"
          autocomplete="off"
          value={key}
          onInput={(event) => setKey(event.currentTarget.value)}
        />
        <button type="submit" class="main" disabled={key.trim() === ""}>
          Open
        </button>
      </div>
    </form>
  )
}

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
