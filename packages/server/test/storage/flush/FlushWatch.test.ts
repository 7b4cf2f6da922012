import { Effect } from "effect"
import { expect, it } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { FlushWatch } from "../../../src/storage/flush/FlushWatch.ts"
import { openStream, start } from "../log/PartitionStoreWorld.ts"

it("names a topic only while producers wait for a slow flush, and logs that once", async () => {
  const world = await Effect.runPromise(start(DiskMemory.make()))
  const store = openStream(world, 1)
  let [nowMs, isWaiting] = [0, true]
  const logged: Array<string> = []
  const watch = new FlushWatch(
    () => nowMs,
    () => isWaiting,
    (message) => logged.push(message)
  )
  const at = (ms: number, waits: boolean) => {
    ;[nowMs, isWaiting] = [ms, waits]
    watch.check()
    return watch.conditions()
  }
  const reason = { _tag: "writes-wait-for-flush", topic: store.identity.topic }
  const steps = Effect.sync(() => [at(2_999, true), at(3_000, false), at(3_000, true), at(9_000, true)])
  expect(Effect.runSync(watch.during(store, steps))).toEqual([[], [], [reason], [reason]])
  expect(at(9_000, true), "after the flush").toEqual([])
  watch.restart()
  expect(Effect.runSync(watch.during(store, Effect.sync(watch.conditions))), "after a release").toEqual([])
  expect(logged).toEqual([expect.stringContaining(store.identity.topic)])
  await Effect.runPromise(world.close)
})
