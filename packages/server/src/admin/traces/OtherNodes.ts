/**
 * The other nodes of the cluster, asked at their admin ports for their part in a trace, with this node's key.
 *
 * Who has no port that can be reached from here, or does not answer soon, leaves its part out: a trace is then shorter, not late.
 */
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect, Layer, type Scope } from "effect"
import { FetchHttpClient, HttpClient, HttpClientRequest } from "effect/http"
import { RpcClient, type RpcClientError, type RpcGroup, RpcSerialization } from "effect/rpc"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { ADMIN_LISTENER } from "../../network/AdminPort.ts"

/** The first question makes both nodes load what answers it. */
const PATIENCE_MS = 2_000

export type NodeClient = RpcClient.RpcClient<RpcGroup.Rpcs<typeof AdminRpcs>, RpcClientError.RpcClientError>

/** Fails, for whatever reason, when the node has nothing to say. */
export type AskNode = <A, E>(
  node: number,
  call: (client: NodeClient) => Effect.Effect<A, E>,
  /** 2 where that node asks others in turn: its answer must not be given up while it waits for one that is away. */
  hops?: number
) => Effect.Effect<A | undefined>

export const makeAskNode = Effect.gen(function* () {
  const { admin } = yield* NodeConfig
  const { image } = yield* MetadataStore
  const key = typeof admin === "object" && admin.key !== undefined ? new TextDecoder().decode(admin.key) : undefined
  const connect = (url: string): Effect.Effect<NodeClient, never, Scope.Scope> =>
    RpcClient.make(AdminRpcs).pipe(
      Effect.provide(
        RpcClient.layerProtocolHttp({
          url,
          transformClient: HttpClient.mapRequest((request) =>
            key === undefined ? request : HttpClientRequest.bearerToken(request, key)
          )
        }).pipe(Layer.provide([FetchHttpClient.layer, RpcSerialization.layerNdjson]))
      )
    )
  const ask: AskNode = (node, call, hops = 1) => {
    const endpoint = image()
      .brokers.get(node)
      ?.endpoints.find(({ listener }) => listener === ADMIN_LISTENER)
    if (endpoint === undefined) return Effect.succeed(undefined)
    const host = endpoint.host.includes(":") ? `[${endpoint.host}]` : endpoint.host
    return connect(`http://${host}:${endpoint.port}/rpc`).pipe(
      Effect.flatMap(call),
      Effect.scoped,
      Effect.timeout(hops * PATIENCE_MS),
      Effect.catchCause((cause) =>
        Effect.as(Effect.logDebug(`Node ${node} did not tell its part of a trace`, cause), undefined)
      )
    )
  }
  return ask
})
