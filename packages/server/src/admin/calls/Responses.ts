/** The request bodies and the plain JSON responses of the admin port. */

import { repeatedKeyProblem } from "@chronik-effect/core/base/JsonKeys.ts"
import { jsonShapeProblem } from "@chronik-effect/core/base/JsonShape.ts"
import type { AdminReason } from "@chronik-effect/core/model/AdminReason.ts"
import type { Reason } from "@chronik-effect/core/model/Reason.ts"
import { ByteSize, Effect, Stream } from "effect"
import { MaxBodySize } from "effect/http/HttpIncomingMessage"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import * as HttpServerResponse from "effect/http/HttpServerResponse"

const BODY_BYTES_MAX = 1024 * 1024

/** `no-store`, because responses describe the current state. `nosniff`, so that no browser renders them as a page. */
export const HEADERS = { "cache-control": "no-store", "x-content-type-options": "nosniff" }

/** An error response, with its HTTP status. A handler fails with it. */
export interface Fault {
  readonly status: number
  readonly _tag: string
  readonly message: string
  /** Kafka's name for the error, if the broker returned one. */
  readonly code?: string | undefined
  readonly reason?: Reason | undefined
  /** For status 405, the methods that the path accepts. */
  readonly allow?: string
}

export const fault = (status: number, _tag: string, message: string, reason?: AdminReason): Fault => ({
  status,
  _tag,
  message,
  reason
})

/** Returns the error as a client receives it. */
export const errorBodyOf = ({ _tag, message, code, reason }: Fault): object => ({ _tag, message, code, reason })

export const wrongMethod = (allow: string, message: string): Effect.Effect<never, Fault> =>
  Effect.fail({ ...fault(405, "InvalidInput", message), allow })

/** Returns the body without a byte order mark. As JSON, it is within the limits on its shape. */
export const bodyOf = (request: HttpServerRequest): Effect.Effect<string, Fault> =>
  request.arrayBuffer.pipe(
    Effect.provideService(MaxBodySize, ByteSize.bytes(BODY_BYTES_MAX)),
    Effect.mapError(({ reason, message }) => {
      if (reason._tag !== "RequestParseError" || reason.reason !== "BodyTooLarge") {
        return fault(400, "InvalidInput", message)
      }
      const bytes = request.headers["content-length"] ?? "too many"
      return fault(413, "InvalidInput", `The request body has ${bytes} bytes, but the limit is ${BODY_BYTES_MAX}.`)
    }),
    Effect.flatMap((bytes) =>
      Effect.try({
        try: () => new TextDecoder("utf-8", { fatal: true }).decode(bytes),
        catch: () =>
          fault(400, "InvalidInput", "The request body is not valid UTF-8. Convert it, and send binary data as base64.")
      })
    ),
    Effect.tap((text) => {
      const excess = jsonShapeProblem(text)
      return excess === undefined ? Effect.void : Effect.fail(fault(400, "InvalidInput", `The request body ${excess}`))
    })
  )

/** A config, whose name has a dot, may be a 64-bit integer. It becomes text, because a number would round it. */
const withExactConfigs = (name: string, value: unknown, context?: { readonly source?: string }): unknown =>
  name.includes(".") && /^-?\d{16,}$/.test(context?.source ?? "") ? context?.source : value

/** Parses the result of `bodyOf`, or one of its lines. */
export const jsonOf = (text: string): Effect.Effect<unknown, Fault> => {
  const reviver = /\d{16}/.test(text) ? withExactConfigs : undefined
  return Effect.try({
    try: (): unknown => JSON.parse(text, reviver),
    catch: (error) =>
      fault(400, "InvalidInput", `The payload is not valid JSON: ${error instanceof Error ? error.message : error}`)
  }).pipe(
    Effect.tap(() => {
      const problem = repeatedKeyProblem(text)
      return problem === undefined ? Effect.void : Effect.fail(fault(400, "InvalidInput", problem))
    })
  )
}

export const json = (value: unknown): string => `${JSON.stringify(value)}\n`

export const reply = (value: unknown, status = 200): HttpServerResponse.HttpServerResponse =>
  HttpServerResponse.text(json(value), { status, headers: HEADERS, contentType: "application/json; charset=utf-8" })

export const replyWithFault = (failure: Fault): HttpServerResponse.HttpServerResponse => {
  const { status, allow } = failure
  const response = reply(errorBodyOf(failure), status)
  if (allow !== undefined) return HttpServerResponse.setHeader(response, "allow", allow)
  return status === 401 ? HttpServerResponse.setHeader(response, "www-authenticate", "Bearer") : response
}

const NDJSON = "application/x-ndjson; charset=utf-8"

export const wholeLines = (text: string): HttpServerResponse.HttpServerResponse =>
  HttpServerResponse.text(text, { headers: HEADERS, contentType: NDJSON })

/** A streamed NDJSON response. It begins with an empty write, because Node sends the headers only with the first write. */
export const lines = (text: Stream.Stream<string | Uint8Array>): HttpServerResponse.HttpServerResponse =>
  HttpServerResponse.stream(
    Stream.map(Stream.prepend(text, [""]), (part) => (typeof part === "string" ? encoder.encode(part) : part)),
    // Without this header, nginx holds back the lines until its buffer is full.
    { headers: { ...HEADERS, "x-accel-buffering": "no" }, contentType: NDJSON }
  )

const encoder = new TextEncoder()
