/** The contract between `Rounds.ts`, which injects faults, and the workloads, which check the results. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Nodes } from "../../support/cluster/Nodes.ts"
import type { Fault, FaultName } from "../cluster/Faults.ts"
import type { Forget } from "../cluster/Receipts.ts"
import type { Writer } from "../cluster/Writer.ts"

/** Only catches hangs. */
export const WAIT_MS_MAX = 120_000

export interface LoadOptions {
  /** Slows down `records`, `queue`, `schemas` and `topics`, so that they fit on a small host together. */
  readonly light?: boolean | undefined
  /** Divides the request rates of `records`, `queue`, `schemas`, `tiered` and `compacted`. */
  readonly slowdown?: number | undefined
  /** The number of delayed jobs that `queue` sends, over about a minute. */
  readonly delayed?: number | undefined
  /** The number of partitions whose outages `records` measures. */
  readonly partitions?: number | undefined
  /** One in this many records of `producers` is large. */
  readonly largeEvery?: number | undefined
  /** The time in which `groups` must consume again after a restart. */
  readonly recoveryMsMax?: number | undefined
  /** Whether the groups of `records` and `queue` must continue during each fault that leaves a majority. */
  readonly checksGroupsDuringFaults?: boolean | undefined
  /** The size that the writers of `records` and `tiered` add to each record. */
  readonly paddingBytes?: number | undefined
  /**
   * For nodes with retention. Each round then ends with an audit, and the checkers forget what an audit has covered
   * after this time. `queue` also sends delayed jobs until the end.
   */
  readonly rememberMs?: number | undefined
}

export interface Run extends LoadOptions {
  readonly nodes: Nodes
  readonly random: Prng
  /** The names of all faults of the run. */
  readonly faults: ReadonlyArray<string>
  /** Aborted after the last round, or at the first violation. */
  readonly stopped: AbortSignal
  /** Adds a line to the history. */
  readonly note: (line: string) => void
  /** Ends the run as soon as `work` rejects. Returns `work`. */
  readonly watch: <A>(work: Promise<A>) => Promise<A>
}

/** Gives a writer the options of the run. */
export function fitWriter(writer: Writer, { faults, paddingBytes }: Run): void {
  const padding = paddingBytes === undefined ? null : Buffer.alloc(paddingBytes, "x")
  writer.expectsDiskFaults = faults.some((fault) => fault.endsWith("Disk"))
  writer.keyOf = () => padding
}

export interface Round {
  /** Starts at 1. */
  readonly number: number
  readonly faults: ReadonlyArray<Fault>
}

export const hitBy = ({ faults }: Round): ReadonlySet<number> => new Set(faults.flatMap(({ hit }) => hit))
/** One cut link hits two nodes, but leaves a majority. */
export const hasMajority = (round: Round): boolean => hitBy(round).size <= (round.faults.length === 1 ? 2 : 1)

export type Totals = Readonly<Record<string, number>>

/** A running workload. Each call rejects at a violation, and the lack of progress is a violation. */
export interface Load<Own extends string = string> {
  readonly ownFaults?: Readonly<Record<Own, () => Promise<Fault>>>
  beforeFault?(round: number): Promise<void>
  /** Called when the faults are in effect. They last at least until the call resolves. */
  duringFault?(round: Round): Promise<void>
  afterFault(round: Round): Promise<void>
  /** Checks what has been acknowledged and is not forgotten, while the load runs. */
  audit?(): Promise<Forget>
  /** Waits for the stopped load, and checks the final state. It is called again after a restore. */
  finish(): Promise<Totals>
  /** Leaves unfinished work for the restored cluster. */
  beforeRestore?(): Promise<void>
  dispose?(): void
}

export interface Workload<Own extends string = string> {
  readonly nodes: 1 | 3
  readonly settings: ReadonlyArray<string>
  /** The default faults. */
  readonly faults: ReadonlyArray<FaultName | "killAll" | Own>
  readonly start: (run: Run) => Promise<Load<Own>>
}
