/**
 * The HTTP transport of the admin clients: finds a node's admin port and key, and sends each call as `POST /rpc`.
 *
 * Each call has its own request, so closing the request is how the node learns that the call was interrupted.
 */

import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import { LOGIN_HEADER } from "@chronik-effect/core/admin/Headers.ts"
import { mismatch } from "@chronik-effect/core/base/Arguments.ts"
import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import { passwordHeader } from "@chronik-effect/core/security/PasswordHeader.ts"
import { probePort } from "@chronik-effect/platform/net/PortProbe.ts"
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as HttpBody from "effect/http/HttpBody"
import * as HttpClient from "effect/http/HttpClient"
import * as HttpClientError from "effect/http/HttpClientError"
import * as HttpClientRequest from "effect/http/HttpClientRequest"
import type * as HttpClientResponse from "effect/http/HttpClientResponse"
import * as Option from "effect/Option"
import * as RpcClient from "effect/rpc/RpcClient"
import { RpcClientDefect, RpcClientError } from "effect/rpc/RpcClientError"
import type { FromServerEncoded, RequestEncoded } from "effect/rpc/RpcMessage"
import * as RpcSerialization from "effect/rpc/RpcSerialization"
import * as Schema from "effect/Schema"
import * as Stream from "effect/Stream"
import type { AdminOptions } from "../api/AdminApi.ts"
import { because, CommonError, Unreachable } from "../api/Errors.ts"
import type { Transport } from "../client/Client.ts"
import { type Ending, isEnding } from "../client/SingleCall.ts"
import { hasStartedBrokerWithoutPort } from "./BrokerWithoutPort.ts"
import { localAdminAddress } from "./LocalCluster.ts"
import { CHALLENGE_HEADER, localKeys, proofOf } from "./LocalKey.ts"

export const DEFAULT_ADDRESS = "127.0.0.1:9094"

const UNDEFINED_ADDRESS =
  'The option "address" is undefined, and this process has started a broker without an admin port. To reach that ' +
  "broker, use broker.adminClient. To use the default address, omit the option."
const ADDRESS_WITH_USER =
  'The address contains a user name or a password. Remove it, and use the options "user" and "password", or "key".'
const INVALID_ADDRESS =
  "The address must be one HOST:PORT, or an http:// or https:// URL without a query or a fragment."
const INVALID_KEY = "The admin key contains a line break or another invalid character. It must be one line of text."

/** Reads an environment variable. An empty variable counts as unset, as does every variable outside Node. */
export const variable = (name: string): string | undefined => globalThis.process?.env[name] || undefined

/** Half a login counts too, because it must not fall back to the node's key, which has every permission. */
export const isUser = ({ key, user, password }: AdminOptions): boolean =>
  key === undefined && (user ?? password) !== undefined

const keyOf = (options: AdminOptions): string | undefined =>
  isUser(options) ? undefined : (options.key ?? variable("CHRONIK_ADMIN_KEY"))

const authorizationOf = ({ user = "", password = "" }: AdminOptions): string => passwordHeader(user, password)

/** Fails rather than send a given key to a dev cluster, because that key may belong to another node. */
const addressOf = Effect.fnUntraced(function* (options: AdminOptions) {
  if ("address" in options && options.address === undefined && hasStartedBrokerWithoutPort()) {
    return yield* new InvalidInput({ message: UNDEFINED_ADDRESS })
  }
  const configured = options.address ?? variable("CHRONIK_ADMIN")
  if (configured !== undefined) return configured
  const dev = yield* Effect.promise(() => localAdminAddress(DEFAULT_ADDRESS))
  if (dev === undefined || (keyOf(options) === undefined && !isUser(options))) return dev ?? DEFAULT_ADDRESS
  if (isUser(options)) {
    const message = `A user was given without an address while "cluster dev" is running at ${dev}. Give the address.`
    return yield* new InvalidInput({ message })
  }
  return yield* new InvalidInput({
    message: `An admin key was given without an address while "cluster dev" is running, so the key was not sent. Give the address of the key's node, or omit the key to use the dev cluster at ${dev}.`
  })
})

const OPTIONS = ["address", "key", "timeoutMs", "httpClient"]

