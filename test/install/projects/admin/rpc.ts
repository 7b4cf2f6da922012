import { AdminRpcs } from "chronik-effect/admin"
import { Effect, Layer } from "effect"
import { FetchHttpClient } from "effect/http"
import { RpcClient, RpcSerialization } from "effect/rpc"

const url = `http://${process.env.CHRONIK_ADMIN ?? "127.0.0.1:9094"}/rpc`
const protocol = RpcClient.layerProtocolHttp({ url }).pipe(
  Layer.provide([FetchHttpClient.layer, RpcSerialization.layerNdjson])
)
const program = Effect.gen(function* () {
  const client = yield* RpcClient.make(AdminRpcs)
  return yield* client.Topics({ search: "ord" })
})
console.log(await Effect.runPromise(program.pipe(Effect.scoped, Effect.provide(protocol))))
