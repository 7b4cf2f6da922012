/** A source that no longer has a tombstone which was copied. */
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { afterAll, expect, it } from "vitest"
import { cutOver, startMirror } from "./Commands.ts"
import { batch, oddSource, TIME } from "./OddSource.ts"
import { startPair } from "./Pair.ts"

const pair = await startPair()
afterAll(pair.close)

const value = batch(0, "a")
/** They put the value below the offsets that a cutover compares again. */
const others = batch(1, "bcdefghijklmnopqrst")
const tombstone = buildBatch([{ key: utf8Bytes("a"), value: null, timestamp: TIME }], { baseOffset: 20 })

const cutOverWith = async (topic: string, ...batches: Array<Uint8Array>) => {
  const log = { end: 21, batches: [value, others, tombstone] }
  const mirror = await oddSource(pair, topic, log, { "cleanup.policy": "compact" })
  await using running = startMirror(mirror)
  await running.caughtUp()
  await running.stop()
  Object.assign(log, { end: 22, batches })
  return cutOver(mirror)
}

it("refuses if the source still has the deleted value", () =>
  expect(cutOverWith("lost", value, others, batch(21, "z"))).rejects.toThrow("offset 20 on only one side"))

it("accepts a source that has compacted the value too", () =>
  expect(cutOverWith("compacted", others, batch(21, "z"))).resolves.toMatchObject({ partitions: 1 }))
