/** A native modal dialog: it takes the focus, closes on Escape, and blocks the page behind it. */
import type { ComponentChildren } from "preact"
import { useEffect, useRef } from "preact/hooks"
import type { CallError } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { Problem } from "./Notes.tsx"

export interface DialogProps {
  readonly title: string
  /** The label of the submit button. */
  readonly action: string
  readonly isDangerous?: boolean
  readonly busy: boolean
  readonly ready: boolean
  readonly error: CallError | undefined
  readonly onAction: () => void
  readonly onClose: () => void
  readonly children: ComponentChildren
}

/** A fast action ends between the two clicks of a double click, and would run twice. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault()
}

export function Dialog(props: DialogProps) {
  const element = useRef<HTMLDialogElement>(null)
  useEffect(() => element.current?.showModal(), [])
  const submit = (event: Event) => {
    event.preventDefault()
    if (props.ready && !props.busy) props.onAction()
  }
  const quick = (event: KeyboardEvent) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) submit(event)
  }
  return (
    <dialog ref={element} onClose={props.onClose} aria-label={props.title}>
      <form onSubmit={submit} onKeyDown={quick}>
        <h2>{props.title}</h2>
        {props.children}
        <Problem error={props.error} />
        <footer>
          <button type="button" onClick={() => element.current?.close()}>
            Close
          </button>
          <button
            type="submit"
            class={props.isDangerous ? "main danger" : "main"}
            disabled={!props.ready || props.busy}
            onClick={ignoreSecondClick}
          >
            {props.action}
          </button>
        </footer>
      </form>
    </dialog>
  )
}

interface ConfirmProps extends Pick<DialogProps, "title" | "action" | "onClose" | "children"> {
  readonly run: () => Promise<unknown>
}

/** Asks before an action that has no plan, and closes when the action has succeeded. */
export function Confirm({ run: act, children, ...props }: ConfirmProps) {
  const { busy, error, run } = useAction()
  const confirm = () =>
    run(async () => {
      await act()
      props.onClose()
    })
  return (
    <Dialog {...props} busy={busy} error={error} ready onAction={confirm}>
      <p>{children}</p>
    </Dialog>
  )
}
