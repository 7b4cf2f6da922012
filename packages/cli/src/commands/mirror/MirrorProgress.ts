/** What `mirror` prints while it runs: one updating line on a terminal, and a few lines elsewhere. */

import { plural } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import type { Output, Text } from "@chronik-effect/platform/terminal/Output.ts"
import { CLEAR_LINE } from "@chronik-effect/platform/terminal/Paint.ts"
import type { Progress } from "@chronik-effect/transfer/mirror/state/Mirror.ts"

const LOG_INTERVAL_MS = 30_000
const WARNING_INTERVAL_MS = 3_600_000
const WARNINGS_MAX = 10_000

type Target = Pick<Output, "isTerminal" | "columns" | "print">

const WATCHING =
  "All selected topics are cut over. The mirror now only watches the source for late writes and new topics. Stop it when all clients have moved."

type Stage = "problems" | "cut-over" | "no-topics" | "cutting-over" | "unavailable" | "caught-up" | "copying"

export function stageOf({ topics, movedTopics, isCaughtUp, isCuttingOver, unavailable, problems }: Progress): Stage {
  if (problems.length > 0) return "problems"
  if (topics === 0) return movedTopics > 0 ? "cut-over" : "no-topics"
  if (isCuttingOver) return "cutting-over"
  if (unavailable > 0) return "unavailable"
  return isCaughtUp ? "caught-up" : "copying"
}

const LABELS: Readonly<Record<Stage, (progress: Progress) => string>> = {
  problems: ({ problems }) => plural(problems.length, "problem"),
  "cut-over": () => "Cut over",
  "no-topics": () => "No topics",
  "cutting-over": () => "Cutting over",
  unavailable: ({ unavailable }) => `${plural(unavailable, "partition")} unavailable`,
  "caught-up": () => "Caught up",
  copying: () => "Copying"
}

export class MirrorProgress {
  readonly #output: Target
  readonly #nowMs: () => number
  readonly #warnedAtMs = new Map<string, number>()
  #problems: ReadonlySet<string> = new Set()
  #shown = { line: "", atMs: 0, copiedBytes: 0, isLagKnown: true }
  #hint: Stage | undefined
  #isLineOpen = false

  constructor(output: Target, nowMs: () => number = () => performance.now()) {
    this.#output = output
    this.#nowMs = nowMs
  }

  /** Removes the updating line. */
  readonly clear = (): void => {
    if (this.#isLineOpen) this.#output.print(CLEAR_LINE, "")
    this.#isLineOpen = false
  }

  readonly inform = (text: Text): void => {
    this.clear()
    this.#output.print(text)
  }

  /** Counts a warning as printed. */
  readonly remember = (message: string): void => {
    const warned = this.#warnedAtMs.set(message, this.#nowMs())
    if (warned.size > WARNINGS_MAX) warned.delete(warned.keys().next().value!)
  }

  readonly warn = (message: string): void => {
    if (this.#nowMs() - (this.#warnedAtMs.get(message) ?? -Infinity) < WARNING_INTERVAL_MS) return
    this.remember(message)
    this.inform(`warning: ${message}`)
  }

  report(progress: Progress, cutoverCommand: string): void {
    const { problems, copiedBytes, lag, isLagKnown, unverified } = progress
    for (const problem of new Set(problems)) if (!this.#problems.has(problem)) this.inform(`problem: ${problem}`)
    if (problems.length === 0 && this.#problems.size > 0) this.inform("All problems are resolved.")
    this.#problems = new Set(problems)

    const [stage, atMs, shown] = [stageOf(progress), this.#nowMs(), this.#shown]
    const hasHint = (stage === "caught-up" || stage === "cut-over") && stage !== this.#hint
    if (hasHint) {
      this.#hint = stage
      const ready = ["Caught up, and ready for cutover. Stop the source's clients, and run:", `  ${cutoverCommand}`]
      this.inform(stage === "cut-over" ? WATCHING : ready)
    }
    const rate = sizeText(Math.round((1_000 * (copiedBytes - shown.copiedBytes)) / Math.max(1, atMs - shown.atMs)))
    const lagText = isLagKnown ? lag : `unknown${lag > 0 ? ` (at least ${lag})` : ""}`
    const line = `${LABELS[stage](progress)}: lag ${lagText}, ${unverified} to verify, ${sizeText(copiedBytes)} copied, ${rate}/s`
    const { isTerminal, columns } = this.#output
    const isNews = hasHint || shown.line === "" || isLagKnown !== shown.isLagKnown
    if (!isTerminal && !isNews && atMs - shown.atMs < LOG_INTERVAL_MS) return
    this.#shown = { line, atMs, copiedBytes, isLagKnown }
    this.#isLineOpen = isTerminal
    // A line that wraps could not be cleared.
    if (isTerminal) this.#output.print(CLEAR_LINE + line.slice(0, columns - 1), "")
    else if (line !== shown.line) this.#output.print(line)
  }
}
