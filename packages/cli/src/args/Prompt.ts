/**
 * Asks questions on the terminal. A script can inherit a terminal that no person watches, so every question has a time
 * limit. The first key shows that a person is there, and lifts that limit.
 */

import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { openLineEditor, stderr } from "@chronik-effect/platform/terminal/Output.ts"

/** The end of the input (Ctrl-D) is an empty line. */
export type Answer =
  | { readonly _tag: "Line"; readonly text: string }
  | { readonly _tag: "Unanswered" }
  | { readonly _tag: "Interrupted" }

export interface Question {
  /** How long to wait for the first key. */
  readonly waitMs: number
  readonly isSecret?: boolean
  readonly signal?: AbortSignal
}

/** Leaves time to look a password up. */
const PASSWORD_SECONDS = 60

export const interrupted = (): CliFailure => new CliFailure("Interrupted.", 130, { reason: { _tag: "interrupted" } })

export function ask(prompt: string, { waitMs, isSecret = false, signal }: Question): Promise<Answer> {
  const editor = openLineEditor(prompt, isSecret)
  return new Promise((resolve) => {
    let answer: Answer | undefined
    const end = (given: Answer): void => {
      answer ??= given
      editor.close()
    }
    const timer = setTimeout(() => end({ _tag: "Unanswered" }), waitMs)
    const onAbort = (): void => end({ _tag: "Interrupted" })
    const onKeys = (keys: Uint8Array): void => {
      clearTimeout(timer)
      // Linux reports a Ctrl-D from before the question as a zero byte.
      if (keys.includes(0)) editor.close()
    }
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
  const answer = await ask(`${prompt}: `, { waitMs: PASSWORD_SECONDS * 1_000, isSecret: true })
  if (answer._tag === "Interrupted") throw interrupted()
  if (answer._tag === "Unanswered") throw usage(`No password was entered within ${PASSWORD_SECONDS} s. ${advice}`)
  if (answer.text === "") throw usage("No password was entered.")
  return answer.text
}
