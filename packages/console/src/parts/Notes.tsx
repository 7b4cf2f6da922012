/** What a page says when there is nothing to show yet, nothing at all, or something is wrong. */
import type { ComponentChildren } from "preact"
import { useState } from "preact/hooks"
import { type CallError, giveKey } from "../api/Calls.ts"

export function Problem({ error }: { readonly error: CallError | undefined }) {
  if (error === undefined) return null
  return (
    <p class="problem" role="alert">
      {error.message}
    </p>
  )
}

interface KeyFormProps {
  /** What the node says. */
  readonly message: string
  /** The key is there: ask again. */
  readonly onKey: () => void
}

/** The node asks for its key: it is told once. */
export function KeyForm({ message, onKey }: KeyFormProps) {
  const [key, setKey] = useState("")
  const enter = (event: Event) => {
    event.preventDefault()
    giveKey(key.trim())
    onKey()
  }
  return (
    <form class="key" onSubmit={enter}>
      <label for="key">Admin key</label>
      <p class="soft">
        {message.startsWith("This is not")
          ? message
          : "Enter the key from admin.key in the node's data directory, or from its --admin-key-file. It stays in this tab only."}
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

/** Holds the place of what comes in a moment, and says so only when the moment is long. */
export const Waiting = () => (
  <p class="empty waiting" aria-busy="true">
    Asking the node…
  </p>
)
