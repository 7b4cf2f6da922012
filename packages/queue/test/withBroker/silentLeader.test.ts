import { startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"
import { range, setUp } from "./Fixture.ts"

it("a worker with one slot runs another leader's job while a silent leader owes a confirmation", async () => {
  await using cluster = await startCluster()
  const t = await setUp(cluster, { requestTimeoutMs: 3_600_000 })
  await t.create(3)
  await t.send(...range(3))
  using gate = cluster.faults.on("ShareAcknowledge", { topic: t.topic }).hold()
  await t.work()
  await t.untilStarted(2)
  expect(t.confirmed).toEqual([])
  gate.open()
  await t.untilConfirmed(...range(3).map((value) => `accept ${value}#1`))
  await t.queue.close()
  expect(t.errors).toEqual([])
})
