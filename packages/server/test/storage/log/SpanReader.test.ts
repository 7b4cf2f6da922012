import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { flushBelow } from "@chronik-effect/server/storage/flush/Portions.ts"
import { readSpan } from "@chronik-effect/server/storage/log/SpanReader.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import type { Lease } from "../../../src/io/net/Slabs.ts"
import { appendWaiting, ModelLog, makeBatch, openStream, readAll, SETTINGS, start } from "./PartitionStoreWorld.ts"

const filled = Effect.gen(function* () {
  const random = new Prng(1)
  const below = (limit: number) => random.uint32() % limit
  const clock = { micros: 0 }
  const world = yield* start({ ...new SimulatedDisk(1).service, sendsFiles: () => true, nowMicros: () => clock.micros })
  yield* Effect.addFinalizer(() => world.close)
  const store = openStream(world, 1, { ...SETTINGS, segmentBytes: 1_500_000 })
  const model = new ModelLog()
  world.flusher.start()
  for (let i = 0; i < 600; i++) {
    const batch = makeBatch({ records: 1 + below(4), bytes: below(below(3) === 0 ? 40_000 : 600) })
    model.add(yield* appendWaiting(world, store, batch))
  }
  yield* world.flusher.idle
  return { store, model, below, clock }
})

it.live("a span matches a read, whatever the offset and the limits", () =>
  Effect.gen(function* () {
    const { store, model, below } = yield* filled
    let spans = 0
    for (let i = 0, offset = 0; i < 1_000; i++) {
      const [{ end }, maxBytes] = [model.batches[below(600)]!, 100_000 + below(1_200_000)]
      const found = readSpan(store, offset, end, maxBytes)
      if (found !== undefined) {
        spans++
        const read = store.read(offset, end, maxBytes, true)
        const leases: Array<Lease> = [...read.leases]
        const sent = below(2) * below(found.bytes)
        expect([found.bytes, found.nextOffset]).toEqual([read.bytes, read.nextOffset])
        expect(
          Buffer.concat(found.span!.readRemainder(sent, leases)).equals(Buffer.concat(read.slices).subarray(sent))
        ).toBe(true)
        for (const lease of leases) lease.release()
      }
      offset = found?.nextOffset ?? below(model.end)
    }
    expect(spans).toBeGreaterThan(200)
    expect(store.context.buffers.leasedBytes).toBe(0)
  })
)

it.live("there is no span for unverified bytes, or for a while after a slow or failed read", () =>
  Effect.gen(function* () {
    const { store, model, clock } = yield* filled
    const span = () => readSpan(store, 0, model.end, 500_000)?.span
    const file = store.segments.files[0]!
    file.damaged("forgets what was verified")
    file.markVerified(0, 300_000)
    expect(span()).toBeUndefined()
    file.markVerified(0, file.size)
    store.context.pageCache.recordRead(-5_000)
    expect(span()).toBeUndefined()
    clock.micros = 100_000
    const found = span()!
    store.context.handles.get(file.logPath).truncate(1_000)
    expect(() => found.readRemainder(0, [])).toThrow("The file is damaged")
    expect(store.read(0, model.end, 500_000, true).cold).toBeDefined()
  })
)

it.live.each(["written", "verified"])("a span has no empty batch, if the bytes were %s by this process", (how) =>
  Effect.gen(function* () {
    const disk = { ...new SimulatedDisk(1).service, sendsFiles: () => true, nowMicros: () => 0 }
    const large = () => makeBatch({ records: 1, bytes: 100_000 })
    const write = Effect.fnUntraced(function* (batches: ReadonlyArray<Uint8Array>) {
      const world = yield* start(disk)
      const store = openStream(world, 1, { ...SETTINGS, segmentBytes: 1_500_000 })
      for (const batch of batches) yield* appendWaiting(world, store, batch)
      yield* flushBelow(store, () => store.logEndOffset)
      return { world, store }
    })
    const gapped = [large(), large(), fillerBatch(0, 1, 0), large(), large()]
    if (how === "verified") yield* (yield* write(gapped)).world.close
    const { world, store } = yield* write(how === "verified" ? [large()] : [...gapped, large()])
    yield* Effect.addFinalizer(() => world.close)
    if (how === "verified") yield* readAll(store, 0, 6, 1_000_000)
    expect([0, 1, 2, 3].map((offset) => readSpan(store, offset, 5, 1_000_000)?.nextOffset)).toEqual([
      undefined,
      undefined,
      undefined,
      5
    ])
  })
)
