/** The sign-in page, for a user of the broker or the admin key. */
import { passwordHeader } from "@chronik-effect/core/security/PasswordHeader.ts"
import type { ComponentChildren } from "preact"
import { useEffect, useState } from "preact/hooks"
import { forgetCredentials, hasCredentials, signIn } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { Field } from "../parts/Fields.tsx"
import { Problem } from "../parts/Notes.tsx"

/** Returns the UTF-8 bytes as characters, because a header accepts no other text. */
const bytesOf = (text: string): string => String.fromCharCode(...new TextEncoder().encode(text))

interface FormProps {
  readonly action: string
  /** Empty while a field is. */
  readonly authorization: string
  readonly children: ComponentChildren
}

function Form({ action, authorization, children }: FormProps) {
  const { busy, error, run } = useAction()
  const submit = (event: Event) => {
    event.preventDefault()
    // The reload drops whatever the page has loaded for an earlier user.
    run(() => signIn(authorization).then(() => location.reload()))
  }
  return (
    <form class="sign-in" onSubmit={submit}>
      {children}
      <button type="submit" class="main" disabled={busy || authorization === ""}>
        {action}
      </button>
      <Problem error={error} />
    </form>
  )
}

export function SignInPage() {
  const [user, setUser] = useState("")
  const [password, setPassword] = useState("")
  const [key, setKey] = useState("")
  const [wasSignedIn] = useState(hasCredentials)
  useEffect(forgetCredentials, [])
  return (
    <main class="alone">
      <h1>Sign in to chronik-effect</h1>
      {wasSignedIn && <p class="warn">You were signed out, because the node no longer accepts your credentials.</p>}
      {!window.isSecureContext && (
        <p class="warn">This page does not use HTTPS, so others on the network can read what you enter.</p>
      )}
      <Form action="Sign in" authorization={user && password && passwordHeader(user, password)}>
        <Field label="User" value={user} onValue={setUser} autocomplete="username" isFirst />
        <Field
          label="Password"
          type="password"
          value={password}
          onValue={setPassword}
          autocomplete="current-password"
        />
      </Form>
      <Form action="Open" authorization={key.trim() && `Bearer ${bytesOf(key.trim())}`}>
        <p class="soft">
          For full access, enter the key from admin.key in the node's data directory, or from its --admin-key-file.
        </p>
        <Field label="Admin key" type="password" value={key} onValue={setKey} autocomplete="off" />
      </Form>
    </main>
  )
}
