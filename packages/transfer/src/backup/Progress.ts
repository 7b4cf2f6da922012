import type { Warn } from "../errors/Findings.ts"
export interface Progress {
  /** Whether writing has started. A failure then leaves work that can be resumed. */
  isResumable: boolean
  /** Starts a phase of `total` units of work. */
  start(phase: string, total: number): void
  advance(units: number): void
  readonly warn: Warn
}
