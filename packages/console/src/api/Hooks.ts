/** Hooks for admin calls: polling while the page is visible, and streams that end with the component. */
import { useCallback, useEffect, useRef, useState } from "preact/hooks"
import {
  CallError,
  type CallTag,
  call,
  follow,
  type Item,
  type Payload,
  type StreamTag,
  type Success
} from "./Calls.ts"

export interface CallState<A> {
  /**
   * The last result. It is kept while the next call is pending, and if that call fails, unless the payload has changed
   * in more than its `search` and `limit`, or the user has lost the permission.
   */
  readonly value: A | undefined
  readonly error: CallError | undefined
  readonly refresh: () => void
}

const RETRY_MS = 2_000

export const errorOf = (error: unknown): CallError =>
  error instanceof CallError ? error : new CallError("Defect", String(error))

/** Identifies what a call asks about. `search` and `limit` only narrow a list, which should not flicker while typing. */
const subjectOf = (tag: CallTag, payload: unknown): string =>
  JSON.stringify([tag, payload], (key, value) => (key === "search" || key === "limit" ? undefined : value))

/**
 * Makes the call on the first render, and repeats it every `everyMs` and whenever the payload changes. Polling pauses
 * while the page is hidden.
 */
export function useCall<T extends CallTag>(tag: T, payload: Payload<T>, everyMs?: number): CallState<Success<T>> {
  const [state, setState] = useState<{ subject?: string; value?: Success<T>; error?: CallError }>({})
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
      call(tag, payload, controller.signal).then(
        (value) => {
          setState({ subject, value })
          if (everyMs !== undefined) later(everyMs)
        },
        (error: unknown) => {
          if (controller.signal.aborted) return
          const failure = errorOf(error)
          setState((before) => ({
            ...(before.subject === subject && failure.tag !== "Forbidden" ? before : { subject }),
            error: failure
          }))
          if (failure.tag === "Unauthorized") return
          if (everyMs !== undefined || failure.tag === "Gone") later(Math.max(everyMs ?? 0, RETRY_MS))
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
  return { value, error, refresh }
}

export interface StreamState<A> {
  /** Newest first. */
  readonly items: ReadonlyArray<A>
  readonly state: "open" | "ended"
  /** Whether the node has accepted the request. */
  readonly hasStarted?: boolean
  readonly error: CallError | undefined
}

/** Selects values in the browser. The stream is closed after `limit` values have matched. */
export interface Selection<A> {
  readonly matches: (item: A) => boolean
  readonly limit: number
}

/**
 * Follows a stream and keeps its newest `keep` values. An undefined payload starts no stream. Another `selection`
 * object restarts the stream.
 */
export function useStream<T extends StreamTag>(
  tag: T,
  payload: Payload<T> | undefined,
  keep: number,
  selection?: Selection<Item<T>>
): StreamState<Item<T>> {
  const [followed, setFollowed] = useState<StreamState<Item<T>>>({ items: [], state: "open", error: undefined })
  const waiting = useRef<Array<Item<T>>>([])
  const text = JSON.stringify(payload)
  useEffect(() => {
    waiting.current = []
    setFollowed({ items: [], state: "open", error: undefined })
    if (payload === undefined) return
    const controller = new AbortController()
    let renderTimer: number | undefined
    // Rendering is batched, however fast values arrive.
    const draw = () => {
      renderTimer = undefined
      const fresh = waiting.current.reverse()
      waiting.current = []
      setFollowed((before) => ({ ...before, hasStarted: true, items: [...fresh, ...before.items].slice(0, keep) }))
    }
    const full = new AbortController()
    let room = selection?.limit ?? Number.POSITIVE_INFINITY
    const take = (arrived: ReadonlyArray<Item<T>>) => {
      const items = selection === undefined ? arrived : arrived.filter(selection.matches).slice(0, room)
      if (items.length === 0 && arrived.length > 0) return
      room -= items.length
      if (room === 0) full.abort()
      waiting.current.push(...items.slice(-keep))
      if (waiting.current.length > keep) waiting.current = waiting.current.slice(-keep)
      renderTimer ??= window.setTimeout(draw, 50)
    }
    const finish = (error: CallError | undefined) => {
      if (!controller.signal.aborted) setFollowed((before) => ({ ...before, state: "ended", error }))
    }
    follow(tag, payload, take, AbortSignal.any([controller.signal, full.signal])).then(
      () => finish(undefined),
      (error: unknown) => finish(errorOf(error))
    )
    return () => {
      controller.abort()
      window.clearTimeout(renderTimer)
    }
  }, [tag, text, keep, selection])
  return followed
}

/** Runs a user action, and tracks whether it is in progress and its error. */
export function useAction(): {
  readonly busy: boolean
  readonly error: CallError | undefined
  readonly run: (action: () => Promise<void>) => void
} {
  const [state, setState] = useState<{ busy: boolean; error: CallError | undefined }>({ busy: false, error: undefined })
  const run = useCallback((action: () => Promise<void>) => {
    setState({ busy: true, error: undefined })
    action().then(
      () => setState({ busy: false, error: undefined }),
      (error: unknown) => setState({ busy: false, error: errorOf(error) })
    )
  }, [])
  return { ...state, run }
}
