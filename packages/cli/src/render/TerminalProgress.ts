/** Progress and warnings of `backup` and `restore`, on stderr: one updating line on a terminal, a line every few seconds elsewhere. */

import { type Finding, plainReason, type Reason } from "@chronik-effect/core/model/Reason.ts"
import type { Output } from "@chronik-effect/platform/terminal/Output.ts"
import { CLEAR_LINE } from "@chronik-effect/platform/terminal/Paint.ts"
import type { Progress } from "@chronik-effect/transfer/backup/Progress.ts"

const TERMINAL_INTERVAL_MS = 200
const LOG_INTERVAL_MS = 5_000

type Target = Pick<Output, "isTerminal" | "print">

/** What a command prints at its end, as text or as JSON. */
export interface Summary {
  readonly sentence: string
  readonly fields: object
}

export class TerminalProgress implements Progress {
  readonly warnings: Array<string> = []
  readonly findings: Array<Finding> = []
  isResumable = false
  readonly #output: Target
  readonly #quiet: boolean
  #phase = ""
  #total = 0
  #done = 0
  #shownAtMs = performance.now()
  #isLineOpen = false

  constructor(output: Target, quiet: boolean) {
    this.#output = output
    this.#quiet = quiet
  }

  get percent(): number {
    return this.#total === 0 ? 100 : Math.min(100, Math.floor((100 * this.#done) / this.#total))
  }

  start(phase: string, total: number): void {
    this.#phase = phase
    this.#total = total
    this.#done = 0
  }

  advance(units: number): void {
    this.#done += units
    const { isTerminal } = this.#output
    const nowMs = performance.now()
    if (this.#quiet || nowMs - this.#shownAtMs < (isTerminal ? TERMINAL_INTERVAL_MS : LOG_INTERVAL_MS)) return
    this.#shownAtMs = nowMs
    this.#isLineOpen = isTerminal
    const line = `${this.#phase}: ${this.percent}%`
    if (isTerminal) this.#output.print(CLEAR_LINE + line, "")
    else this.#output.print(line)
  }

  readonly warn = (message: string, reason: Reason): void => {
    this.warnings.push(message)
    this.findings.push({ level: "warning", reason: plainReason(reason), message })
    this.clear()
    this.#output.print(`warning: ${message}`)
  }

  /** Removes the updating line. */
  clear(): void {
    if (this.#isLineOpen) this.#output.print(CLEAR_LINE, "")
    this.#isLineOpen = false
  }
}
