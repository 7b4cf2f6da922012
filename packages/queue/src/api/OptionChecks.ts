/** Checks the arguments of the queue's functions. */

import { isPlace } from "@chronik-effect/client/jobs/JobId.ts"
import {
  abortSignal,
  boolean,
  type Check,
  type Checks,
  fields,
  integer,
  listOf,
  oneOf,
  recordOf,
  required,
  satisfying,
  text
} from "@chronik-effect/core/base/Arguments.ts"
import type {
  ConnectOptions,
  OAuthOptions,
  RedriveOptions,
  RetryOptions,
  SaslOptions,
  SendOptions,
  StopOptions,
  TlsSettings,
  WorkOptions
} from "./Types.ts"

export const TIMER_MS_MAX = 0x7fff_ffff
const DELAY_MS_MAX = 366 * 86_400_000
const CONCURRENCY_MAX = 10_000

/** Unlike other checks, this one does not show the value. */
export const string: Check = (value, name) => (typeof value === "string" ? undefined : `${name} must be a string.`)
export const booleanOr =
  (check: Check): Check =>
  (value, name) =>
    typeof value === "boolean" ? undefined : check(value, name)
export const callback: Check = satisfying("a function", (value) => typeof value === "function")

const pem: Check = (value, name) =>
  typeof value === "string" || ArrayBuffer.isView(value) ? undefined : `${name} must be a string or a Uint8Array.`

const pems: Check = (value, name) => {
  if (!Array.isArray(value)) return pem(value, name)
  return value.length === 0 ? `${name} is empty. Omit it to trust Node's default CAs.` : listOf(pem)(value, name)
}

const tls: Check = (value, name) =>
  fields({ ca: pems, cert: pem, key: pem, passphrase: string, servername: text } satisfies Checks<TlsSettings>)(
    value,
    name
  ) ??
  (((value as TlsSettings).cert === undefined) === ((value as TlsSettings).key === undefined)
    ? undefined
    : "tls.cert and tls.key must be set together.")

const PASSWORD_OPTIONS = fields({
  mechanism: oneOf(["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]),
  username: required(text),
  password: required(string)
} satisfies Checks<SaslOptions>)

const unused: Check = (_, name) => `${name} cannot be used with OAUTHBEARER.`

const OAUTH_OPTIONS = fields({
  mechanism: required(oneOf(["OAUTHBEARER"])),
  token: required((value, name) =>
    typeof value === "function" ? undefined : `${name} must be a function that returns a token.`
  ),
  username: unused,
  password: unused
} satisfies Checks<OAuthOptions>)

const sasl: Check = (value, name) => {
  if (typeof value === "string") return `${name} must be a plain object, not a string.`
  const { mechanism, token } = Object(value)
  return (mechanism === "OAUTHBEARER" || token !== undefined ? OAUTH_OPTIONS : PASSWORD_OPTIONS)(value, name)
}

/** The checks of the options that both APIs have. The Effect API has interruption instead of a signal. */
type Shared<Options> = Checks<Omit<Options, "signal">>

export const abortable = (checks: Readonly<Record<string, Check>>): Check => fields({ ...checks, signal: abortSignal })

/** A time after which something is given up. `Infinity` means never. */
export const timeout = (msMin: number): Check => {
  const finite = integer(msMin, TIMER_MS_MAX)
  return (value, name) => (value === Number.POSITIVE_INFINITY ? undefined : finite(value, name))
}

export const QUEUE_CHECKS: Shared<ConnectOptions> = {
  brokers: required(listOf(text)),
  clientId: text,
  requestTimeoutMs: timeout(1),
  tls: booleanOr(tls),
  sasl
}

export const QUEUE_OPTIONS: Check = abortable(QUEUE_CHECKS)

export const delay: Check = satisfying(
  `a number of milliseconds from 0 to ${DELAY_MS_MAX} (366 days)`,
  (value) => typeof value === "number" && value >= 0 && value <= DELAY_MS_MAX
)

/** A time in the past means now. */
const dueIn: Check = (value, name) => delay(typeof value === "number" ? Math.max(0, value) : value, name)

export const RETRY_JOB_OPTIONS: Check = fields({ delayMs: dueIn, cause: () => undefined })

export const STANDARD_SCHEMA: Check = satisfying(
  "a Standard Schema, such as one of Zod or Valibot, or the result of Effect's Schema.toStandardSchemaV1",
  (value) => typeof Object(value)["~standard"]?.validate === "function"
)

/** A redrive takes a list of ids and places, and must not confuse them. */
const jobId: Check = satisfying(
  'a string of 1 to 200 characters without commas or control characters, and not two numbers such as "0:12"',
  (value) => typeof value === "string" && /^[^,\p{Cc}\p{Cs}]{1,200}$/u.test(value) && !isPlace(value)
)

export const SEND_CHECKS: Shared<SendOptions> = { id: jobId, delayMs: dueIn, key: string, headers: recordOf(string) }

export const SEND_OPTIONS: Check = abortable(SEND_CHECKS)

export const REDRIVE_CHECKS: Shared<RedriveOptions> = { id: text, deadLetter: text }

export const DISCARD_CHECKS: Readonly<Record<string, Check>> = { id: text, all: boolean, deadLetter: text }

export const STOP_OPTIONS: Check = fields({ timeoutMs: timeout(0) } satisfies Checks<StopOptions>)

export const RETRY_CHECKS: Checks<RetryOptions> = { attempts: integer(1), delaysMs: listOf(delay) }

/** The options of a worker that the promise API and the Effect API share. */
export const WORKER_CHECKS: Shared<Omit<WorkOptions, "parse" | "format">> = {
  group: text,
  concurrency: integer(1, CONCURRENCY_MAX),
  timeoutMs: timeout(1),
  retry: fields(RETRY_CHECKS),
  deadLetter: booleanOr(text),
  configureGroup: boolean,
  onAcknowledged: callback,
  onDead: callback,
  onError: callback
}

export const WORK_OPTIONS: Check = abortable({
  ...WORKER_CHECKS,
  format: oneOf(["json", "text", "bytes"]),
  parse: callback
})
