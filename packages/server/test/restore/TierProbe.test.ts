import { rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { writeReport } from "@chronik-effect/transfer/archive/DamageReports.ts"
import { Losses } from "@chronik-effect/transfer/import/Losses.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { batchAt, HandMadeArchive, TIMELINE, topicOf } from "../../../transfer/test/import/HandMadeArchive.ts"
import { MemoryStore } from "../../../transfer/test/objects/MemoryStore.ts"
import { probeTiers } from "../../src/restore/TierProbe.ts"

it("finds missing and reported packs beyond its sample, and admits what it has not read", async () => {
  const store = new MemoryStore()
  const archive = new HandMadeArchive(store)
  for (let i = 0; i < 300; i++) await archive.add([topicOf("t")], [{ topicId: "t", batches: [batchAt([i])] }])
  const point = await archive.add([topicOf("t")])
  const log = point.catalog.logs[0]!
  const losses = new Losses(store, point, { skips: false, flag: "--skip", warn: (message) => expect.fail(message) })
  const probe = () => Effect.runPromise(probeTiers(store, TIMELINE, [log], losses))
  const range = rangeOf(TIMELINE, log, log.extents[290]!)
  const intact = store.objects.get(range.key)!
  const error = /Cannot read offsets 290 to 290 of t-0.*--skip/

  store.objects.delete(range.key)
  await expect(probe()).rejects.toThrow(error)
  store.objects.set(range.key, new Uint8Array(intact.length))
  expect(await probe()).toEqual({ damage: [], unreadBytes: (300 - 256) * intact.length })
  await Effect.runPromise(writeReport(store, TIMELINE, { ranges: [range], documents: [] }))
  await expect(probe()).rejects.toThrow(error)
  store.objects.set(range.key, intact)
  expect((await probe()).damage).toEqual([])
})
