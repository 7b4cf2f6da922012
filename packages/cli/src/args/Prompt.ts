/** Asks questions on the terminal. A question waits for its answer. */

import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { openLineEditor, stderr } from "@chronik-effect/platform/terminal/Output.ts"

/** The end of the input (Ctrl-D) is an empty line. */
export type Answer = { readonly _tag: "Line"; readonly text: string } | { readonly _tag: "Interrupted" }

export interface Question {
  readonly isSecret?: boolean
  readonly signal?: AbortSignal
}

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

export async function ask(prompt: string, question: Question): Promise<Answer> {
  const text = await lineTypedAhead()
  if (question.signal?.aborted) return { _tag: "Interrupted" }
  if (text === undefined) return edited(prompt, question)
  stderr.print(prompt)
  return { _tag: "Line", text }
}

function edited(prompt: string, { isSecret = false, signal }: Question): Promise<Answer> {
  const editor = openLineEditor(prompt, isSecret)
  return new Promise((resolve) => {
    let answer: Answer | undefined
    const end = (given: Answer): void => {
      answer ??= given
      editor.close()
    }
    const onAbort = (): void => end({ _tag: "Interrupted" })
    signal?.addEventListener("abort", onAbort)
    editor.on("line", (text) => end({ _tag: "Line", text })).on("SIGINT", onAbort)
    // Ctrl-Z would suspend only this process, and leave the script or npx around it waiting.
    editor.on("SIGTSTP", () => {})
    editor.once("close", () => {
      signal?.removeEventListener("abort", onAbort)
      if (isSecret || answer?._tag !== "Line") stderr.print("")
      resolve(answer ?? { _tag: "Line", text: "" })
    })
  })
}

export async function promptPassword(prompt: string, advice: string): Promise<string> {
  if (process.stdin.isTTY !== true) throw usage(`Cannot prompt for a password without a terminal. ${advice}`)
  const answer = await ask(`${prompt}: `, { isSecret: true })
  if (answer._tag === "Interrupted") throw interrupted()
  if (answer.text === "") throw usage("No password was entered.")
  return answer.text
}
