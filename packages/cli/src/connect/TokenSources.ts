/** Gets a command's OAUTHBEARER tokens from a file, a program or an identity provider. No error shows a secret. */

import { existsSync, statSync } from "node:fs"
import {
  type BearerLogin,
  fetchBearerToken,
  isToken,
  withoutTokens
} from "@chronik-effect/client/connection/BearerToken.ts"
import { type ClientError, errorFor } from "@chronik-effect/client/connection/ClientError.ts"
import { decodeText } from "@chronik-effect/core/config/TextFile.ts"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { type HttpCallFailed, httpCall } from "@chronik-effect/platform/http/HttpPool.ts"
import { readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { isUntrusted } from "@chronik-effect/platform/net/NetClient.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import type { LoginFlag } from "./LoginFlags.ts"

interface Failure {
  /** Continues a sentence that starts with the source's `origin`. */
  readonly reason: string
  readonly isOutage?: boolean
}

export interface TokenSource {
  readonly origin: string
  /** `authorities` are the cluster's CAs. */
  readonly read: (timeoutMs: number, authorities: string | undefined) => Effect.Effect<string, Failure>
}

export type Extensions = Readonly<Record<string, string>>

const OUTPUT_BYTES_MAX = 1024 * 1024
const ONE_TOKEN_MS_MAX = 30_000
const QUOTED_LENGTH_MAX = 300
const NO_TOKEN = 'must provide only the token: one line of ASCII text, without spaces, JSON or "Bearer".'

export const sourceOf = ({ kind, name, value }: LoginFlag): TokenSource =>
  kind === "token-file" ? tokenFile(value) : tokenCommand(value, name)

const masked = (text: string): string => withoutTokens(text).replace(/[\w+=-]{32,}/g, "[token]")

const textOf = (bytes: Uint8Array): Effect.Effect<string, Failure> =>
  Effect.mapError(Effect.fromResult(decodeText(bytes)), (why) => ({ reason: `provides text that ${why}. Use UTF-8.` }))

export function tokenFile(path: string): TokenSource {
  if (masked(path) !== path && !existsSync(path))
    throw usage(`Cannot read the token file ${masked(path)}. Pass the path of an existing file, not the token itself.`)
  const first = readText(path, "token file")
  const again = Effect.try({
    try: () => readWholeFile(path),
    catch: (error): Failure => ({ reason: `cannot be read: ${reasonOf(error)}.` })
  }).pipe(Effect.flatMap(textOf))
  // A pipe can be read only once.
  const read = statSync(path).isFile() ? again : Effect.succeed(first)
  return { origin: `The token file ${path}`, read: () => read }
}

/** Returns the line of a program's error output that most likely says what went wrong, without long random words. */
function complaintIn(stderr: string): string {
  const lines = stderr.trim().split(/\r?\n/)
  const line = lines.findLast((one) => /^\S*error\b/i.test(one)) ?? lines.at(-1) ?? ""
  return masked(line).slice(0, QUOTED_LENGTH_MAX)
}

/** Errors quote neither the command nor its standard output. */
const tokenCommand = (command: string, flag: string): TokenSource => ({
  origin: `The command of ${flag}`,
  read: (timeout) =>
    Effect.callback((resume) => {
      const options = { timeout, maxBuffer: OUTPUT_BYTES_MAX, killSignal: "SIGKILL", encoding: "buffer" } as const
      const child = process.getBuiltinModule("node:child_process").exec(command, options, (error, stdout, stderr) => {
        if (error === null) return resume(textOf(stdout))
        const status = typeof error.code === "number" ? `exit code ${error.code}` : (error.code ?? error.signal)
        const what = error.killed ? `took longer than ${timeout} ms` : `failed with ${status}`
        resume(Effect.fail({ reason: `${what}. ${complaintIn(stderr.toString())}`.trim() }))
      })
      child.stdin?.end()
    })
})

function fieldIn(json: string, name: string): string | undefined {
  const value: unknown = Option.getOrUndefined(Option.liftThrowable(JSON.parse)(json))?.[name]
  return typeof value === "string" ? value : undefined
}

function unreachable({ reason, code = "" }: HttpCallFailed): Failure {
  const advice = isUntrusted(code) ? " Set the variable NODE_EXTRA_CA_CERTS to the PEM file of its CA." : ""
  return { reason: `cannot be reached: ${reason}${advice}`, isOutage: true }
}

/** Uses the client credentials grant (RFC 6749, 4.4). `client` is `ID:SECRET`. */
export const tokenEndpoint = (url: URL, client: string, scope: string | undefined): TokenSource => ({
  origin: `The token endpoint ${url.origin}${url.pathname}`,
  read: Effect.fnUntraced(function* (timeoutMs, authorities) {
    const { status, body } = yield* httpCall({
      origin: url.origin,
      path: url.pathname + url.search,
      method: "POST",
      headers: {
        accept: "application/json",
        authorization: `Basic ${Buffer.from(client).toString("base64")}`,
        "content-type": "application/x-www-form-urlencoded"
      },
      body: new URLSearchParams({ grant_type: "client_credentials", ...(scope && { scope }) }).toString(),
      tls: { authorities, keepsDefaults: true },
      timeoutMs,
      responseBytesMax: OUTPUT_BYTES_MAX
    }).pipe(Effect.mapError(unreachable))
    const token = fieldIn(body, "access_token")
    if (status < 300 && token !== undefined) return token
    // The rest of the response may repeat the request.
    const code = fieldIn(body, "error")?.match(/^(invalid|unauthorized|unsupported|access)_[a-z_]{1,20}$/)?.[0]
    const isOutage = status === 429 || status >= 500
    const advice = isOutage ? "" : " Check its URL, and the client's id, secret and scope."
    const reason = `returned no token, but HTTP status ${status}${code ? ` (${code})` : ""}.${advice}`
    return yield* Effect.fail<Failure>({ reason, isOutage })
  })
})

/**
 * Each login gets a new token, but concurrent logins share one. A source that has never worked is probably configured
 * wrongly, so only its outages are retried.
 */
export function tokenLogin({ origin, read }: TokenSource, extensions?: Extensions, authorities?: string): BearerLogin {
  let hasWorked = false
  let pending: Promise<unknown> | undefined
  const failed = ({ reason, isOutage = false }: Failure): ClientError =>
    errorFor({ _tag: "token-unavailable", origin, detail: reason }).with({ retriable: hasWorked || isOutage })
  const fetch = async (timeoutMs: number): Promise<unknown> => {
    const token = (await Effect.runPromise(Effect.mapError(read(timeoutMs, authorities), failed))).trim()
    if (!isToken(token) || /^["{]/.test(token)) throw failed({ reason: token === "" ? "provides no token." : NO_TOKEN })
    hasWorked = true
    return { token, extensions }
  }
  return {
    origin,
    fetchToken: (timeoutMs) =>
      (pending ??= fetch(timeoutMs).finally(() => {
        pending = undefined
      }))
  }
}

export const oneToken = (flag: LoginFlag): Promise<string> =>
  fetchBearerToken(tokenLogin(sourceOf(flag)), ONE_TOKEN_MS_MAX).pipe(
    Effect.mapBoth({
      onSuccess: ({ bearer }) => bearer,
      onFailure: (cause) => new CliFailure(cause.message, EXIT_FAILED, { cause })
    }),
    Effect.runPromise
  )
