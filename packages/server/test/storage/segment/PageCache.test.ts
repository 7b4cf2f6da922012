import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { appendWaiting, makeBatch, openStream, readAll, SETTINGS, start } from "../log/PartitionStoreWorld.ts"

const WARM_BYTES = 250_000

const replica = (role: { isLeader?: boolean; compacts?: boolean; directBytesMin?: number; canEvict?: boolean }) =>
  Effect.gen(function* () {
    const { service } = new SimulatedDisk(1)
    const evictions: Array<number> = []
    const evict = (start: number, end: number): boolean => role.canEvict !== false && evictions.push(end - start) > 0
    const open: typeof service.open = (path, mode) => Object.assign(service.open(path, mode), { evict })
    const world = yield* start({ ...service, open, nowMicros: () => 0 }, { ...role, warmBytes: WARM_BYTES })
    yield* Effect.addFinalizer(() => world.close)
    const store = openStream(world, 1, { ...SETTINGS, segmentBytes: 1e7, compacts: role.compacts === true })
    store.listen({ isLeader: () => role.isLeader === true })
    world.flusher.start()
    const batches: Array<Uint8Array> = []
    const write100Kb = Effect.gen(function* () {
      for (let i = 0; i < 5; i++)
        batches.push(yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 20_000 })))
      yield* world.flusher.flushNow(store, store.logEndOffset)
    })
    return { store, evictions, batches, write100Kb }
  })

it.live.each([
  ["a flush", 1e6],
  ["a direct write", 10_000]
] as const)("a follower evicts whole pages after %s, and reads them in the thread pool", ([, directBytesMin]) =>
  Effect.gen(function* () {
    const { store, evictions, batches, write100Kb } = yield* replica({ directBytesMin })
    yield* write100Kb
    expect(evictions).toEqual([65_536])
    expect(store.read(0, 5, 1e6, true).cold).toBeDefined()
    expect(store.read(4, 5, 1e6, true).cold).toBeUndefined()
    expect(Buffer.compare(yield* readAll(store, 0, 5, 1e6), concatBytes(batches))).toBe(0)
  })
)

it.live.each([
  ["on a leader", { isLeader: true }],
  ["on a leader that writes directly", { isLeader: true, directBytesMin: 10_000 }],
  ["in a compacted log", { compacts: true }],
  ["if the platform cannot evict", { canEvict: false }]
] as const)("new data stays cached %s", ([, role]) =>
  Effect.gen(function* () {
    const { store, evictions, write100Kb } = yield* replica(role)
    yield* write100Kb
    expect(evictions).toEqual([])
    expect(store.read(0, 5, 1e6, true).cold).toBeUndefined()
  })
)

it.live("a consumer keeps a follower's data cached for a while, but a scrub does not", () =>
  Effect.gen(function* () {
    const { store, evictions, write100Kb } = yield* replica({})
    store.read(0, 0, 1e6, true)
    yield* write100Kb
    yield* write100Kb
    expect(evictions).toEqual([])
    store.read(0, 0, 1e6, true, true)
    yield* write100Kb
    expect(evictions).toEqual([262_144])
  })
)

it.live.each([1e6, 10_000])("a former leader does not evict its whole file (direct writes from %i)", (directBytesMin) =>
  Effect.gen(function* () {
    const role = { isLeader: true, directBytesMin }
    const { evictions, write100Kb } = yield* replica(role)
    for (let i = 0; i < 21; i++) yield* write100Kb
    role.isLeader = false
    yield* write100Kb
    expect(evictions).toEqual([65_536])
  })
)
