/**
 * The JSON Web Key Set that verifies tokens, loaded from a file or a URL. If a refresh fails, the last good keys stay
 * in use.
 */

import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import type { ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import { codeOf, reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import type { JWTVerifyGetKey } from "jose"
import { textOfFile } from "../io/disk/FileText.ts"

export interface KeySetOptions {
  /** `https://…`, `http://…` or `file:…`. */
  readonly url: string
  readonly refreshMs: number
  readonly nowMs: () => number
  readonly after: (delayMs: number, callback: () => void) => void
  /** Called after each attempt to read the keys. After a failure, attempts repeat until one succeeds. */
  readonly onRead: (failure: KeySetFailure | undefined) => void
}

export type KeySetFailure = ReasonOf<NodeReason, "key-set-unavailable">

const RETRY_MS_MIN = 100
const RETRY_MS_MAX = 10_000

/** Describes an error. `fetch` gives the reason for a failure only in the error's cause. */
export const describeKeyError = (error: unknown, url: string): string => {
  const cause = typeof error === "object" && error !== null && "cause" in error ? error.cause : undefined
  if (!(cause instanceof Error)) return reasonOf(error)
  const isUntrusted = /CERT|ISSUER|LEAF_SIGNATURE/.test(codeOf(cause) ?? "")
  const remedy = isUntrusted
    ? ". Set NODE_EXTRA_CA_CERTS in the broker's environment to the CA file for that server"
    : ""
  return `the keys at ${url} cannot be read: ${reasonOf(cause)}${remedy}`
}

/** Returns a function that records the outcome of a read, and schedules `retry` after a failure. */
const makeOutcomes = ({ url, refreshMs, after, onRead }: KeySetOptions, retry: () => void) => {
  let isRetryScheduled = false
  return (failure?: { readonly error: unknown; readonly hasKeys: boolean }): void => {
    if (failure === undefined) return onRead(undefined)
    onRead({ _tag: "key-set-unavailable", url, hasKeys: failure.hasKeys, cause: describeKeyError(failure.error, url) })
    if (isRetryScheduled) return
    isRetryScheduled = true
    after(Math.max(RETRY_MS_MIN, Math.min(refreshMs, RETRY_MS_MAX)), () => {
      isRetryScheduled = false
      retry()
    })
  }
}

const openFile = async (options: KeySetOptions): Promise<JWTVerifyGetKey> => {
  const { createLocalJWKSet } = await import("jose")
  const read = textOfFile(new URL(options.url))
  let last: { readonly text: string; readonly keys: JWTVerifyGetKey } | undefined
  /** Returns the error if the file is unusable. */
  const refresh = (): unknown => {
    try {
      const text = read()
      if (last?.text !== text) last = { text, keys: createLocalJWKSet(JSON.parse(text)) }
      return ended()
    } catch (error) {
      rethrowAssertion(error)
      ended({ error, hasKeys: last !== undefined })
      return error
    }
  }
  const ended = makeOutcomes(options, refresh)
  return (header, token) => {
    const error = refresh()
    if (last === undefined) throw error
    return last.keys(header, token)
  }
}

const openRemote = async (options: KeySetOptions): Promise<JWTVerifyGetKey> => {
  const { createRemoteJWKSet } = await import("jose")
  const { url, refreshMs, nowMs } = options
  // Refreshes are scheduled below, so the library's cache never expires. The library still fetches the set itself if it
  // has no key with a token's key id.
  const remote = createRemoteJWKSet(new URL(url), { cacheMaxAge: Number.POSITIVE_INFINITY })
  const hasKeys = (): boolean => remote.jwks() !== undefined
  let dueMs = 0
  /** Returns the error if the keys cannot be fetched. */
  const refresh = (): Promise<unknown> =>
    remote.reload().then(
      () => {
        dueMs = nowMs() + refreshMs
        ended()
      },
      (error: unknown) => {
        // The key server may stay down, so logins do not wait for the retries.
        dueMs = Number.POSITIVE_INFINITY
        ended({ error, hasKeys: hasKeys() })
        return error
      }
    )
  const ended = makeOutcomes(options, refresh)
  return async (header, token) => {
    // Wait for the refresh, so that a revoked key is not accepted again.
    const error = !hasKeys() || dueMs <= nowMs() ? await refresh() : undefined
    if (!hasKeys()) throw error
    return remote(header, token)
  }
}

export const openKeySet = (options: KeySetOptions): Promise<JWTVerifyGetKey> =>
  new URL(options.url).protocol === "file:" ? openFile(options) : openRemote(options)
