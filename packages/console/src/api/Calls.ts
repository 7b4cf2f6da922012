/**
 * Admin calls from the browser: plain JSON to the page's own origin, using the admin API's types but none of its code.
 *
 * Every call has a timeout. The error of a change says whether the change may have been made.
 *
 * The credentials are kept until the user signs out or closes the tab, and sent with each call.
 */
import type { AdminRpcs, AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Rpc, RpcGroup, RpcSchema } from "effect/rpc"
import { parseLines } from "./Ndjson.ts"

type Rpcs = RpcGroup.Rpcs<typeof AdminRpcs>
export type Tag = Rpcs["_tag"]
type Of<T extends Tag> = Extract<Rpcs, { readonly _tag: T }>
type IsStream<T extends Tag> = Of<T>["successSchema"] extends RpcSchema.Stream<infer _A, infer _E> ? T : never
export type StreamTag = { [T in Tag]: IsStream<T> }[Tag]

/** The calls with which the console changes something. Another such call does not compile until it is listed here. */
const CHANGES = [
  "ApplyPlan",
  "CreateTopic",
  "Produce",
  "ProduceWithSchema",
  "ResendRecord",
  "Redrive",
  "RegisterSchema",
  "DevOrder"
] as const
type ReadTag = RpcGroup.Rpcs<typeof AdminViews>["_tag"] | "Plan" | "CheckTopic" | "CheckSchema"
export type CallTag = Exclude<ReadTag | (typeof CHANGES)[number], StreamTag>

export type Payload<T extends Tag> = Of<T>["payloadSchema"]["Encoded"]
export type Success<T extends Exclude<Tag, StreamTag>> = Rpc.SuccessEncoded<Of<T>>
/** One value of a stream. */
export type Item<T extends StreamTag> =
  Of<T>["successSchema"] extends RpcSchema.Stream<infer A, infer _E> ? A["Encoded"] : never

/** A failed call, with a message for the user. */
export class CallError extends Error {
  readonly tag: string
  /** Kafka's name for the error, if the broker returned one. */
  readonly code: string | undefined
  constructor(tag: string, message: string, code?: string) {
    super(message)
    this.tag = tag
    this.code = code
  }
}

/** Whether the call has failed without being rejected, so that the same call may succeed later. */
export const isOutage = ({ tag }: CallError): boolean => tag === "Gone" || tag === "Unavailable" || tag === "Defect"

const AUTHORIZATION = "chronik-authorization"

export const hasCredentials = (): boolean => sessionStorage.getItem(AUTHORIZATION) !== null

export const forgetCredentials = (): void => sessionStorage.removeItem(AUTHORIZATION)

/** Keeps the credentials only if the node accepts them. */
export async function signIn(authorization: string): Promise<void> {
  await exchange("Status", undefined, { authorization, onText: () => {} })
  sessionStorage.setItem(AUTHORIZATION, authorization)
}

const NOT_RESPONDING = "This node is not responding. It may be down or paused."
const NOT_SENT = "The change was not sent."
const UNCERTAIN = "The change may or may not have been made."

/** A node needs no other node for `Status`, so every page polls it to notice a silent node early. */
const STATUS_SILENCE_MS = 10_000
/** Twice the node's own timeout, and twice the time between the keep-alives of a stream. */
const SILENCE_MS = 30_000
/** Giving up interrupts a change, so a change may take this long while the node responds to `Status`. */
const CHANGE_MS_MAX = 600_000

const isChange = (tag: Tag): boolean => CHANGES.some((one) => one === tag)

/** Whether the last call that has ended got no response. */
let isSilent = false

/** The signal aborts once the call has been silent for too long. `restart` says that something has arrived. */
function watchSilence(tag: Tag): { readonly signal: AbortSignal; restart(): void; stop(): void } {
  const controller = new AbortController()
  const startMs = performance.now()
  let timer: number | undefined
  const stop = () => {
    window.clearTimeout(timer)
    controller.abort()
  }
  const expire = () =>
    isChange(tag) && performance.now() - startMs < CHANGE_MS_MAX
      ? call("Status", undefined).then(restart, stop)
      : stop()
  const restart = (): void => {
    window.clearTimeout(timer)
    if (!controller.signal.aborted) timer = window.setTimeout(expire, tag === "Status" ? STATUS_SILENCE_MS : SILENCE_MS)
  }
  restart()
  return { signal: controller.signal, restart, stop }
}