/** A misspelled `address` would send the calls to the default node. */
export const optionsProblem = (options: AdminOptions): string | undefined => {
  if (typeof options !== "object" || options instanceof URL) {
    return 'The options must be an object, such as { address: "127.0.0.1:9094" }.'
  }
  const absent = OPTIONS.filter((name) => !(name in options))
  for (const [name, value] of Object.entries(options)) {
    const meant = value === undefined ? undefined : nearMiss(name, absent)
    if (meant !== undefined) return `There is no option "${name}". Did you mean "${meant}"?`
  }
  const notText = (["address", "key"] as const).find((name) => typeof (options[name] ?? "") !== "string")
  if (notText !== undefined) return `The option "${notText}" must be a string.`
  if (isUser(options) && [options.user, options.password].some((text) => typeof text !== "string" || text === "")) {
    return 'To authenticate as a user, set both "user" and "password" to strings that are not empty.'
  }
  return Number(options.timeoutMs ?? 1) > 0
    ? undefined
    : mismatch('The option "timeoutMs"', "a positive number", options.timeoutMs)
}

/** Returns the node's URL. Rejects an address or a key that `fetch` would reject with an error that quotes the secret. */
const urlOf = Effect.fnUntraced(function* (options: AdminOptions) {
  const problem = optionsProblem(options)
  if (problem !== undefined) return yield* new InvalidInput({ message: problem })
  const address = yield* addressOf(options)
  const url = (/^\w+:\/\//.test(address) ? address : `http://${address}`).replace(/\/$/, "")
  if (!/^https?:\/\/[^?#]+$/i.test(url) || !URL.canParse(url))
    return yield* new InvalidInput({ message: INVALID_ADDRESS })
  if (/^https?:\/\/[^/]*@/i.test(url)) return yield* new InvalidInput({ message: ADDRESS_WITH_USER })
  if (/[^\t -\xff]/.test(keyOf(options)?.trim() ?? "")) return yield* new InvalidInput({ message: INVALID_KEY })
  return url
})

const isProof = Schema.is(Schema.Struct({ proof: Schema.String }))

/** Returns the generated key of a local node, and the URL to send it to, if the process there proves to know the key. */
const provenKey = Effect.fnUntraced(function* (http: HttpClient.HttpClient, url: string) {
  const init = Option.getOrUndefined(yield* Effect.serviceOption(FetchHttpClient.RequestInit))
  for (const local of localKeys(url)) {
    const challenge = crypto.randomUUID()
    const body = yield* http.get(`${local.url}/health`, { headers: { [CHALLENGE_HEADER]: challenge } }).pipe(
      Effect.flatMap((response) => response.json),
      // With a redirect, another process could let the real node give the proof.
      Effect.provideService(FetchHttpClient.RequestInit, { ...init, redirect: "error" }),
      // The call is then sent without a key, and reports the problem with the address.
      Effect.orElseSucceed(() => undefined)
    )
    if (isProof(body) && body.proof === proofOf(local.key, challenge)) return local
  }
  return undefined
})

/** Reads the error from a response that rejects the request before any call runs, for example without the admin key. */
const rejectionOf = (url: string, response: HttpClientResponse.HttpClientResponse): Effect.Effect<CommonError> => {
  const message = `${url} is not an admin port: it returned HTTP status ${response.status} without an admin error.`
  return response.json.pipe(
    Effect.flatMap(Schema.decodeUnknownEffect(CommonError)),
    Effect.orElseSucceed(
      () => new Unreachable(because({ _tag: "not-an-admin-port", node: url, status: response.status }, message))
    )
  )
}

/** The RPC protocol passes on only HTTP errors, so a rejection travels as the `cause` of one. */
const failIfRejected = (url: string) => (response: HttpClientResponse.HttpClientResponse) =>
  response.status === 200
    ? Effect.succeed(response)
    : Effect.flatMap(rejectionOf(url, response), (cause) => {
        const reason = new HttpClientError.StatusCodeError({ request: response.request, response, cause })
        return Effect.fail(new HttpClientError.HttpClientError({ reason }))
      })

/** The codes with which a request fails at a Kafka port, which closes the connection or sends a TLS alert. */
const DROPPED = /^(ECONNRESET|EPIPE|UND_ERR_SOCKET|HPE_|HTTPParserError)/

const diagnose = (url: string, error: Unreachable): Effect.Effect<Unreachable> => {
  const { hostname, port } = new URL(url)
  // Only Node reports such codes, so no other runtime gets to the probe.
  if (port === "" || !DROPPED.test(String(error.reason.code ?? Object(error.cause).name))) return Effect.succeed(error)
  const target = { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) }
  const message = `${url} is a Kafka port, not an admin port. The broker prints its admin address at startup.`
  return Effect.map(
    Effect.promise((signal) => probePort(target, signal)),
    ({ plain, secure }) =>
      plain === "kafka" || secure === "kafka"
        ? new Unreachable(because({ _tag: "kafka-port", node: url }, message))
        : error
  )
}

/** One line holds a whole result, or the decompressed records of a fetch, so the default of 16 MiB is too low. */
const LINE_LENGTH_MAX = 500_000_000
const lines = RpcSerialization.makeNdjson({ maxBufferSize: LINE_LENGTH_MAX })

/** Gives the parser whole lines. It scans its whole buffer for each chunk, which takes quadratic time for a long line. */
const ndjson: typeof lines = {
  ...lines,
  makeUnsafe: (options) => {
    const parser = lines.makeUnsafe(options)
    const decoder = new TextDecoder()
    let held = ""
    const decode: typeof parser.decode = (chunk) => {
      const text = typeof chunk === "string" ? chunk : decoder.decode(chunk, { stream: true })
      held += text
      if (!text.includes("\n") && held.length <= LINE_LENGTH_MAX) return []
      const complete = held
      held = ""
      return parser.decode(complete)
    }
    return { ...parser, decode }
  }
}

/**
 * Effect would keep the `fetch` that it finds first, but test suites replace and restore it. A `Fetch` in the caller's
 * context still wins.
 */
const makeFetchClient = Effect.service(HttpClient.HttpClient).pipe(
  Effect.provide(FetchHttpClient.layer),
  Effect.provideService(FetchHttpClient.Fetch, (input, init) => globalThis.fetch(input, init))
)
let fetchClient: HttpClient.HttpClient | undefined

const badResponse = (message: string, cause?: unknown): RpcClientError =>
  new RpcClientError({ reason: new RpcClientDefect({ message, cause }) })

/** Reads the body to its end, because an abort would close the connection. */
const exchangeOver = Effect.fnUntraced(function* (client: HttpClient.HttpClient, request: RequestEncoded) {
  const parser = ndjson.makeUnsafe()
  const response = yield* client.post("", { body: HttpBody.text(`${JSON.stringify(request)}\n`, ndjson.contentType) })
  let ending: Ending | undefined
  const read = (part: string | Uint8Array) =>
    Effect.try({
      try: () => {
        ending ??= (parser.decode(part) as ReadonlyArray<FromServerEncoded>).find(isEnding)
      },
      catch: (cause) => badResponse("Error decoding HTTP response", cause)
    })
  const isWhole = Number(response.headers["content-length"]) <= LINE_LENGTH_MAX
  const body = isWhole ? Effect.flatMap(response.text, read) : Stream.runForEach(response.stream, read)
  // The result counts even if the connection breaks after it.
  yield* Effect.catch(body, (error) => (ending === undefined ? Effect.fail(error) : Effect.void))
  return ending ?? (yield* badResponse("HTTP response ended before RPC request completed"))
})

/** Uses `fetch` by default, which keeps connections alive between calls and needs no closing. */
export const overHttp = (options: AdminOptions, httpClient?: HttpClient.HttpClient): Transport =>
  Effect.map(urlOf(options), (url) => {
    const connect = Effect.gen(function* () {
      fetchClient ??= Effect.runSync(makeFetchClient)
      const http = httpClient ?? fetchClient
      const key = keyOf(options)
      const target =
        key !== undefined ? { url, key: key.trim() } : isUser(options) ? undefined : yield* provenKey(http, url)
      const client = HttpClient.mapRequest(http, (request) => {
        const located = HttpClientRequest.setUrl(request, `${target?.url ?? url}/rpc`)
        if (isUser(options))
          return HttpClientRequest.setHeaders(located, { authorization: authorizationOf(options), [LOGIN_HEADER]: "1" })
        return target === undefined ? located : HttpClientRequest.bearerToken(located, target.key)
      })
      return HttpClient.transformResponse(client, Effect.flatMap(failIfRejected(url)))
    })
    const protocol = Effect.flatMap(connect, (client) => RpcClient.makeProtocolHttp(client))
    return {
      name: url,
      diagnose: (error: Unreachable) => diagnose(url, error),
      exchange: (request: RequestEncoded) => Effect.flatMap(connect, (client) => exchangeOver(client, request)),
      protocol: Effect.provideService(protocol, RpcSerialization.RpcSerialization, ndjson)
    }
  })
