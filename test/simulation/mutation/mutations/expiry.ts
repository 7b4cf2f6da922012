/** Mutations that let data expire early, or that keep it too long or without a warning (docs/retention.md). */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const inScene = mutationsByScene("expiry")
const alone = inScene("data expires by its true age on one node with seed 1")
const inCluster = inScene("data expires by its true age on 3 nodes with seed 1")
const whenSuspended = inScene("one accepted clock settles a cluster that was suspended")
const JUMPS = "core/src/log/ClockJumps.ts"
const CLOCK = "server/src/actor/WallClock.ts"
const TRANSACTIONS = "core/src/transaction/TransactionMachine.ts"
const RETENTION = "server/src/storage/cleaning/Retention.ts"
const FILE = "server/src/storage/directory/ClockFile.ts"
const TIER_PLAN = "expiryTimeOf(context), holdOf(store, start)?.offset)"

const EARLY: ReadonlyArray<Mutation> = [
  alone("a hold keeps nothing", "core/src/model/Expiry.ts", "isHeld || ", ""),
  alone("a tier ignores its hold", RETENTION, TIER_PLAN, "expiryTimeOf(context))"),
  alone(
    "a tier counts a clock jump",
    RETENTION,
    TIER_PLAN,
    "plainTime(context.nowMillis()), holdOf(store, start)?.offset)"
  ),
  alone(
    "a clock jump expires restore points",
    "server/src/archive/sweep/Sweeping.ts",
    "wallClock.doubt().doubtedMs",
    "() => 0"
  ),
  alone("a clock jump expires tombstones", "server/src/storage/cleaning/CleanPass.ts", "time.doubtedMs", "() => 0"),
  alone("a clock jump expires offsets", CLOCK, "expiry: { nowMs, doubtedMs }", "expiry: { nowMs, doubtedMs: () => 0 }"),
  alone(
    "a clock jump expires producers",
    "server/src/storage/log/PartitionStore.ts",
    "context.wallClock.doubt().doubtedMs(sinceMs)",
    "0"
  ),
  alone("a restart forgets a clock jump", FILE, "jumps: file?.jumps, save", "jumps: file && [], save"),
  alone("a damaged clock.json counts as empty", FILE, "jumps: file?.jumps, save", "jumps: file?.jumps ?? [], save"),
  inCluster("a majority of clocks outvotes a node", JUMPS, " && leads.every(({ leadMs }) => leadMs < JUMP_MS_MIN)", ""),
  whenSuspended("clocks that jump together confirm each other", JUMPS, "wasRunning === undefined", "true")
]

const LATE: ReadonlyArray<Mutation> = [
  inCluster("peers never settle a downtime", RETENTION, "context.wallClock.settle()", ""),
  whenSuspended("a node ignores the time in a ping", "server/src/peer/PeerLinks.ts", "clock.hear,", "() => {},"),
  alone("a downtime also delays later data", JUMPS, "sinceMs < toMs - byMs / 2", "true"),
  alone("accepting the time changes nothing", "server/src/admin/handlers/ClockHandlers.ts", "wallClock.accept()", ""),
  alone(
    "a hold keeps finished records",
    "core/src/log/Retention.ts",
    "segment.endOffset > heldOffset",
    "heldOffset < 1e9"
  ),
  alone("no condition has the kept restore points", RETENTION, "keptRecords.watchPoints", "() => {}")
]

const STEPS: ReadonlyArray<Mutation> = [
  inScene("fresh data ages from its write after eleven nights of sleep")(
    "a coordinator stamps with its own clock",
    CLOCK,
    "stampMs: jumps.stampAt(nowMs, timerMs)",
    "stampMs: startMs + timerMs"
  ),
  inScene("fresh data ages from its write on a node whose clock is behind the others")(
    "a node stamps with a clock that is behind all others",
    JUMPS,
    "? peersMs : wallMs",
    "? wallMs : wallMs"
  ),
  inScene("a transaction keeps its timeout if the clock steps ahead")(
    "a coordinator's timers follow the wall clock",
    CLOCK,
    "return { timerMs, ",
    "return { timerMs: nowMs, "
  ),
  inScene("a transaction outlives a jump and a failover")(
    "a new coordinator trusts any stored start",
    TRANSACTIONS,
    " - doubtedMs(startedAt)",
    ""
  ),
  inScene("a transaction keeps its timeout across a failover")(
    "a failover restarts a transaction's timeout",
    TRANSACTIONS,
    "now.timerMs - usedMsOf(entry.committed!, now.expiry)",
    "now.timerMs"
  )
]

export const EXPIRY_MUTATIONS: ReadonlyArray<Mutation> = [...EARLY, ...LATE, ...STEPS]
