/**
 * `clock.json` keeps the jumps of the wall clock across restarts, as `{ savedMs, jumps: [{ toMs, byMs, wasRunning }] }`.
 * It exists only after a jump. Without it, a second start with a wrong clock would trust the time of the first.
 */

import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import type { Jump } from "@chronik-effect/core/log/ClockJumps.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Clock, Effect, Layer } from "effect"
import { makeWallClock, WallClock } from "../../actor/WallClock.ts"
import { Disk, DiskError, readWhole, writeWhole } from "../../io/disk/Disk.ts"
import { NodeIdentity } from "./NodeIdentity.ts"

export const CLOCK_FILE = "clock.json"
const RETRY_MS = 60_000

interface ClockFile {
  readonly savedMs: number
  readonly jumps: ReadonlyArray<Jump>
}

/** Throws `DiskError`. */
export const writeClockFile = (disk: Disk["Service"], directory: string, file: ClockFile): void =>
  writeWhole(disk, directory, CLOCK_FILE, utf8Bytes(`${JSON.stringify(file)}\n`))

const isJump = (jump: Jump | null): boolean =>
  jump !== null && Number.isFinite(jump.toMs) && Number.isFinite(jump.byMs) && jump.byMs > 0

/** Throws `DiskError`, or a `SyntaxError` if the file is damaged. */
const readClockFile = (disk: Disk["Service"], path: string): ClockFile => {
  if (!disk.exists(path)) return { savedMs: 0, jumps: [] }
  const file: ClockFile | null = JSON.parse(utf8Text(readWhole(disk, path)))
  if (file !== null && Number.isFinite(file.savedMs) && Array.isArray(file.jumps) && file.jumps.every(isJump))
    return file
  throw new SyntaxError("A field is missing or invalid.")
}

/** Returns undefined if the file is unusable. */
const loadClockFile = (disk: Disk["Service"], path: string): Effect.Effect<ClockFile | undefined> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(readClockFile(disk, path))
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof SyntaxError)) throw error
      const warning = `Cannot read ${path}, so the node doubts its clock. ${error.message}`
      return Effect.as(Effect.logWarning(warning), undefined)
    }
  })

/** Throws `DiskError`. Accepting the time must work on a full disk, and a missing file also means "no jumps". */
const storeClockFile = (disk: Disk["Service"], directory: string, file: ClockFile): void => {
  try {
    writeClockFile(disk, directory, file)
  } catch (error) {
    if (!(error instanceof DiskError) || file.jumps.length > 0) throw error
    disk.remove(disk.join(directory, CLOCK_FILE))
    disk.syncDirectory(directory)
  }
}

const make = Effect.fnUntraced(function* (directory: string, lastWriteMs: number | undefined) {
  const disk = yield* Disk
  const clock = yield* Clock.Clock
  const { lockLost } = yield* NodeIdentity
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const file = yield* loadClockFile(disk, disk.join(directory, CLOCK_FILE))
  let saved = file?.jumps
  let failed: { readonly jumps: ReadonlyArray<Jump>; readonly retryAtMs: number } | undefined
  const save = (jumps: ReadonlyArray<Jump>): boolean => {
    if (jumps === saved) return true
    if (lockLost() !== undefined || (failed?.jumps === jumps && monotonicMsOf(clock) < failed.retryAtMs)) return false
    try {
      storeClockFile(disk, directory, { savedMs: clock.currentTimeMillisUnsafe(), jumps })
      saved = jumps
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      failed = { jumps, retryAtMs: monotonicMsOf(clock) + RETRY_MS }
      run(
        Effect.logWarning(`Cannot store the jumps of the clock. Check the clock before you restart. ${error.message}`)
      )
    }
    return jumps === saved
  }
  const lastRunMs = Math.max(lastWriteMs ?? clock.currentTimeMillisUnsafe(), file?.savedMs ?? 0)
  const wallClock = makeWallClock(clock, { lastRunMs, jumps: file?.jumps, save })
  yield* Effect.acquireRelease(Effect.sync(wallClock.isStored), () => Effect.sync(wallClock.isStored))
  return wallClock
})

/** Build it before the WAL opens, because the first write replaces the evidence in `lastWriteMs`. */
export const layerWallClock = (
  directory: string,
  lastWriteMs: number | undefined
): Layer.Layer<WallClock, never, Disk | NodeIdentity> => Layer.effect(WallClock, make(directory, lastWriteMs))
