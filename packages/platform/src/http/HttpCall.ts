/** One outgoing HTTP request, with a deadline and a size limit. It never follows a redirect. */
import type { Agent, IncomingMessage } from "node:http"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import { type ClientTls, connectionProblem, tlsOptionsOf } from "../net/NetClient.ts"
import { codeOf, reasonOf } from "../runtime/Thrown.ts"

export interface HttpCall {
  /** The scheme, the host and the port. */
  readonly origin: string
  /** The escaped path and the query. It is sent as it is, without resolving `..`. */
  readonly path: string
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string | undefined
  readonly tls?: ClientTls | undefined
  /** The time for the whole exchange. */
  readonly timeoutMs: number
  readonly responseBytesMax: number
  /** Default: the request has its own connection. */
  readonly agent?: Agent | undefined
}

/** Returns a pool of connections. Idle ones do not keep the process alive. */
export const keepAliveAgent = (origin: string): Agent =>
  new (origin.startsWith("https:")
    ? process.getBuiltinModule("node:https")
    : process.getBuiltinModule("node:http")
  ).Agent({ keepAlive: true, timeout: 2_000 })

export interface HttpResult {
  readonly status: number
  readonly body: string
}

/** `reason` ends a sentence, such as "connection refused." */
export class HttpCallFailed extends Data.TaggedError("HttpCallFailed")<{ readonly reason: string }> {}

export const httpCall = (call: HttpCall): Effect.Effect<HttpResult, HttpCallFailed> =>
  Effect.callback<HttpResult, HttpCallFailed>((resume) => {
    const { origin, path, method, headers, tls = {}, responseBytesMax } = call
    const onError = (error: unknown) => fail(connectionProblem(codeOf(error) ?? reasonOf(error)))
    const fail = (reason: string) => {
      resume(Effect.fail(new HttpCallFailed({ reason })))
      request.destroy()
    }
    const onResponse = (response: IncomingMessage) => {
      const chunks: Array<Buffer> = []
      let bytes = 0
      response.on("error", onError)
      response.on("data", (chunk: Buffer) => {
        bytes += chunk.length
        if (bytes > responseBytesMax) fail(`its response exceeds ${responseBytesMax} bytes.`)
        else chunks.push(chunk)
      })
      response.on("end", () =>
        resume(Effect.succeed({ status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString() }))
      )
    }
    const options = { path, method, headers, agent: call.agent ?? false }
    const request = origin.startsWith("https:")
      ? process.getBuiltinModule("node:https").request(origin, { ...options, ...tlsOptionsOf(tls) }, onResponse)
      : process.getBuiltinModule("node:http").request(origin, options, onResponse)
    request.on("error", onError)
    request.end(call.body)
    return Effect.sync(() => void request.destroy())
  }).pipe(
    Effect.timeoutOrElse({
      duration: call.timeoutMs,
      orElse: () => Effect.fail(new HttpCallFailed({ reason: `no response within ${call.timeoutMs} ms.` }))
    })
  )
