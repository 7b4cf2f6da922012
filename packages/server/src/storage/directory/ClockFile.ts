/**
 * `clock.json` keeps the jumps of the wall clock across restarts, as `{ savedMs, jumps: [{ toMs, byMs }] }`. It exists
 * only after a jump. Without it, a second start with a wrong clock would trust the time of the first.
 */
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { ClockJumps, type Jump, recentJumps } from "@chronik-effect/core/log/ClockJumps.ts"
import { Clock, Effect, Layer } from "effect"
import { ClockHistory, monotonicMsOf } from "../../actor/WallClock.ts"
import { attemptDisk, Disk, DiskError, readWhole, writeWhole } from "../../io/disk/Disk.ts"
import { NodeFileRejected } from "./NodeFile.ts"
import { NodeIdentity } from "./NodeIdentity.ts"

export const CLOCK_FILE = "clock.json"
const CLOCK_FORMAT = 17
const RETRY_MS = 60_000

interface ClockFile {
  readonly savedMs: number
  readonly jumps: ReadonlyArray<Jump>
}

/** Throws `DiskError`. */
export const writeClockFile = (disk: Disk["Service"], directory: string, file: ClockFile): void =>
  writeWhole(disk, directory, CLOCK_FILE, utf8Bytes(`${JSON.stringify(file)}\n`))

const DAMAGED = 'it is damaged. Check the clock of this host, and run "chronik-effect directory accept-clock".'

const readClockFile = Effect.fnUntraced(function* (disk: Disk["Service"], path: string) {
  const bytes = yield* attemptDisk(() => (disk.exists(path) ? readWhole(disk, path) : undefined))
  if (bytes === undefined) return undefined
  const rejection = () => new NodeFileRejected({ path, reason: DAMAGED })
  const file = yield* Effect.try({
    try: (): ClockFile | null => JSON.parse(utf8Text(bytes)),
    catch: (error) => {
      rethrowAssertion(error)
      return rejection()
    }
  })
  if (file === null || !Array.isArray(file.jumps)) return yield* rejection()
  const numbers = [file.savedMs, ...file.jumps.flatMap((jump) => [jump?.toMs, jump?.byMs])]
  return numbers.every(Number.isFinite) ? file : yield* rejection()
})

const make = Effect.fnUntraced(function* (directory: string, lastWriteMs: number | undefined) {
  const [disk, clock, { directoryFormat, lockLost }] = [yield* Disk, yield* Clock.Clock, yield* NodeIdentity]
  const run = Effect.runForkWith(yield* Effect.context<never>())
  const file = yield* readClockFile(disk, disk.join(directory, CLOCK_FILE))
  const lastRunMs = Math.max(lastWriteMs ?? clock.currentTimeMillisUnsafe(), file?.savedMs ?? 0)
  const jumps = recentJumps(file?.jumps ?? [], lastRunMs)
  const current = new ClockJumps(lastRunMs, monotonicMsOf(clock), jumps)
  let saved = jumps
  let retryAtMs = 0
  const save = (): boolean => {
    const [savedMs, nowMs] = [clock.currentTimeMillisUnsafe(), monotonicMsOf(clock)]
    current.observe(savedMs, nowMs)
    if (current.all === saved) return true
    if (directoryFormat.current() < CLOCK_FORMAT || nowMs < retryAtMs || lockLost() !== undefined) return false
    try {
      writeClockFile(disk, directory, { savedMs, jumps: current.all })
      saved = current.all
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      retryAtMs = nowMs + RETRY_MS
      run(Effect.logWarning(`Cannot store a jump of the clock. Check the clock before you restart. ${error.message}`))
    }
    return current.all === saved
  }
  yield* Effect.acquireRelease(Effect.sync(save), () => Effect.sync(save))
  return { lastRunMs, jumps, save }
})

/** Build it before the WAL opens, because the first write replaces the evidence in `lastWriteMs`. */
export const layerClockHistory = (
  directory: string,
  lastWriteMs: number | undefined
): Layer.Layer<ClockHistory, DiskError | NodeFileRejected, Disk | NodeIdentity> =>
  Layer.effect(ClockHistory, make(directory, lastWriteMs))
