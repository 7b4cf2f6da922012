/** The options of the Effect client, and their plain form. */
import { millisOption, revealed } from "@chronik-effect/platform/input/EffectOptions.ts"
import * as Duration from "effect/Duration"
import type * as HttpClient from "effect/http/HttpClient"
import * as Predicate from "effect/Predicate"
import * as Redacted from "effect/Redacted"
import type { AdminOptions } from "./AdminApi.ts"

/** The options with plain values only. `AdminClientConfig` also accepts `Duration` and `Redacted`. */
export interface AdminClientOptions extends AdminOptions {
  /** The client that sends the requests, for example a `NodeHttpClient` with its own CAs. Default: `FetchHttpClient`. */
  readonly httpClient?: HttpClient.HttpClient | undefined
}

/** The options of `AdminClient.layer`, `layerConfig` and `make`. */
export interface AdminClientConfig extends Omit<AdminClientOptions, "key" | "password"> {
  /**
   * The node's admin key. Default: the environment variable CHRONIK_ADMIN_KEY, or the generated key of a local node
   * that runs as the same user. An OAUTHBEARER token also works here.
   */
  readonly key?: string | Redacted.Redacted | undefined
  /** The password of `user`. Beyond loopback, use an `https://` address, because HTTP sends it in clear text. */
  readonly password?: string | Redacted.Redacted | undefined
  /** The timeout of a call. It does not apply to streams, or to time in the queue. Default: 30 seconds. */
  readonly timeout?: Duration.Input | undefined
}

const BOTH_TIMEOUTS = 'chronik-effect: the admin client ignores "timeout", because "timeoutMs" is set. Remove one.'

/** Throws a `TypeError` if a `Redacted` value or a duration cannot be read. */
export function plainOptions(given: AdminClientConfig): AdminClientOptions {
  const plain: Record<string, unknown> = {}
  if (Predicate.isObject(given)) {
    const { timeout, timeoutMs }: AdminClientConfig = given
    for (const name of ["key", "password"] as const) {
      if (Redacted.isRedacted(given[name])) plain[name] = revealed(given[name], `The option "${name}"`)
    }
    // A settings object that a program shares with another library may have both.
    if (timeout !== undefined && timeoutMs !== undefined) globalThis.process?.emitWarning?.(BOTH_TIMEOUTS)
    else if (timeout !== undefined || Duration.isDuration(timeoutMs)) {
      plain.timeoutMs = millisOption({ timeout, timeoutMs }, "timeout")
    }
  }
  // A copy would lose getters and inherited options, so plain options stay as they are. Each call checks them.
  return (Object.keys(plain).length === 0 ? given : { ...given, ...plain }) as AdminClientOptions
}
