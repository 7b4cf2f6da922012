import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { startNode, turns, until, write } from "./WalHarness.ts"

const afterBurst = Effect.fnUntraced(function* (usableBytes: number) {
  const space = () => ({ totalBytes: 1e12, usableBytes })
  const node = yield* startNode({ ...new SimulatedDisk(1).service, space }, { segmentsMax: 32 })
  yield* Effect.addFinalizer(() => node.close)
  while (node.wal.segments().length < 12) if (!write(node, 1, 3_000)) yield* node.wal.awaitSpace
  yield* node.wal.awaitDurable
  for (const { sequence, sealed } of node.wal.segments()) if (sealed) node.wal.release(sequence)
  yield* until("all are recycled", () => node.wal.segments().length === 1)
  yield* turns(30)
  return () => node.wal.stats().freeSegments
})

it.effect("the files of a burst are kept for the next one, until a minute has been quiet", () =>
  Effect.gen(function* () {
    const free = yield* afterBurst(1e12)
    expect(free()).toBeGreaterThan(8)
    yield* TestClock.adjust("1 minute")
    yield* until("the surplus is gone", () => free() === 3)
  })
)

it.effect("but not on a disk with little space", () => Effect.map(afterBurst(6e6), (free) => expect(free()).toBe(3)))
