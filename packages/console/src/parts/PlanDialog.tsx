/** The dialog of every destructive action. It shows the node's plan for a change, and applies exactly that plan. */
import type { ComponentChildren } from "preact"
import { useEffect, useState } from "preact/hooks"
import { type CallError, call, type Payload, type Success } from "../api/Calls.ts"
import { errorOf, TYPING_PAUSE_MS, useAction } from "../api/Hooks.ts"
import { plural } from "../model/Format.ts"
import { withVisibleControls } from "../text/Bytes.ts"
import { Dialog } from "./Dialog.tsx"
import { Check } from "./Fields.tsx"
import { SCROLLABLE } from "./Scrollable.ts"
import { SlowCheck } from "./SlowCheck.tsx"

export type Change = Payload<"Plan">
type Plan = Success<"Plan">

/** A longer list may scroll, so it shows its length. */
const SHORT_LIST = 5

interface Planned<A> {
  readonly plan?: A
  readonly error?: CallError
}

/** Never returns the plan of an earlier input, and never replaces a plan unless `round` changes. */
export function usePlan<T extends "Plan" | "CheckTopic">(
  tag: T,
  change: Payload<T> | undefined,
  round: number
): Planned<Success<T>> {
  const [last, setLast] = useState<Planned<Success<T>> & { readonly input: string }>()
  const input = JSON.stringify([change, round])
  useEffect(() => {
    setLast(undefined)
    if (change === undefined) return
    const controller = new AbortController()
    const keep = (planned: Planned<Success<T>>) => controller.signal.aborted || setLast({ ...planned, input })
    const ask = () =>
      call(tag, change, controller.signal).then(
        (plan) => keep({ plan }),
        (error: unknown) => keep({ error: errorOf(error) })
      )
    const timer = window.setTimeout(ask, TYPING_PAUSE_MS)
    return () => {
      controller.abort()
      window.clearTimeout(timer)
    }
  }, [input])
  return last?.input === input ? last : {}
}

/** A plan has no passwords and no values of secret configs, so they come from the form. */
function withSecrets({ change }: Plan, asked: Change | undefined): Change {
  if (change.call === "setPassword" && asked?.call === "setPassword") return { ...change, password: asked.password }
  if (change.call !== "alterConfigs" || asked?.call !== "alterConfigs") return change
  return Object.values(change.set ?? {}).includes("[hidden]") ? { ...change, set: asked.set } : change
}

function PlanView({ effects, unknowns, findings = [] }: Plan) {
  const topics = [...new Set(effects.flatMap(({ topic }) => topic ?? []))]
  return (
    <section class="plan" aria-label="Plan">
      {findings.map(({ level, message }) => (
        <p key={message} class={level === "warning" ? "bad" : "warn"}>
          {withVisibleControls(message)}
        </p>
      ))}
      {topics.length > 1 && (
        <p>
          This affects {plural(topics.length, "topic")}: {topics.join(", ")}.
        </p>
      )}
      {effects.length > 0 && (
        <ul {...SCROLLABLE}>
          {effects.map(({ text }) => (
            <li key={text}>{withVisibleControls(text)}</li>
          ))}
        </ul>
      )}
      {effects.length > SHORT_LIST && <p class="soft">The list has {plural(effects.length, "effect")}.</p>}
      {effects.length + unknowns.length === 0 && <p>This changes nothing.</p>}
    </section>
  )
}

interface Props {
  readonly title: string
  /** The label of the submit button. */
  readonly action: string
  /** Undefined while the form is incomplete. */
  readonly change: Change | undefined
  /** False while the form lacks a confirmation of its own. */
  readonly ready?: boolean
  /** Whether the plan does what the form says. */
  readonly fits?: (plan: Plan) => boolean
  /** Whether the submit button is red even without a warning. */
  readonly isDangerous?: boolean
  /** Called after the change. Default: `onClose`. */
  readonly onDone?: () => void
  readonly onClose: () => void
  readonly children?: ComponentChildren
}

export function PlanDialog({ change, ready = true, fits, isDangerous = true, onDone, children, ...props }: Props) {
  const [round, setRound] = useState(0)
  const { plan, error: planError } = usePlan("Plan", change, round)
  const [accepted, setAccepted] = useState<Plan>()
  const { busy, error, run } = useAction()
  const hasWarnings = plan !== undefined && plan.warnings.length > 0
  const apply = async (shown: Plan) => {
    const { id, basis } = shown
    try {
      await call("ApplyPlan", {
        id,
        basis,
        change: withSecrets(shown, change),
        ...(accepted === shown && { yes: true })
      })
    } catch (failure) {
      // After any other error, the plan stays, so that a retry after a lost response cannot act twice.
      if (errorOf(failure).code === "STALE_PLAN") setRound(round + 1)
      throw failure
    }
    const finish = onDone ?? props.onClose
    finish()
  }
  return (
    <Dialog
      {...props}
      busy={busy}
      error={planError ?? error}
      isDangerous={isDangerous || hasWarnings}
      ready={ready && plan !== undefined && fits?.(plan) !== false && (!hasWarnings || accepted === plan)}
      onAction={() => plan && run(() => apply(plan))}
    >
      {children}
      <div aria-live="polite">
        {plan && <PlanView {...plan} />}
        {change && !plan && !planError && <SlowCheck />}
      </div>
      {hasWarnings && (
        <Check
          label="Continue despite the warning"
          value={accepted === plan}
          onValue={(isOn) => setAccepted(isOn ? plan : undefined)}
        />
      )}
      {planError && (
        <button type="button" class="quiet" onClick={() => setRound(round + 1)}>
          Check again
        </button>
      )}
    </Dialog>
  )
}
