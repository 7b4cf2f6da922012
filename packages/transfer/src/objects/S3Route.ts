/**
 * Chooses between the proxy and a direct connection. Many hosts have proxy variables for the internet, and a store that the proxy
 * cannot reach. So both routes are tried until the store has responded on one. That route then stays, even if it fails.
 */

import type { HttpPool, Transfer, Transferred } from "@chronik-effect/platform/http/HttpPool.ts"
import { type HttpProxy, proxyFor, type Variables } from "@chronik-effect/platform/http/HttpProxy.ts"
import { Effect, Logger, Result } from "effect"
import { type S3Failure, transferFailure } from "./S3Failure.ts"

export type Route = (transfer: Transfer) => Effect.Effect<Transferred, S3Failure>

/** Keeps the warning out of a command's result. */
export const warn = (message: string): Effect.Effect<void> =>
  Effect.provideService(Effect.logWarning(message), Logger.LogToStderr, true)

const isFromStore = ({ status, headers, body }: Transferred): boolean =>
  "etag" in headers ||
  status === 204 ||
  /<(Code|ListBucketResult|DeleteResult)\b/.test(body.toString("latin1", 0, 1024))

export const makeRoute = (pool: HttpPool, variables: Variables): Route => {
  let usesProxy: boolean | undefined
  const direct: Route = (transfer) => Effect.mapError(pool(transfer), ({ code }) => transferFailure(code))
  const through = (transfer: Transfer, { url, variable }: HttpProxy): ReturnType<Route> => {
    if (url === undefined) {
      return Effect.fail({ reason: "rejected", code: "", text: `${variable} must be an HTTP or HTTPS URL.` })
    }
    return direct({ ...transfer, proxy: url }).pipe(
      Effect.filterOrFail(
        (response) => ![403, 407, 502, 503, 504].includes(response.status) || isFromStore(response),
        ({ status }) => transferFailure(`proxy-${status}`)
      ),
      Effect.mapError((failure) => ({
        ...failure,
        text: `${failure.text} The request used the proxy in ${variable}. To connect directly, add the host to NO_PROXY.`
      }))
    )
  }
  return Effect.fnUntraced(function* (transfer) {
    const proxy = usesProxy === false ? undefined : proxyFor(transfer.origin, variables)
    if (proxy === undefined) return yield* direct(transfer)
    if (usesProxy) return yield* through(transfer, proxy)
    let first: Result.Result<Transferred, S3Failure> | undefined
    for (const isProxied of [proxy.isPreferred, !proxy.isPreferred]) {
      const result = yield* Effect.result(isProxied ? through(transfer, proxy) : direct(transfer))
      first ??= result
      if (Result.isFailure(result) || !isFromStore(result.success)) continue
      const isBypassed = usesProxy === undefined && proxy.isPreferred && !isProxied
      usesProxy ??= isProxied
      if (isBypassed) {
        yield* warn(
          `The proxy in ${proxy.variable} does not reach ${transfer.origin}, so requests go there directly. Correct the proxy, or add the host to NO_PROXY.`
        )
      }
      return result.success
    }
    return yield* Effect.fromResult(first!)
  })
}
