/**
 * Asks questions on the terminal. A question waits for its answer. A script can inherit a terminal that no person
 * watches, so a command that was not typed first needs a key as proof that a person is there.
 */

import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { openLineEditor, stderr } from "@chronik-effect/platform/terminal/Output.ts"
import { CLEAR_LINE } from "@chronik-effect/platform/terminal/Paint.ts"
import { placementOnTerminal } from "../process/Placement.ts"

/** The end of the input (Ctrl-D) is an empty line. */
export type Answer =
  { readonly _tag: "Line"; readonly text: string } | { readonly _tag: "Unanswered" } | { readonly _tag: "Interrupted" }

export interface Countdown {
  readonly seconds: number
  /** What happens at its end, such as "The change will be made". */
  readonly outcome: string
}

export interface Question {
  /** Runs before the question, which is asked only if a key stops it. */
  readonly countdown?: Countdown | undefined
  /** How long the question itself waits for the first key. Set it only if no answer means a failure. */
  readonly waitMs?: number | undefined
  readonly isSecret?: boolean
  readonly signal?: AbortSignal
}

/** Leaves time to look a password up. */
const PASSWORD_SECONDS = 60

const CTRL_C = "\x03"
const CTRL_D = "\x04"

export const interrupted = (): CliFailure => new CliFailure("Interrupted.", 130, { reason: { _tag: "interrupted" } })

/**
 * Returns the first line that was entered before the question, if there is one. The terminal is still in its line mode,
 * so it keeps further lines for later questions.
 */
async function lineTypedAhead(): Promise<string | undefined> {
  const lines = process.getBuiltinModule("node:readline").createInterface({ input: process.stdin })
  const line = await new Promise<string | undefined>((resolve) => {
    lines.once("line", resolve).once("close", () => resolve(""))
    // The event loop polls the terminal between these two.
    setImmediate(() => setImmediate(() => resolve(undefined)))
  })
  lines.close()
  return line
}

/** Returns undefined if a key has stopped the countdown. That key is no part of the answer, but a whole line is one. */
function countedDown({ seconds, outcome }: Countdown, signal: AbortSignal | undefined): Promise<Answer | undefined> {
  const { stdin } = process
  return new Promise((resolve) => {
    let left = seconds
    const end = (answer: Answer | undefined): void => {
      clearInterval(timer)
      signal?.removeEventListener("abort", onAbort)
      stdin.off("data", onKeys).off("end", onEnd).setRawMode(false).pause()
      stderr.print(CLEAR_LINE, "")
      resolve(answer)
    }
    const onAbort = (): void => end({ _tag: "Interrupted" })
    const onEnd = (): void => end({ _tag: "Line", text: "" })
    const onKeys = (data: Buffer): void => {
      const keys = data.toString()
      const text = /^(.+)[\r\n]/.exec(keys)?.[1]
      if (keys.includes(CTRL_C)) onAbort()
      else if (keys.includes(CTRL_D)) onEnd()
      else end(text === undefined ? undefined : { _tag: "Line", text })
    }
    const show = (): void => stderr.print(`${CLEAR_LINE}${outcome} in ${left} s unless you press a key.`, "")
    // Counting ticks instead of reading a clock gives a suspended process its remaining time.
    const timer = setInterval(() => (--left > 0 ? show() : end({ _tag: "Unanswered" })), 1_000)
    signal?.addEventListener("abort", onAbort)
    stdin.setRawMode(true).on("data", onKeys).on("end", onEnd).resume()
    show()
  })
}

export async function ask(prompt: string, question: Question): Promise<Answer> {
  const { countdown, signal } = question
  const text = await lineTypedAhead()
  if (signal?.aborted) return { _tag: "Interrupted" }
  if (text === undefined) return (countdown && (await countedDown(countdown, signal))) ?? edited(prompt, question)
  stderr.print(prompt)
  return { _tag: "Line", text }
}

function edited(prompt: string, { waitMs, isSecret = false, signal }: Question): Promise<Answer> {
  const editor = openLineEditor(prompt, isSecret)
  return new Promise((resolve) => {
    let answer: Answer | undefined
    const end = (given: Answer): void => {
      answer ??= given
      editor.close()
    }
    const timer = waitMs === undefined ? undefined : setTimeout(() => end({ _tag: "Unanswered" }), waitMs)
    const onAbort = (): void => end({ _tag: "Interrupted" })
    const onKeys = (): void => clearTimeout(timer)
    process.stdin.on("data", onKeys)
    signal?.addEventListener("abort", onAbort)
    editor.on("line", (text) => end({ _tag: "Line", text })).on("SIGINT", onAbort)
    // Ctrl-Z would suspend only this process, and leave the script or npx around it waiting.
    editor.on("SIGTSTP", () => {})
    editor.once("close", () => {
      clearTimeout(timer)
      process.stdin.off("data", onKeys)
      signal?.removeEventListener("abort", onAbort)
      if (isSecret || answer?._tag !== "Line") stderr.print("")
      resolve(answer ?? { _tag: "Line", text: "" })
    })
  })
}

export async function promptPassword(prompt: string, advice: string): Promise<string> {
  if (process.stdin.isTTY !== true) throw usage(`Cannot prompt for a password without a terminal. ${advice}`)
  const waitMs = placementOnTerminal() === "typed" ? undefined : PASSWORD_SECONDS * 1_000
  const answer = await ask(`${prompt}: `, { waitMs, isSecret: true })
  if (answer._tag === "Interrupted") throw interrupted()
  if (answer._tag === "Unanswered") throw usage(`No password was entered within ${PASSWORD_SECONDS} s. ${advice}`)
  if (answer.text === "") throw usage("No password was entered.")
  return answer.text
}
