/**
 * Hooks for admin calls, which poll while the page is visible. No page keeps a stream open, because all tabs of a browser
 * share six connections to a node.
 */
import { useCallback, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks"
import {
  CallError,
  type CallTag,
  call,
  follow,
  type Item,
  isOutage,
  type Payload,
  type StreamTag,
  type Success
} from "./Calls.ts"
import { OldData, useMarkedOld } from "./Freshness.ts"

export interface CallState<A> {
  /**
   * The last result. It is kept while the next call is pending, and if that call fails, unless the payload has changed
   * in more than its `search` and `limit`, or the user has lost the permission.
   */
  readonly value: A | undefined
  /** Whether `value` is the result of an earlier `search` or `limit`. */
  readonly isOutdated: boolean
  readonly error: CallError | undefined
  readonly refresh: () => void
}

const RETRY_MS = 2_000
/** A costly call waits for such a pause in the typing. */
export const TYPING_PAUSE_MS = 250

export const errorOf = (error: unknown): CallError =>
  error instanceof CallError ? error : new CallError("Defect", String(error))

/** Identifies what a call asks about. `search` and `limit` only narrow a list, which should not flicker while typing. */
const subjectOf = (tag: CallTag | StreamTag, payload: unknown): string =>
  JSON.stringify([tag, payload], (key, value) => (key === "search" || key === "limit" ? undefined : value))

/**
 * Makes the call on the first render, and repeats it every `everyMs` and whenever the payload changes. Polling pauses
 * while the page is hidden.
 */
export function useCall<T extends CallTag>(tag: T, payload: Payload<T>, everyMs?: number): CallState<Success<T>> {
  return usePolled(tag, payload, everyMs, (signal) => call(tag, payload, signal))
}

/** Like `useCall`, for a call that the user may not be allowed to make. Trying it would put a denial in the audit log. */
export function useCallIf<T extends CallTag>(
  isAllowed: boolean | undefined,
  tag: T,
  payload: Payload<T>,
  everyMs?: number
): CallState<Success<T> | undefined> {
  return usePolled(tag, [payload, isAllowed], everyMs, async (signal) =>
    isAllowed ? call(tag, payload, signal) : undefined
  )
}

/** Like `useCall`, for a stream that ends by itself. */
export function useItems<T extends StreamTag>(
  tag: T,
  payload: Payload<T>,
  everyMs?: number
): CallState<ReadonlyArray<Item<T>>> {
  return usePolled(tag, payload, everyMs, async (signal) => {
    const all: Array<Item<T>> = []
    await follow(tag, payload, (items) => all.push(...items), signal)
    signal.throwIfAborted()
    return all
  })
}

interface Polled<A> {
  readonly subject?: string
  readonly text?: string
  readonly value?: A
  /** When `value` arrived. */
  readonly atMs?: number
  readonly error?: CallError
}

function afterFailure<A>(before: Polled<A>, subject: string, error: CallError): Polled<A> {
  if (before.subject !== subject || error.tag === "Forbidden") return { subject, error }
  const isOld = before.atMs !== undefined && isOutage(error)
  return { ...before, error: isOld ? new OldData(error, before.atMs) : error }
}

function usePolled<A>(
  tag: CallTag | StreamTag,
  payload: unknown,
  everyMs: number | undefined,
  load: (signal: AbortSignal) => Promise<A>
): CallState<A> {
  const [state, setState] = useState<Polled<A>>({})
  const [round, setRound] = useState(0)
  const subject = subjectOf(tag, payload)
  const text = JSON.stringify(payload)
  // The effect depends on the payload's JSON text. Incrementing `round` repeats the call.
  useEffect(() => {
    const controller = new AbortController()
    let timer: number | undefined
    const later = (ms: number) => {
      timer = window.setTimeout(() => (document.hidden ? runWhenVisible() : run()), ms)
    }
    const runWhenVisible = () =>
      document.addEventListener("visibilitychange", run, { once: true, signal: controller.signal })
    const run = () => {
      load(controller.signal).then(
        (value) => {
          setState({ subject, text, value, atMs: Date.now() })
          if (everyMs !== undefined) later(everyMs)
        },
        (error: unknown) => {
          if (controller.signal.aborted) return
          const failure = errorOf(error)
          setState((before) => afterFailure(before, subject, failure))
          if (failure.tag === "Unauthorized") return
          if (everyMs !== undefined || isOutage(failure)) later(Math.max(everyMs ?? 0, RETRY_MS))
        }
      )
    }
    run()
    return () => {
      controller.abort()
      window.clearTimeout(timer)
    }
  }, [tag, text, everyMs, round])
  const refresh = useCallback(() => setRound((before) => before + 1), [])
  const { value, error } = state.subject === subject ? state : {}
  useMarkedOld(error)
  return { value, isOutdated: value !== undefined && state.text !== text, error, refresh }
}

/** Returns the text once the user has paused in typing it. */
export function useSettled(text: string): string {
  const [settled, setSettled] = useState(text)
  useEffect(() => {
    const timer = window.setTimeout(() => setSettled(text), TYPING_PAUSE_MS)
    return () => window.clearTimeout(timer)
  }, [text])
  return settled
}

const actions = new EventTarget()

/** Holds a message about an action, which ends when the user starts the next action anywhere on the page. */
export function useOutcome<A>(): readonly [outcome: A | undefined, setOutcome: (outcome: A) => void] {
  const [outcome, setOutcome] = useState<A>()
  useLayoutEffect(() => {
    const clear = () => setOutcome(undefined)
    actions.addEventListener("start", clear)
    return () => actions.removeEventListener("start", clear)
  }, [])
  return [outcome, setOutcome]
}

/** Runs a user action, and tracks whether it is in progress and its error. `run` does nothing while one is in progress. */
export function useAction(): {
  readonly busy: boolean
  readonly error: CallError | undefined
  readonly run: (action: () => Promise<void>) => void
} {
  const isRunning = useRef(false)
  const [busy, setBusy] = useState(false)
  const [error, setError] = useOutcome<CallError>()
  const run = useCallback(async (action: () => Promise<void>) => {
    if (isRunning.current) return
    isRunning.current = true
    setBusy(true)
    actions.dispatchEvent(new Event("start"))
    try {
      await action()
    } catch (failure) {
      setError(errorOf(failure))
    }
    isRunning.current = false
    setBusy(false)
  }, [])
  return { busy, error, run }
}
