/**
 * Admin calls from the browser: plain JSON to the page's own origin, using the admin API's types but none of its code.
 *
 * The credentials are kept until the user signs out or closes the tab, and sent with each call.
 */
import type { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Rpc, RpcGroup, RpcSchema } from "effect/rpc"
import { parseLines } from "./Ndjson.ts"

type Rpcs = RpcGroup.Rpcs<typeof AdminRpcs>
export type Tag = Rpcs["_tag"]
type Of<T extends Tag> = Extract<Rpcs, { readonly _tag: T }>
type IsStream<T extends Tag> = Of<T>["successSchema"] extends RpcSchema.Stream<infer _A, infer _E> ? T : never
export type StreamTag = { [T in Tag]: IsStream<T> }[Tag]
export type CallTag = Exclude<Tag, StreamTag>

export type Payload<T extends Tag> = Of<T>["payloadSchema"]["Encoded"]
export type Success<T extends CallTag> = Rpc.SuccessEncoded<Of<T>>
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

const AUTHORIZATION = "chronik-authorization"

export const hasCredentials = (): boolean => sessionStorage.getItem(AUTHORIZATION) !== null

export const forgetCredentials = (): void => sessionStorage.removeItem(AUTHORIZATION)

/** Keeps the credentials only if the node accepts them. */
export async function signIn(authorization: string): Promise<void> {
  await post("Status", undefined, undefined, authorization)
  sessionStorage.setItem(AUTHORIZATION, authorization)
}

const NOT_RESPONDING = "This node is not responding. It may be down or paused. The page retries automatically."

async function post(
  tag: Tag,
  payload: unknown,
  signal: AbortSignal | undefined,
  authorization = sessionStorage.getItem(AUTHORIZATION)
): Promise<Response> {
  let response: Response
  try {
    response = await fetch(`api/${tag}`, {
      method: "POST",
      // Behind a proxy that replaces `Host`, the custom header proves that the request is from the same origin.
      headers: {
        "content-type": "application/json",
        "x-chronik-console": "1",
        ...(authorization && { authorization })
      },
      body: JSON.stringify(payload ?? {}),
      signal: signal ?? null
    })
  } catch (error) {
    if (signal?.aborted === true) throw error
    throw new CallError("Gone", NOT_RESPONDING)
  }
  if (response.ok) return response
  const text = await response.text()
  throw rejectionOf(response.status, text)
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

export async function call<T extends CallTag>(
  tag: T,
  payload: Payload<T>,
  signal?: AbortSignal | undefined
): Promise<Success<T>> {
  const response = await post(tag, payload, signal)
  try {
    return (await response.json()) as Success<T>
  } catch (error) {
    throw signal?.aborted === true ? error : new CallError("Gone", NOT_RESPONDING)
  }
}

/**
 * Reads a stream, and calls `onItems` once for each group of values that arrive together.
 * Resolves when the stream ends or `signal` aborts.
 */
export async function follow<T extends StreamTag>(
  tag: T,
  payload: Payload<T>,
  onItems: (items: ReadonlyArray<Item<T>>) => void,
  signal: AbortSignal
): Promise<void> {
  const response = await post(tag, payload, signal)
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ""
  try {
    while (true) {
      const { done, value } = await reader.read()
      if (done) return
      // Only the new text is split, because one line may be many megabytes long.
      const lines = value.split("\n")
      lines[0] = rest + lines[0]
      rest = lines.pop()!
      const { items, failed } = parseLines(lines)
      if (items.length > 0) onItems(items as ReadonlyArray<Item<T>>)
      if (failed !== undefined) throw new CallError(failed._tag, failed.message)
    }
  } catch (error) {
    if (signal.aborted) return
    throw error instanceof CallError ? error : new CallError("Gone", NOT_RESPONDING)
  }
}
