import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { type MigrationStep, migrate } from "@chronik-effect/server/storage/directory/Migration.ts"
import { FORMAT_OLDEST, openNodeFile, writeNodeFile } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { Disk } from "../../../src/io/disk/Disk.ts"
import { make } from "../../../src/io/disk/DiskMemory.ts"

const open = openNodeFile("/data", { nodeId: 1 })

/** Creates two steps. The steps in `failing` fail. */
const stepsTo = (ran: Array<number>, failing: ReadonlySet<number> = new Set()): ReadonlyArray<MigrationStep<never>> =>
  Array.from({ length: 2 }, (_, i) => FORMAT_OLDEST + i).map((from) => ({
    from,
    what: "something moves",
    run: Effect.suspend(() => {
      ran.push(from)
      return failing.has(from) ? Effect.fail(new Error("the disk is full")) : Effect.void
    })
  }))

it.effect("a directory goes through the steps that it lacks, in order, each until it succeeds, and never again", () =>
  Effect.gen(function* () {
    yield* writeNodeFile("/data", { ...(yield* open), format: FORMAT_OLDEST })
    const ran: Array<number> = []
    const last = FORMAT_OLDEST + 1
    const error = yield* Effect.flip(migrate("/data", yield* open, stepsTo(ran, new Set([last]))))
    expect(error.message).toContain(
      `Cannot upgrade the data directory /data from format ${last} to ${last + 1}: the disk is full.`
    )
    expect(yield* open).toMatchObject({ format: FORMAT_BASE, upgradingFrom: last })
    yield* migrate("/data", yield* open, stepsTo(ran))
    const held = yield* open
    expect(held).toMatchObject({ format: FORMAT_BASE, incarnation: 5 })
    expect(held.upgradingFrom).toBeUndefined()
    yield* migrate("/data", held, stepsTo(ran))
    expect(ran).toEqual([...stepsTo([]).map(({ from }) => from), last])
  }).pipe(Effect.provideService(Disk, make()))
)
