/** The actions on a node: opening its console and, in `cluster dev`, injecting faults. */
import type { Payload, Success } from "../api/Calls.ts"
import { call } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { ActionButton } from "./ActionButton.tsx"

type Action = Payload<"DevOrder">["action"]
type State = NonNullable<Success<"DevNodes">>[number]["state"]

const ACTIONS: Readonly<Record<State, ReadonlyArray<readonly [action: Action, text: string]>>> = {
  ready: [
    ["kill", "Kill"],
    ["pause", "Pause"],
    ["cut", "Isolate"]
  ],
  paused: [["resume", "Resume"]],
  cut: [["mend", "Reconnect"]],
  stopped: [["restart", "Start"]],
  starting: []
}

interface Props {
  readonly node: number
  readonly status: Success<"Status"> | undefined
  /** Undefined outside `cluster dev`. */
  readonly state: State | undefined
  readonly onDone: () => void
}

export function NodeActions({ node, status, state, onDone }: Props) {
  const { busy, error, run } = useAction()
  if (status === undefined) return null
  // The node that serves this page has no actions: stopping it would disconnect the console.
  if (node === status.node) return <span class="soft">this node</span>
  const admin = status.nodes.find((one) => one.node === node)?.admin
  const perform = (action: Action) =>
    run(async () => {
      await call("DevOrder", { node, action })
      onDone()
    })
  return (
    <span class="orders">
      {error !== undefined && <span class="bad">{error.message}</span>}
      {state !== undefined &&
        ACTIONS[state].map(([action, text]) => (
          <ActionButton
            key={action}
            text={text}
            label={`${text} node ${node}`}
            busy={busy}
            onClick={() => perform(action)}
          />
        ))}
      {state === "starting" && <span class="soft">starting</span>}
      {admin !== undefined && (state === undefined || state === "ready" || state === "cut") && (
        <a href={`//${admin}/${location.hash}`}>Open</a>
      )}
    </span>
  )
}
