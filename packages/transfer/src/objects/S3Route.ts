/** Sends a request directly or through the proxy, and tells the proxy's failures from the store's. */

import type { HttpPool, Transfer, Transferred } from "@chronik-effect/platform/http/HttpPool.ts"
import { proxyFor, type Variables } from "@chronik-effect/platform/http/HttpProxy.ts"
import { Effect } from "effect"
import { type S3Failure, transferFailure } from "./S3Failure.ts"

export type Route = (transfer: Transfer) => Effect.Effect<Transferred, S3Failure>

/** The statuses with which proxies reject a request, or report that they cannot reach a host. */
const PROXY_STATUSES = new Set([403, 404, 407, 500, 502, 503, 504])

const isFromProxy = ({ status, body }: Transferred): boolean =>
  PROXY_STATUSES.has(status) && !/<Code\b/.test(body.toString("latin1", 0, 1024))

export const makeRoute = (pool: HttpPool, variables: Variables): Route => {
  const send: Route = (transfer) => Effect.mapError(pool(transfer), ({ code }) => transferFailure(code))
  return (transfer) => {
    const proxy = proxyFor(transfer.origin, variables)
    if (proxy === undefined) return send(transfer)
    const { url, variable } = proxy
    const bypass = (): string => `To connect directly, add ${new URL(transfer.origin).hostname} to NO_PROXY.`
    if (url === undefined) {
      const text = `${variable} must be an HTTP or HTTPS URL, with special characters in its password percent-encoded. ${bypass()}`
      return Effect.fail({ reason: "rejected", code: "", text })
    }
    return send({ ...transfer, proxy: url }).pipe(
      Effect.filterOrFail(
        (response) => !isFromProxy(response),
        ({ status }) => transferFailure(`proxy-${status}`)
      ),
      Effect.mapError((failure) => ({
        ...failure,
        text: `${failure.text} The request used the proxy ${url.host} from ${variable}. ${bypass()}`
      }))
    )
  }
}
