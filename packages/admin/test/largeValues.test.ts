import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Layer, Stream } from "effect"
import { FetchHttpClient } from "effect/http"
import { RpcClient, RpcSerialization } from "effect/rpc"
import { expect, it } from "vitest"
import { Peer } from "../../../test/support/raw/Peer.ts"
import { batchOf, createTopic, produce } from "../../../test/support/raw/Requests.ts"
import { connectAdmin } from "../src/promises.ts"

const topic = "large"

it("gives whole values to the admin client and over plain HTTP", async () => {
  const value = '"'.repeat(9_000_000)
  await using broker = await startBroker({ adminPort: 0, config: { "message.max.bytes": 10_000_000 } })
  await broker.produce(topic, { value })
  const rows = await Array.fromAsync(connectAdmin({ address: broker.admin! }).records({ topic }))
  rows.push(JSON.parse(await (await fetch(`http://${broker.admin}/api/Records?topic=${topic}`)).text()))
  expect(rows.map((row) => row.value?.length)).toEqual([value.length, value.length])
})

it("stays below the line limit of a plain RPC client if one fetch has many large values", async () => {
  const value = '"'.repeat(1_000_000)
  await using broker = await startBroker({ adminPort: 0, config: { "message.max.bytes": 16_000_000 } })
  const peer = await Peer.connect(broker.port)
  await produce(peer, await createTopic(peer, topic), batchOf(Array(12).fill(value)))
  peer.end()
  const protocol = RpcClient.layerProtocolHttp({ url: `http://${broker.admin}/rpc` }).pipe(
    Layer.provide([FetchHttpClient.layer, RpcSerialization.layerNdjson])
  )
  const rows = await Effect.flatMap(RpcClient.make(AdminRpcs), (client) =>
    Stream.runCollect(client.Records({ topic }))
  ).pipe(Effect.scoped, Effect.provide(protocol), Effect.runPromise)
  expect(rows.map((row) => row.value?.length)).toEqual(Array(12).fill(value.length))
})
