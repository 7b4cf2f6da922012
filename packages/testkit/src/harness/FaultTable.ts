/** The faults of a harness, in the order in which they were added. They outlive restarts. */
import { describeRule, type FaultRule } from "../rules/FaultRule.ts"
import type { LoggedRequest } from "../rules/LoggedRequest.ts"
import { checkRule } from "../rules/RuleChecks.ts"
import type { LogEntry } from "./RequestLog.ts"

export const FAULTS_MAX = 1_000
/** A larger count stands for "always", so a fault need not reach it. */
const REQUIRED_TIMES_MAX = 99

export interface FaultDefinition {
  readonly description: string
  /** Absent for a fault that does not strike requests, such as a full disk. */
  readonly rule?: FaultRule | undefined
  /** A further condition on the request. */
  readonly where?: ((request: LoggedRequest) => unknown) | undefined
  /** Whether a test may end without the fault having struck. */
  readonly optional?: boolean | undefined
  /** Undoes the fault. Called once. */
  readonly onRemove?: (() => void) | undefined
}

export class InstalledFault {
  readonly id: number
  readonly definition: FaultDefinition
  /** The requests that the fault holds or delays, each with the function that lets it continue. */
  readonly waiting = new Map<LogEntry, () => void>()
  hits = 0
  /** How many more requests the fault may strike. */
  remaining: number
  /** How often the fault must strike for a test to pass. */
  hitsRequired: number
  isRemoved = false
  /** Set if the `where` function has thrown. The fault then strikes no more. */
  failure: { readonly cause: unknown } | undefined = undefined
  readonly #changed: () => void

  constructor(id: number, definition: FaultDefinition, changed: () => void) {
    this.id = id
    this.definition = definition
    this.remaining = definition.rule?.times ?? Number.POSITIVE_INFINITY
    this.hitsRequired = definition.optional === true ? 0 : this.remaining > REQUIRED_TIMES_MAX ? 1 : this.remaining
    this.#changed = changed
  }

  get isArmed(): boolean {
    return !this.isRemoved && this.remaining > 0 && this.failure === undefined
  }

  /** Counts a hit. */
  hit(): void {
    this.hits++
    this.#changed()
  }

  /** Lets the requests that are waiting now continue. */
  release(): void {
    for (const resume of [...this.waiting.values()]) resume()
  }

  /** Ends the fault on purpose, so one hit is enough. */
  remove(): void {
    this.hitsRequired = Math.min(this.hitsRequired, 1)
    this.end()
  }

  /** Ends the fault, and lets its waiting requests continue. */
  end(): void {
    if (this.isRemoved) return
    this.isRemoved = true
    this.definition.onRemove?.()
    this.release()
    this.#changed()
  }
}

const isUnused = ({ hits, hitsRequired, failure }: InstalledFault): boolean =>
  failure !== undefined || hits < hitsRequired

export class FaultTable {
  readonly #changed: () => void
  #faults: ReadonlyArray<InstalledFault> = []
  /** The newest faults that `clear` has taken. A remote test still holds their ids. */
  #cleared: ReadonlyArray<InstalledFault> = []
  #nextId = 1

  constructor(changed: () => void) {
    this.#changed = changed
  }

  /** All faults since the last `clear`. Removed and used-up faults are dropped when the table is full. */
  get all(): ReadonlyArray<InstalledFault> {
    return this.#faults
  }

  /** Returns a fault, even one that was cleared. */
  find(id: number): InstalledFault | undefined {
    return [...this.#faults, ...this.#cleared].find((fault) => fault.id === id)
  }

  /** Adds a fault that strikes requests. Throws an error that explains what is wrong with an invalid rule. */
  add(rule: FaultRule, where?: FaultDefinition["where"]): InstalledFault {
    checkRule(rule)
    return this.install({ description: describeRule(rule), rule, where, optional: rule.optional })
  }

  install(definition: FaultDefinition): InstalledFault {
    if (this.#faults.length >= FAULTS_MAX) {
      this.#faults = this.#faults.filter((fault) => fault.isArmed || fault.waiting.size > 0 || isUnused(fault))
    }
    if (this.#faults.length >= FAULTS_MAX) {
      throw new Error(`Cannot add a fault, because there are already ${FAULTS_MAX}. Clear the faults between tests.`)
    }
    const fault = new InstalledFault(this.#nextId++, definition, this.#changed)
    this.#faults = [...this.#faults, fault]
    return fault
  }

  /** Returns the faults that have struck too seldom, including removed ones, and those whose `where` has thrown. */
  unused(): ReadonlyArray<InstalledFault> {
    return this.#faults.filter(isUnused)
  }

  /** Removes all faults, and takes them out of `all`. */
  clear(): void {
    const faults = this.#faults
    this.#faults = []
    this.#cleared = [...this.#cleared, ...faults].slice(-FAULTS_MAX)
    for (const fault of faults) fault.remove()
  }
}
