/** Asks the node which actions to offer. The console has no permission rules of its own. */
import { hasCredentials, type Payload, type Tag } from "./Calls.ts"
import { useCall } from "./Hooks.ts"

const POLL_MS = 15_000

/** Whether the user may make a call. The result is undefined until the node has responded. */
export type May = (tag: Tag) => boolean | undefined

export function useAllowed(kind: Payload<"AllowedCalls">["kind"], name = ""): May {
  const { value, error } = useCall("AllowedCalls", { kind, name }, hasCredentials() ? POLL_MS : undefined)
  // Without an answer, the action is offered, and the node decides.
  return (tag) => value?.includes(tag) ?? (error === undefined ? undefined : true)
}
