/** What idle workers ask of their brokers. */

import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"
import { range, setUp } from "./Fixture.ts"

it("the workers of a queue share one look for their topics, and poll for more than a second", async () => {
  await using broker = await startBroker({ waitTimeout: 60_000 })
  await using queue = (await setUp(broker)).queue
  for (const index of range(3)) await queue.work(`jobs-${index}`, () => {})
  await broker.waitForRequest({ api: "Metadata", where: ({ request }) => request?.topics?.length === 3 * 4 })
  await broker.waitForRequest({ api: "ShareFetch", where: ({ request }) => (request?.maxWaitMs ?? 0) > 1_000 })
  expect(new Set(broker.requests({ api: "ShareGroupHeartbeat" }).map(({ connection }) => connection)).size).toBe(3)
})

it("a worker with one slot watches three leaders, and stops without their responses", async () => {
  await using cluster = await startCluster()
  const t = await setUp(cluster)
  await t.create(3)
  await t.work()
  const watches = () => cluster.requests({ api: "Fetch", topic: t.topic })
  await expect.poll(() => new Set(watches().map(({ connection, node }) => `${node} ${connection}`)).size).toBe(3)
  await t.send(...range(3))
  await t.untilConfirmed(...range(3).map((value) => `accept ${value}#1`))
  expect(watches().filter(({ request }) => request!.maxWaitMs < 2_000)).toEqual([])
  using gate = cluster.faults.on("Fetch", { topic: t.topic }).hold()
  await gate.waitUntilHeld()
  await t.queue.close()
  expect(t.codes()).toEqual([])
})

it("an idle worker's stop ends its fetch, so a job that is sent next has its first attempt elsewhere", async () => {
  await using broker = await startBroker({ waitTimeout: 60_000 })
  const t = await setUp(broker)
  const worker = await t.work()
  const fetches = () => broker.requests({ api: "ShareFetch" })
  const isWaiting = () => fetches().at(-1)?.outcome === "pending" && fetches().at(-1)!.request.maxWaitMs > 1_000
  await expect.poll(isWaiting).toBe(true)
  using gate = broker.faults.on("ShareAcknowledge").after().hold()
  const stopped = worker.stop()
  // The first acknowledgement is not the one that closes the session, which could only follow the fetch.
  expect((await gate.waitUntilHeld()).request).toMatchObject({ topics: [], shareSessionEpoch: fetches().length })
  await t.send("a")
  gate.open()
  await stopped
  expect(fetches().at(-1)!.response?.responses).toEqual([])
  await t.work()
  await t.untilConfirmed("accept a#1")
  expect(t.errors).toEqual([])
})
