/**
 * Outgoing HTTP requests. A pool keeps its connections alive for transfers with large bodies, which may take any time
 * while they make progress. `httpCall` exchanges text within a deadline, and uses no proxy. Redirects are never
 * followed, and a transfer's body is not copied.
 */
import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { countDownloaded } from "../memory/HeapGarbage.ts"
import { type ClientTls, connectionProblem, tlsOptionsOf } from "../net/NetClient.ts"
import { codeOf, reasonOf } from "../runtime/Thrown.ts"
import { makeConnections, moduleFor, type Outgoing, trusting } from "./HttpConnections.ts"

/** Some proxies never send `100 Continue`. */
const CONTINUE_MS = 1_000

/** With the header `expect`, the body waits for the server's consent. */
export interface Transfer extends Outgoing {
  /** Not used after the effect has ended. */
  readonly body: ReadonlyArray<Uint8Array>
  /** The unit of progress. It also limits what TLS encrypts at once. */
  readonly sliceBytes: number
  /** The time for each step: a slice in either direction, or the wait for the response. */
  readonly stallMs: number
  readonly responseBytesMax: (status: number) => number
}

export interface Transferred {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

/** `code` is `timeout`, `oversized`, `proxy-STATUS`, or the code of a Node.js error. */
export class TransferFailed extends Data.TaggedError("TransferFailed")<{ readonly code: string }> {}

export type HttpPool = (transfer: Transfer) => Effect.Effect<Transferred, TransferFailed>

export const makeHttpPool = (ca?: string): Effect.Effect<HttpPool, never, Scope.Scope> =>
  Effect.map(
    Effect.acquireRelease(
      Effect.sync(() => makeConnections(ca)),
      ({ close }) => Effect.sync(close)
    ),
    (connections) => (transfer) =>
      Effect.callback((resume) => {
        const tunnel = transfer.proxy && new AbortController()
        return Effect.sync(
          run(connections.request(transfer, tunnel?.signal), { ...transfer, tunnel, onBytes: countDownloaded }, resume)
        )
      })
  )

export interface HttpCall extends Omit<Outgoing, "proxy"> {
  readonly body?: string | undefined
  readonly tls?: ClientTls | undefined
  /** The time for the whole exchange. */
  readonly timeoutMs: number
  readonly responseBytesMax: number
  /** Default: the request has its own connection. */
  readonly agent?: Agent | undefined
}

export interface HttpResult {
  readonly status: number
  readonly body: string
}

/** `reason` ends a sentence, such as "connection refused." */
export class HttpCallFailed extends Data.TaggedError("HttpCallFailed")<{
  readonly reason: string
  /** The code of the `TransferFailed`, if the call was sent. */
  readonly code?: string
}> {}

/** Lets calls reuse their connections. Idle ones do not keep the process alive. */
export const keepAliveAgent = (origin: string): Agent =>
  new (moduleFor(origin).Agent)({ keepAlive: true, timeout: 2_000 })

export const httpCall = (call: HttpCall): Effect.Effect<HttpResult, HttpCallFailed> => {
  const { origin, path, method, tls = {}, agent = false, timeoutMs, responseBytesMax } = call
  const reasonFor = (code: string): string =>
    code === "oversized" ? `its response exceeds ${responseBytesMax} bytes.` : connectionProblem(code)
  return Effect.callback<Transferred, TransferFailed>((resume) => {
    const body = Buffer.from(call.body ?? "")
    const headers = { ...call.headers, ...(body.length > 0 && { "Content-Length": body.length }) }
    const request = moduleFor(origin).request(origin, { path, method, headers, agent, ...tlsOptionsOf(tls) })
    const limits = { sliceBytes: Number.POSITIVE_INFINITY, responseBytesMax: () => responseBytesMax }
    return Effect.sync(run(trusting(request, tls), { headers, body: [body], ...limits }, resume))
  }).pipe(
    Effect.mapBoth({
      onSuccess: ({ status, body }) => ({ status, body: body.toString() }),
      onFailure: ({ code }) => new HttpCallFailed({ reason: reasonFor(code), code })
    }),
    Effect.timeoutOrElse({
      duration: timeoutMs,
      orElse: () => Effect.fail(new HttpCallFailed({ reason: `no response within ${timeoutMs} ms.` }))
    })
  )
}

interface Exchange extends Pick<Transfer, "headers" | "body" | "sliceBytes" | "responseBytesMax"> {
  /** Absent if the caller has its own deadline. */
  readonly stallMs?: number
  readonly tunnel?: AbortController | undefined
  readonly onBytes?: (received: number) => void
}

/** Returns a function that cancels the transfer. */
const run = (
  request: ClientRequest,
  transfer: Exchange,
  resume: (result: Effect.Effect<Transferred, TransferFailed>) => void
): (() => void) => {
  const { stallMs, tunnel, onBytes } = transfer
  let hasEnded = false
  const end = (isReusable = false): void => {
    if (hasEnded) return
    hasEnded = true
    clearTimeout(deadline)
    clearTimeout(consent)
    if (isReusable) return
    request.destroy()
    tunnel?.abort()
  }
  const fail = (code: string): void => {
    end()
    resume(Effect.fail(new TransferFailed({ code })))
  }
  const onError = (error: unknown): void => fail(codeOf(error) ?? reasonOf(error))
  const deadline = stallMs === undefined ? undefined : setTimeout(() => fail("timeout"), stallMs)
  const slices = slicesOf(transfer)
  const send = (error?: Error | null): void => {
    if (hasEnded || error) return
    deadline?.refresh()
    const parts = slices.next().value
    if (parts === undefined) request.end()
    else for (const part of parts) request.write(part, part === parts.at(-1) ? send : undefined)
  }
  const start = (): void => {
    clearTimeout(consent)
    request.off("continue", start)
    send()
  }
  const consent = transfer.headers.expect === undefined ? undefined : setTimeout(start, CONTINUE_MS)
  request.on("error", onError).on("continue", start)
  request.on("response", (response: IncomingMessage) => {
    const { statusCode: status = 0, headers } = response
    const bytesMax = transfer.responseBytesMax(status)
    const length = Number(headers["content-length"])
    // Joining the chunks at the end would hold a large object in memory twice.
    const whole = length <= bytesMax ? Buffer.allocUnsafe(length) : undefined
    const chunks: Array<Buffer> = []
    let bytes = 0
    deadline?.refresh()
    response.on("error", onError).on("data", (chunk: Buffer) => {
      if ((bytes % transfer.sliceBytes) + chunk.length >= transfer.sliceBytes) deadline?.refresh()
      bytes += chunk.length
      if (bytes > bytesMax) fail("oversized")
      else if (whole === undefined) chunks.push(chunk)
      else whole.set(chunk, bytes - chunk.length)
      onBytes?.(chunk.length)
    })
    response.on("end", () => {
      // A server can respond before it has read the whole body.
      end(request.writableEnded)
      const body = whole?.subarray(0, bytes) ?? Buffer.concat(chunks.splice(0))
      // The agent takes the connection back in the next tick.
      process.nextTick(resume, Effect.succeed({ status, headers, body }))
    })
    if (length > bytesMax) fail("oversized")
  })
  if (consent === undefined) start()
  return () => end()
}

function* slicesOf({ body, sliceBytes }: Exchange): Generator<ReadonlyArray<Uint8Array>, undefined> {
  let parts: Array<Uint8Array> = []
  let room = sliceBytes
  for (const chunk of body) {
    for (let position = 0; position < chunk.length;) {
      const part = chunk.subarray(position, position + room)
      parts.push(part)
      position += part.length
      room -= part.length
      if (room > 0) continue
      yield parts
      parts = []
      room = sliceBytes
    }
  }
  if (parts.length > 0) yield parts
}
