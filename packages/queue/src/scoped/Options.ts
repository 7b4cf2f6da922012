/** Checks the options of the Effect API, and converts their durations and secrets for the engine. Throws a `TypeError`. */
import { type Check, checkArgument, fields, listOf, mismatch } from "@chronik-effect/core/base/Arguments.ts"
import { millisOf, millisOption, revealed } from "@chronik-effect/platform/input/EffectOptions.ts"
import * as Predicate from "effect/Predicate"
import * as Redacted from "effect/Redacted"
import { delay, QUEUE_CHECKS, RETRY_CHECKS, SEND_CHECKS, timeout, WORKER_CHECKS } from "../api/OptionChecks.ts"
import type * as Plain from "../api/Types.ts"
import type { JobQueueOptions, RetryOptions, SendOptions, StopOptions, WorkerOptions } from "./Types.ts"

export const duration =
  (check: Check): Check =>
  (value, name) => {
    const millis = millisOf(value)
    if (typeof millis === "number") return check(millis, `${name}, in milliseconds,`)
    return mismatch(name, 'a duration, such as "5 seconds"', value)
  }

const later: Check = () => undefined
export const stopTimeout: Check = duration(timeout(0))

const SEND: Check = fields({ ...SEND_CHECKS, delay: duration(SEND_CHECKS.delayMs) })
const STOP: Check = fields({ timeout: stopTimeout, timeoutMs: timeout(0) })
const WORKER: Check = fields({
  ...WORKER_CHECKS,
  timeout: duration(WORKER_CHECKS.timeoutMs),
  stopTimeout,
  retry: fields({ ...RETRY_CHECKS, delays: listOf(duration(delay)) })
})
const LAYER: Check = fields({
  ...QUEUE_CHECKS,
  requestTimeout: duration(QUEUE_CHECKS.requestTimeoutMs),
  brokers: later,
  tls: later,
  sasl: later
})

export function sendOptionsOf(options: SendOptions | undefined): Plain.SendOptions {
  const given = { ...options, headers: options?.headers ?? {} }
  checkArgument("send()", "options", given, SEND)
  return { id: given.id, key: given.key, headers: given.headers, delayMs: millisOption(given, "delay") }
}

export function stopTimeoutOf(options: StopOptions = {}): number | undefined {
  checkArgument("stop()", "options", options, STOP)
  return millisOption(options, "timeout")
}

function retryOf({ attempts, delays, delaysMs }: RetryOptions): Plain.RetryOptions {
  if (delays && delaysMs) throw new TypeError("work(): retry.delays and retry.delaysMs are both set. Remove one.")
  return { attempts, delaysMs: delays?.map((one) => millisOf(one)) ?? delaysMs }
}

/** Returns the options without the hooks. */
export function workOptionsOf<A>(options: WorkerOptions<A, unknown>): Plain.WorkOptions {
  checkArgument("work()", "options", options, WORKER)
  const { group, concurrency, retry, deadLetter, configureGroup } = options
  const timeoutMs = millisOption(options, "timeout")
  return { group, concurrency, deadLetter, configureGroup, timeoutMs, retry: retry && retryOf(retry) }
}

/** Reveals the named fields. An object without a secret stays as it is, because a copy would lose its getters. */
function withSecrets(given: unknown, path: string, names: ReadonlyArray<string>): unknown {
  const value = revealed(given, path)
  if (!Predicate.isObject(value)) return value
  const secrets = names.filter((name) => Redacted.isRedacted(value[name]))
  if (secrets.length === 0) return value
  return { ...value, ...Object.fromEntries(secrets.map((name) => [name, revealed(value[name], `${path}.${name}`)])) }
}

function loginOf(sasl: JobQueueOptions<string>["sasl"]): unknown {
  if (!Predicate.hasProperty(sasl, "token") || typeof sasl.token !== "function")
    return withSecrets(sasl, "sasl", ["password"])
  const login = sasl as { readonly token: () => unknown }
  const token = async () => withSecrets(await login.token(), "sasl.token()", ["token"])
  return { ...sasl, mechanism: sasl.mechanism, token }
}

export function connectOptionsOf(
  options: JobQueueOptions<string>,
  caller = "JobQueue.layer()"
): Partial<Plain.ConnectOptions> {
  checkArgument(caller, "options", options, LAYER)
  const { brokers, clientId, tls, sasl } = options
  const plain = {
    // Brokers that are named but undefined are a mistake, which must not select the embedded broker.
    ...("brokers" in options && { brokers }),
    clientId,
    requestTimeoutMs: millisOption(options, "requestTimeout"),
    tls: withSecrets(tls, "tls", ["key", "passphrase"]),
    sasl: loginOf(sasl)
  }
  const checks = "brokers" in plain ? QUEUE_CHECKS : { ...QUEUE_CHECKS, brokers: later }
  checkArgument(caller, "options", plain, fields(checks))
  return plain as Partial<Plain.ConnectOptions>
}
