import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Exit } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { recoveredOf, startNode, turns, type WalNode, write } from "./WalHarness.ts"

/**
 * The expected WAL content: its records in order, how many at the front may be gone, and how many were reported
 * durable.
 */
class Truth {
  reserved: Array<number> = []
  releasable = 0
  durable = 0
  next = 1

  check(recovered: ReadonlyArray<number>, at: string): void {
    const from = recovered.length === 0 ? this.reserved.length : this.reserved.indexOf(recovered[0]!)
    expect(recovered, at).toEqual(this.reserved.slice(from, from + recovered.length))
    if (recovered.length === 0) expect(this.durable, at).toBeLessThanOrEqual(this.releasable)
    else {
      expect(from, at).toBeLessThanOrEqual(this.releasable)
      expect(from + recovered.length, at).toBeGreaterThanOrEqual(this.durable)
    }
    this.reserved = [...recovered]
    this.durable = recovered.length
    this.releasable = 0
  }
}

/** One process run: recovers, checks, writes in rounds, and releases some sealed segments. */
const live = Effect.fnUntraced(function* (disk: SimulatedDisk, truth: Truth, random: Prng, rounds: number, at: string) {
  const started = yield* Effect.exit(startNode(disk.service, { segmentsMax: 5 }))
  if (Exit.isFailure(started)) {
    if (disk.alive) throw new Error(`${at}: the log could not be opened: ${started.cause}`)
    return
  }
  const node: WalNode = started.value
  if (!disk.alive) return yield* node.close
  truth.check(recoveredOf(node), at)
  const held = truth.reserved.length
  let place = truth.reserved.length
  const startOf = new Map<number, number>()
  for (let round = 0; round < rounds && disk.alive; round++) {
    for (let i = random.between(1, 4); i > 0; i--) {
      const number = truth.next
      const kind = random.chance(0.7) ? WalRecordKind.Batch : WalRecordKind.Metadata
      if (!write(node, number, random.pick([20, 200, 900, 3000]), kind)) break
      const head = node.wal.segments().at(-1)!.sequence
      if (!startOf.has(head)) startOf.set(head, place)
      truth.next++
      truth.reserved.push(number)
      place++
    }
    yield* turns(random.between(1, 3))
    truth.durable = Math.max(truth.durable, held + node.notified.length)
    for (const segment of node.wal.segments()) {
      if (!segment.sealed || !disk.alive || !random.chance(0.5)) continue
      // Segments are recycled lowest first, so everything before the next segment's first record may be gone.
      truth.releasable = Math.max(truth.releasable, releasableBefore(node, segment.sequence, startOf, held))
      node.wal.release(segment.sequence)
    }
  }
  truth.durable = Math.max(truth.durable, held + node.notified.length)
  expect(node.notified, at).toEqual(truth.reserved.slice(held, held + node.notified.length))
  yield* node.close
})

const releasableBefore = (node: WalNode, sequence: number, startOf: Map<number, number>, held: number) => {
  const following = node.wal.segments().find((segment) => segment.sequence > sequence)
  return (following === undefined ? undefined : startOf.get(following.sequence)) ?? held
}

const survivorOf = (disk: SimulatedDisk, seed: number, kernelDies: boolean) =>
  kernelDies ? disk.crash("uneven", seed) : disk.crash("killed", seed)

it.effect(
  "every acknowledged WAL record survives a crash at every boundary of a run with two group commits, in order, once",
  () =>
    Effect.gen(function* () {
      const measure = new SimulatedDisk(1)
      yield* live(measure, new Truth(), new Prng(1), 30, "measure")
      expect(measure.operations).toBeGreaterThan(100)
      expect(measure.mostSyncs).toBeGreaterThanOrEqual(2)
      for (let boundary = 1; boundary <= measure.operations; boundary++) {
        for (const kernelDies of [true, false]) {
          const at = `crash at operation ${boundary}${kernelDies ? "" : " of the process only"}`
          const disk = new SimulatedDisk(1)
          const truth = new Truth()
          let survivor: SimulatedDisk | undefined
          disk.onOperation = () => {
            if (disk.operations === boundary) survivor = survivorOf(disk, boundary, kernelDies)
          }
          yield* live(disk, truth, new Prng(1), 30, at)
          if (survivor === undefined) continue
          yield* live(survivor, truth, new Prng(2), 3, at)
          yield* live(survivor.crash("uneven", boundary), truth, new Prng(3), 1, `${at}, and again`)
        }
      }
    })
)

it.effect("many runs with crashes anywhere, even during recovery, lose nothing and resurrect nothing", () =>
  Effect.gen(function* () {
    for (let seed = 1; seed <= 60; seed++) {
      const random = new Prng(seed)
      const truth = new Truth()
      let disk = new SimulatedDisk(seed)
      for (let life = 1; life <= 6; life++) {
        const at = `seed ${seed}, life ${life}`
        const boundary = random.chance(0.3) ? random.between(1, 12) : random.between(1, 120)
        const kernelDies = random.chance(0.7)
        let survivor: SimulatedDisk | undefined
        const current = disk
        current.onOperation = () => {
          if (current.operations === boundary) survivor = survivorOf(current, seed * 100 + life, kernelDies)
        }
        yield* live(current, truth, random, random.between(5, 30), at)
        disk = survivor ?? current.crash("uneven", seed * 100 + life)
      }
      yield* live(disk, truth, random, 2, `seed ${seed}, last life`)
    }
  })
)
