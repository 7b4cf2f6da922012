/** Progress and warnings of `backup` and `restore`, on stderr: one updating line on a terminal, a line every few seconds elsewhere. */

const TERMINAL_INTERVAL_MS = 200
const LOG_INTERVAL_MS = 5_000
const CLEAR_LINE = "\r\u001b[K"

export interface Output {
  readonly isTTY?: boolean
  readonly write: (text: string) => unknown
}

export class Progress {
  readonly warnings: Array<string> = []
  /** Whether writing has started. A failure then leaves work that can be resumed. */
  isResumable = false
  readonly #output: Output
  readonly #quiet: boolean
  #phase = ""
  #total = 0
  #done = 0
  #shownAtMs = performance.now()
  #isLineOpen = false

  constructor(output: Output, quiet: boolean) {
    this.#output = output
    this.#quiet = quiet
  }

  get percent(): number {
    return this.#total === 0 ? 100 : Math.min(100, Math.floor((100 * this.#done) / this.#total))
  }

  /** Starts a phase of `total` units of work. */
  start(phase: string, total: number): void {
    this.#phase = phase
    this.#total = total
    this.#done = 0
  }

  advance(units: number): void {
    this.#done += units
    const isTerminal = this.#output.isTTY === true
    const nowMs = performance.now()
    if (this.#quiet || nowMs - this.#shownAtMs < (isTerminal ? TERMINAL_INTERVAL_MS : LOG_INTERVAL_MS)) return
    this.#shownAtMs = nowMs
    this.#isLineOpen = isTerminal
    const line = `${this.#phase}: ${this.percent}%`
    this.#output.write(isTerminal ? `${CLEAR_LINE}${line}` : `${line}\n`)
  }

  warn(message: string): void {
    this.warnings.push(message)
    this.clear()
    this.#output.write(`warning: ${message}\n`)
  }

  /** Removes the updating line. */
  clear(): void {
    if (this.#isLineOpen) this.#output.write(CLEAR_LINE)
    this.#isLineOpen = false
  }
}
