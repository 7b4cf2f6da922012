/** A running node agrees with the data from which the reference pages are generated. */

import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, beforeAll, expect, it } from "vitest"
import { declaredMetrics } from "../reference/metrics.ts"
import { Peer } from "../support/raw/Peer.ts"

let broker: EmbeddedBroker
beforeAll(async () => {
  broker = await startEmbedded({ adminPort: 0 })
})
afterAll(() => broker.close())

it("advertises the APIs and versions of the Kafka API reference", async () => {
  using peer = await Peer.connect(broker.port)
  const { apiKeys } = await peer.call(ApiVersionsApi, 0, {})
  expect(apiKeys).toEqual(
    Array.from(apis.values(), ({ key, minVersion, maxVersion }) => ({ apiKey: key, minVersion, maxVersion }))
  )
})

it("serves only metrics that the metrics reference lists, with the same type, help and labels", async () => {
  const admin = connectAdmin({ address: broker.admin })
  await admin.createTopic({ topic: "orders" })
  await admin.produce({ topic: "orders", records: [{ value: "a" }] })
  const { metrics } = await admin.metrics()
  const declared = new Map(declaredMetrics().map((metric) => [metric.name, metric]))
  expect(metrics).not.toEqual([])
  for (const { name, kind, help, samples } of metrics) {
    expect(declared.get(name), name).toMatchObject({ kind, help })
    for (const { labels } of samples) expect([...declared.get(name)!.labels.keys()], name).toEqual(Object.keys(labels))
  }
})
