import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Layer, Stream } from "effect"
import { FetchHttpClient } from "effect/http"
import { RpcClient, RpcSerialization } from "effect/rpc"
import { expect, it } from "vitest"
import { connectAdmin } from "../src/promises.ts"

it("gives the admin client a whole value, and stays below the line limit of a plain RPC client", async () => {
  const [topic, value] = ["large", '"'.repeat(9_000_000)]
  await using broker = await startBroker({ adminPort: 0, config: { "message.max.bytes": 10_000_000 } })
  await broker.produce(topic, { value })
  const protocol = RpcClient.layerProtocolHttp({ url: `http://${broker.admin}/rpc` }).pipe(
    Layer.provide([FetchHttpClient.layer, RpcSerialization.layerNdjson])
  )
  const [cut] = await Effect.flatMap(RpcClient.make(AdminRpcs), (client) =>
    Stream.runCollect(client.Records({ topic }))
  ).pipe(Effect.scoped, Effect.provide(protocol), Effect.runPromise)
  const lengths = [cut?.truncatedAt]
  for await (const whole of connectAdmin({ address: broker.admin! }).records({ topic }))
    lengths.push(whole.value?.length)
  expect(lengths).toEqual([65_536, value.length])
})
