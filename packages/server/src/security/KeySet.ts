/**
 * The JSON Web Key Set that verifies tokens, loaded from a file or a URL. If a refresh fails, the last good keys stay
 * in use.
 */

import { codeOf, reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import type { JWTVerifyGetKey } from "jose"
import { textOfFile } from "../io/disk/FileText.ts"

export interface KeySetOptions {
  /** `https://…`, `http://…` or `file:…`. */
  readonly url: string
  readonly refreshMs: number
  readonly nowMs: () => number
  readonly warn: (message: string) => void
}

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

export const openKeySet = async ({ url, refreshMs, nowMs, warn }: KeySetOptions): Promise<JWTVerifyGetKey> => {
  const { createLocalJWKSet, createRemoteJWKSet } = await import("jose")
  let isFailing = false
  const failed = (error: unknown) => {
    if (!isFailing)
      warn(`The key set ${url} cannot be refreshed, so its last keys stay in use: ${describeKeyError(error, url)}`)
    isFailing = true
  }
  const address = new URL(url)
  if (address.protocol === "file:") {
    const read = textOfFile(address)
    let last: { readonly text: string; readonly keys: JWTVerifyGetKey } | undefined
    return (header, token) => {
      try {
        const text = read()
        if (last?.text !== text) last = { text, keys: createLocalJWKSet(JSON.parse(text)) }
        isFailing = false
      } catch (error) {
        if (last === undefined) throw error
        failed(error)
      }
      return last.keys(header, token)
    }
  }
  // Refreshes are scheduled below, so the library's cache never expires. The library still fetches the set itself if it
  // has no keys, or no key with a token's key id.
  const remote = createRemoteJWKSet(address, { cacheMaxAge: Number.POSITIVE_INFINITY })
  let dueMs = nowMs() + refreshMs
  const refresh = () =>
    remote.reload().then(
      () => {
        isFailing = false
        dueMs = nowMs() + refreshMs
      },
      (error: unknown) => {
        failed(error)
        dueMs = nowMs() + Math.min(refreshMs, RETRY_MS_MAX)
      }
    )
  return async (header, token) => {
    if (remote.jwks() !== undefined && dueMs <= nowMs()) {
      // Wait for the refresh, so that a revoked key is not accepted again. Do not wait if the last refresh failed,
      // because the key server may still be down.
      const refreshed = refresh()
      if (!isFailing) await refreshed
    }
    return remote(header, token)
  }
}
