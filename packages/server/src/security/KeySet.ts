/** The JSON Web Key Set that signs tokens, from a file or a URL. If it cannot be read again, the last good keys stay in use. */
import type { JWTVerifyGetKey } from "jose"
import { textOfFile } from "../io/FileText.ts"
import { codeOf, reasonOf } from "../io/Thrown.ts"

export interface KeySetOptions {
  /** `https://…`, `http://…` or `file:…`. */
  readonly url: string
  readonly refreshMs: number
  readonly nowMs: () => number
  readonly warn: (sentence: string) => void
}

const RETRY_MS_MAX = 10_000

/** `fetch` says why it has failed in the cause only. */
export const whyNot = (error: unknown, url: string): string => {
  const cause = typeof error === "object" && error !== null && "cause" in error ? error.cause : undefined
  if (!(cause instanceof Error)) return reasonOf(error)
  const isUntrusted = /CERT|ISSUER|LEAF_SIGNATURE/.test(codeOf(cause) ?? "")
  const remedy = isUntrusted ? ". Name the file of its authority in the broker's variable NODE_EXTRA_CA_CERTS" : ""
  return `the keys at ${url} cannot be read: ${reasonOf(cause)}${remedy}`
}

export const openKeySet = async ({ url, refreshMs, nowMs, warn }: KeySetOptions): Promise<JWTVerifyGetKey> => {
  const { createLocalJWKSet, createRemoteJWKSet } = await import("jose")
  let isFailing = false
  const failed = (error: unknown) => {
    if (!isFailing) warn(`The key set ${url} cannot be refreshed, so its last keys stay in use: ${whyNot(error, url)}`)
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
  // The library still fetches by itself when it has no keys, or none with a token's key id.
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
      // A login waits for the refresh, so that a withdrawn key is not accepted once more. During an outage it does not wait.
      const refreshed = refresh()
      if (!isFailing) await refreshed
    }
    return remote(header, token)
  }
}
