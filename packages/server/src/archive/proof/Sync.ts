/** What `archive sync` does on the controller. The audit runs beside the archiver, because it can take long. */
import { isFailure } from "@chronik-effect/client/health/ArchiveHealth.ts"
import { Effect, Equal, type Semaphore } from "effect"
import type { JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import type { ArchiveCall } from "../journal/Nodes.ts"
import { Unconfirmed } from "../journal/Ownership.ts"
import { audit } from "./Audit.ts"
import { settle } from "./Suspects.ts"

/** The rounds in a row that may repair nothing. */
const ATTEMPTS = 4

export interface SyncParts extends JournalParts {
  readonly nodeId: number
  readonly journal: () => JournalWriter | undefined
  readonly call: ArchiveCall
  readonly round: Effect.Effect<string | null>
  readonly turn: Semaphore.Semaphore
}

const workLeft = ({ findings, lost }: JournalWriter): number =>
  findings.repairable.reduce((sum, { baseOffset, endOffset }) => sum + endOffset - baseOffset, Number(lost.entries))

/** A node that is down reads nothing, and the round has shown that no partition waits for it. */
const probeNodes = (
  { nodeId, metadata, call }: SyncParts,
  { timeline }: JournalWriter
): Effect.Effect<string | undefined> => {
  const nodes = new Set([
    nodeId,
    ...metadata
      .image()
      .liveBrokers()
      .map((one) => one.nodeId)
  ])
  const probe = (node: number) =>
    Effect.matchEffect(call(node, "ArchiveUpload", { timeline: timeline.id, sequence: 0, budgetMs: 0, ranges: [] }), {
      onSuccess: ({ problem }) => Effect.succeed(problem),
      onFailure: ({ message }) => Effect.as(Effect.logDebug(`Node ${node} is not probed: ${message}.`), null)
    })
  return Effect.map(Effect.forEach(nodes, probe, { concurrency: "unbounded" }), (all) =>
    all.find((one) => one !== null)
  )
}

/** Runs rounds until all known damage is repaired. Returns null, or why the archive is not complete and readable. */
export const auditedSync = Effect.fnUntraced(
  function* (parts: SyncParts) {
    const { store, round, turn } = parts
    let audited: JournalWriter | undefined
    for (let [attempt, least] = [0, Number.POSITIVE_INFINITY]; attempt < ATTEMPTS; attempt++) {
      const problem = yield* round
      const journal = parts.journal()
      if (problem !== null || journal === undefined) return problem ?? new Unconfirmed().message
      const reported = journal.warnings.all
      yield* audited === journal ? settle(store, journal) : turn.withPermit(audit(store, journal, true))
      audited = journal.lost.entries ? undefined : journal
      const left = workLeft(journal)
      if (left < least) [attempt, least] = [0, left]
      if (left > 0) continue
      const hasNews = journal.seemsReplaced || !Equal.equals(reported, journal.warnings.all)
      const failure = (hasNews ? yield* round : null) ?? (yield* probeNodes(parts, journal))
      return failure ?? journal.warnings.all.find(isFailure)?.message ?? null
    }
    const details = parts.journal()?.warnings.get("damage")?.message ?? ""
    return `${store.location} keeps losing objects, or they cannot be replaced. Check that no lifecycle rule or other program deletes them. ${details}`.trim()
  },
  Effect.catch(({ message }) => Effect.succeed(message))
)
