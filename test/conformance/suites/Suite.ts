/**
 * The interface of a conformance suite, which runs a third-party client, tool or test suite against chronik-effect.
 *
 * A suite first checks its prerequisites in `prepare`, and then runs its cases. It downloads and builds only in the
 * cache directory, never in the repository.
 */
import { maySkip } from "../../ci/Programs.ts"
import type { DevCluster } from "../../support/cluster/DevCluster.ts"

export type Outcome = "passed" | "failed" | "skipped"

export interface Case {
  readonly name: string
  readonly outcome: Outcome
  /** Why the case failed or was skipped. Empty if it passed. */
  readonly reason: string
  readonly seconds: number
}

export interface BrokerAddress {
  /** A comma-separated list of `host:port`. */
  readonly bootstrap: string
  readonly nodes: number
  /** The data directory. Undefined for an external broker. */
  readonly dataDir: string | undefined
  /** Restarts the broker on the same data. Undefined for an external broker. */
  readonly restart: (() => Promise<void>) | undefined
  /** The cluster, for a case that kills nodes. Absent for a single node and for an external broker. */
  readonly cluster?: DevCluster
}

export interface BrokerOptions {
  /** Kafka's `num.partitions`: partitions of a topic that a client's Metadata request creates. Default 1. */
  readonly partitions?: number
  /** The minimum number of nodes. Default 1. */
  readonly nodes?: number
  /** Broker configs, by their Kafka names. */
  readonly config?: Readonly<Record<string, string>>
}

export interface Context {
  /** The directory for tools, downloads and builds. */
  readonly cache: string
  /** Runs `use` against a new broker, which is stopped afterward, or against the broker given by `--bootstrap`. */
  readonly withBroker: <A>(wishes: BrokerOptions, use: (broker: BrokerAddress) => Promise<A>) => Promise<A>
  /** How many processes of a suite may run at once. */
  readonly jobs: number
  /** Whether `--part` selects the test. */
  readonly isInPart: (name: string) => boolean
  /** Runs only the cases whose name contains one of these strings. If empty, all cases run. */
  readonly only: ReadonlyArray<string>
  readonly say: (line: string) => void
}

export interface Suite {
  readonly name: string
  /** A one-line description of the client or tool. */
  readonly about: string
  /** Downloads and builds the prerequisites. If the suite cannot run on this host, resolves with the reason. */
  readonly prepare: (context: Context) => Promise<string | undefined>
  readonly run: (context: Context) => Promise<ReadonlyArray<Case>>
}

/** Skips a case that the client does not support. */
export class Skip extends Error {}

/** Returns the error for a case whose program is missing. */
export const missingProgram = (reason: string): Error => (maySkip() ? new Skip(reason) : new Error(reason))

/** Runs cases in sequence and collects their results. A case is a function that throws if it fails. */
export class Cases {
  readonly all: Array<Case> = []
  readonly #context: Context

  constructor(context: Context) {
    this.#context = context
  }

  /** The filter for case names; see `Context.only`. */
  get only(): ReadonlyArray<string> {
    return this.#context.only
  }

  async add(name: string, body: () => Promise<void>): Promise<void> {
    const only = this.#context.only
    if (only.length > 0 && !only.some((part) => name.includes(part))) return
    const started = performance.now()
    const ended = (outcome: Outcome, reason: string) => this.push({ name, outcome, reason, seconds: since(started) })
    try {
      await body()
      ended("passed", "")
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error)
      ended(error instanceof Skip ? "skipped" : "failed", reason)
    }
  }

  push(result: Case): void {
    this.all.push(result)
    const mark = { passed: "ok  ", failed: "FAIL", skipped: "skip" }[result.outcome]
    const reason = result.reason === "" ? "" : `: ${result.reason.split("\n").slice(0, 12).join("\n         ")}`
    this.#context.say(`  ${mark} ${result.name} (${result.seconds.toFixed(1)} s)${reason}`)
  }
}

export const since = (started: number): number => (performance.now() - started) / 1000
