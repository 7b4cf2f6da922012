import { once } from "node:events"
import { createServer } from "node:http"
import { text } from "node:stream/consumers"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { expect, it, onTestFinished } from "vitest"
import { BrokerProcess, freePort } from "../../../../../test/support/BrokerProcess.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { batchOf, createTopic, produce } from "../../../../../test/support/raw/Requests.ts"
import { sampleOf } from "../../../src/admin/otlp/Sample.ts"
import type { Recorded } from "../../../src/observe/Recorder.ts"

it("samples its share, and over the limit keeps late and early requests equally", () => {
  let responded = () => {}
  let request = 0
  const listen = (listener: unknown) => {
    responded = listener as () => void
    return () => {}
  }
  // The sampler never reads a row, so a number can identify the request.
  const sample = sampleOf({ listen, last: () => [request as unknown as Recorded] }, 0.1, new Prng(1))
  const among = (requests: number) => {
    for (request = 0; request < requests; request++) responded()
    return sample.drain().map(Number)
  }
  const crowded = among(100_000)
  expect(crowded).toHaveLength(1_000)
  expect(crowded.filter((one) => one >= 50_000).length).toBeCloseTo(500, -2)
  expect(among(3_000).length).toBeCloseTo(300, -2)
})

it("--otlp-sample 1 sends every request, and 2 is rejected", async () => {
  const REQUESTS = 400
  let spans = 0
  const port = await freePort()
  const collector = createServer(async (request, response) => {
    const body = await text(request).catch(() => "")
    spans += body.split("Produce orders").length - 1
    response.end()
  }).listen(port, "127.0.0.1")
  onTestFinished(() => void collector.close())
  await once(collector, "listening")
  const started = async (share: string) => {
    const args = ["--otlp-url", `http://127.0.0.1:${port}`, "--otlp-sample", share, "--admin-port", "0"]
    const broker = await BrokerProcess.make({ args })
    onTestFinished(() => broker.dispose())
    await broker.start()
    return broker
  }
  const peer = await Peer.connect((await started("1")).port)
  // The exporter is loaded while the node is already serving.
  await once(collector, "request")
  const topic = await createTopic(peer, "orders")
  for (let i = 0; i < REQUESTS; i++) await produce(peer, topic, batchOf(["paid"]))
  peer.end()
  await expect.poll(() => spans, { timeout: 20_000 }).toBeGreaterThanOrEqual(REQUESTS)
  await expect(started("2")).rejects.toThrow("a fraction from 0 to 1")
}, 120_000)