interface Exchange {
  /** Receives each part of a successful response. */
  readonly onText: (text: string) => void
  readonly signal?: AbortSignal | undefined
  readonly authorization?: string | null
}

async function exchange(
  tag: Tag,
  payload: unknown,
  { onText, signal, authorization = sessionStorage.getItem(AUTHORIZATION) }: Exchange
): Promise<void> {
  const silence = watchSilence(tag)
  try {
    const response = await fetch(`api/${tag}`, {
      method: "POST",
      // Behind a proxy that replaces `Host`, the custom header proves that the request is from the same origin.
      headers: {
        "content-type": "application/json",
        "x-chronik-console": "1",
        ...(authorization && { authorization })
      },
      body: JSON.stringify(payload ?? {}),
      signal: signal === undefined ? silence.signal : AbortSignal.any([signal, silence.signal])
    })
    isSilent = false
    if (!response.ok) throw rejectionOf(response.status, await response.text())
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      silence.restart()
      onText(part.value)
    }
  } catch (error) {
    if (signal?.aborted === true || error instanceof CallError) throw error
    isSilent = true
    throw new CallError("Gone", NOT_RESPONDING)
  } finally {
    silence.stop()
  }
}

function rejectionOf(status: number, text: string): CallError {
  try {
    const { _tag, message, code } = JSON.parse(text) as { _tag: string; message: string; code?: string }
    if (_tag && message) return new CallError(_tag, message, code)
  } catch {
    // The response came from a proxy between the page and the node.
  }
  return new CallError("Gone", `Received HTTP status ${status} instead of a response from the node.`)
}

async function resultOf(tag: CallTag, payload: unknown, signal: AbortSignal | undefined): Promise<unknown> {
  const parts: Array<string> = []
  await exchange(tag, payload, { signal, onText: (text) => parts.push(text) })
  try {
    return JSON.parse(parts.join(""))
  } catch {
    throw new CallError("Gone", "Received something other than a response from the node.")
  }
}

const withNote = ({ tag, message, code }: CallError, note: string): CallError =>
  new CallError(tag, `${message} ${note}`, code)

/** Adds to the error of a change that was sent whether it may have been made. Any other error is a rejection. */
function withOutcome(tag: CallTag, error: CallError): CallError {
  // A node applies a plan only once, and its own errors say what it has changed.
  if (tag === "ApplyPlan")
    return error.tag === "Gone" ? withNote(error, `${UNCERTAIN} It is safe to try again.`) : error
  return isOutage(error) ? withNote(error, `${UNCERTAIN} Check that before you try again.`) : error
}

/** Sends the call once. It sends a change to a silent node only after that node has responded again. */
export async function call<T extends CallTag>(
  tag: T,
  payload: Payload<T>,
  signal?: AbortSignal | undefined
): Promise<Success<T>> {
  if (!isChange(tag)) return (await resultOf(tag, payload, signal)) as Success<T>
  let isSent = false
  try {
    if (isSilent) await resultOf("Status", undefined, signal)
    isSent = true
    return (await resultOf(tag, payload, signal)) as Success<T>
  } catch (error) {
    if (!(error instanceof CallError)) throw error
    throw isSent ? withOutcome(tag, error) : withNote(error, NOT_SENT)
  }
}

/**
 * Reads a stream, and calls `onItems` once for each group of values that arrive together.
 * Resolves when the stream ends, or when `signal` aborts a stream that has begun.
 */
export async function follow<T extends StreamTag>(
  tag: T,
  payload: Payload<T>,
  onItems: (items: ReadonlyArray<Item<T>>) => void,
  signal: AbortSignal
): Promise<void> {
  let rest: string | undefined
  const onText = (text: string) => {
    // Only the new text is split, because one line may be many megabytes long.
    const lines = text.split("\n")
    lines[0] = (rest ?? "") + lines[0]
    rest = lines.pop()!
    const { items, failed } = parseLines(lines)
    if (items.length > 0) onItems(items as ReadonlyArray<Item<T>>)
    if (failed !== undefined) throw new CallError(failed._tag, failed.message)
  }
  try {
    await exchange(tag, payload, { signal, onText })
  } catch (error) {
    if (!signal.aborted || rest === undefined) throw error
  }
}
