/** Starts a node's checks of the archive, and passes what its readers find to the archiver. */
import type { RoundReport } from "@chronik-effect/core/archive/Calls.ts"
import { type DamagedRange, KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { SCRUB_RATE } from "@chronik-effect/core/archive/ScrubPlan.ts"
import type { ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import { tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import type { PayloadOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Effect } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { Wal } from "../../storage/wal/Wal.ts"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import { type Probe, startProbe } from "./Probe.ts"
import { startScrub } from "./Scrub.ts"
import { settle } from "./Suspects.ts"
import { auditedSync, type SyncParts } from "./Sync.ts"

export interface CheckParts extends ArchiverParts, SyncParts {
  readonly lastReport: () => RoundReport | undefined
}

export interface Checks {
  readonly probe: Probe
  /** Notes that a reader on this node has found a range damaged. */
  readonly suspect: (range: DamagedRange) => void
  /** Handles `ArchiveSync`, whose response is null or the text of a failure in every release. */
  readonly sync: (request: PayloadOf<"ArchiveSync">) => Effect.Effect<string | null>
  /** Returns the archiver's warnings, and this node's own. */
  readonly warnings: () => ReadonlyArray<ArchiveWarning>
}

const startExaminer = ({ store, metadata, lagMaxMs, nodeId, call, journal }: CheckParts, met: KnownDamage) => {
  const examine = Effect.gen(function* () {
    const suspects = met.ranges
    const archiver = metadata.shared?.log.leader()?.node ?? nodeId
    if (suspects.length > 0 && (yield* call(archiver, "ArchiveSync", { audits: false, suspects })) === null)
      for (const range of suspects) met.clear(range, range.baseOffset, range.endOffset)
    const own = journal()
    if (own !== undefined) yield* settle(store, own)
  }).pipe(Effect.catch(({ message }) => Effect.logDebug(`The archive's damage will be examined later. ${message}`)))
  const examining = Effect.forever(Effect.andThen(asIdle(Effect.sleep(lagMaxMs / 2)), examine))
  const waits = { time: "its next round" }
  return supervise({ name: "archive examiner", part: "archive", waits, restart: withBackoff }, examining)
}

export const startChecks = Effect.fnUntraced(function* (parts: CheckParts) {
  const { metadata, journal, lastReport, round } = parts
  const { broker } = yield* NodeConfig
  const bytesPerSecond = broker.integer(SCRUB_RATE)
  const met = new KnownDamage()
  const target = () => {
    const reported = journal()?.timeline.id ?? lastReport()?.timeline
    const timeline = reported ?? tiersOf(metadata.image())[0]?.timeline
    const awaitsArchiver = !reported && !broker.boolean("archive.read.only")
    return timeline === undefined ? undefined : { timeline, pack: lastReport()?.oldestPack, awaitsArchiver }
  }
  const probe = yield* startProbe({ ...parts, target })
  yield* startExaminer(parts, met)
  if (bytesPerSecond > 0) yield* startScrub({ ...parts, bytesPerSecond, budget: (yield* Wal).budget })
  const adopt = (suspects: ReadonlyArray<DamagedRange>): string | null => {
    const findings = journal()?.findings
    if (findings === undefined) return "This node is not the archiver."
    // A consumer that is stuck meets the same damage again and again.
    for (const one of suspects)
      if (!findings.damage.overlaps(one, one.baseOffset, one.endOffset)) findings.suspects.add(one)
    return null
  }
  const checks: Checks = {
    probe,
    suspect: (range) => met.add(range),
    sync: ({ audits, suspects }) => {
      if (suspects !== undefined) return Effect.sync(() => adopt(suspects))
      if (!audits) return round
      const syncing = Effect.andThen(
        Effect.sync(() => adopt(met.ranges)),
        auditedSync(parts)
      )
      return Effect.match(syncing, { onSuccess: () => null, onFailure: ({ message }) => message })
    },
    warnings: () => {
      const own = probe.problem()
      return [...(journal()?.warnings.all ?? lastReport()?.warnings ?? []), ...(own === undefined ? [] : [own])]
    }
  }
  return checks
})
