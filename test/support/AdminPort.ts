/** Requests to a node's admin port, as curl or a browser would send them. */
import * as http from "node:http"
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { Effect, Layer } from "effect"
import { FetchHttpClient } from "effect/http"
import { RpcClient, type RpcClientError, RpcSerialization } from "effect/rpc"

export interface Response {
  readonly status: number
  readonly headers: http.IncomingHttpHeaders
  readonly text: string
  readonly json: unknown
}

export interface Asked {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array
}

/** Avoids `fetch`, which does not let the caller choose `Host` and `Origin`. */
export const ask = (node: RunningNode, path: string, { method, headers, body }: Asked = {}): Promise<Response> =>
  new Promise((resolve, reject) => {
    const { host, port } = node.report.admin!
    const request = http.request({ host, port, path, method: method ?? "GET", headers, agent: false }, (response) => {
      let text = ""
      response.on("data", (chunk) => {
        text += chunk
      })
      response.on("error", reject)
      response.on("end", () => {
        const isJson = response.headers["content-type"]?.startsWith("application/json")
        const json: unknown = isJson === true && method !== "HEAD" ? JSON.parse(text) : undefined
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text, json })
      })
    })
    request.on("error", reject)
    request.end(body)
  })

export const call = (node: RunningNode, tag: string, payload: unknown): Promise<Response> =>
  ask(node, `/api/${tag}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(payload)
  })

export type AdminRpcClient = RpcClient.FromGroup<typeof AdminRpcs, RpcClientError.RpcClientError>

/** Runs calls with Effect's own RPC client. */
export const overRpc = <A, E>(node: RunningNode, use: (client: AdminRpcClient) => Effect.Effect<A, E>): Promise<A> => {
  const { host, port } = node.report.admin!
  const protocol = RpcClient.layerProtocolHttp({ url: `http://${host}:${port}/rpc` }).pipe(
    Layer.provide([FetchHttpClient.layer, RpcSerialization.layerNdjson])
  )
  return Effect.flatMap(RpcClient.make(AdminRpcs), use).pipe(Effect.scoped, Effect.provide(protocol), Effect.runPromise)
}
