/** What the archiver's rounds, checks and sweeps work with. */
import type { Effect } from "effect"
import type { Tuning } from "../service/Tuning.ts"
import type { JournalParts } from "./JournalWriter.ts"
import type { Nodes } from "./Nodes.ts"

export interface ArchiverParts extends JournalParts, Tuning {
  readonly lagMaxMs: number
  /** Infinity keeps all points. */
  readonly retentionMs: number
  /** The monotonic clock. */
  readonly nowMs: () => number
  readonly wallMs: () => number
}

export interface Round {
  readonly nodes: Nodes
  /** The result of the poll, and the wall clock before it. */
  readonly fingerprint: string
  readonly startedMs: number
  /** Whether someone waits for the result, who must not get it from memory. */
  readonly isAwaited: boolean
  /** Whether that caller gives up after this round, and may then stop its node or delete a topic. */
  readonly isLastAttempt: boolean
  readonly onProgress: Effect.Effect<unknown>
}
