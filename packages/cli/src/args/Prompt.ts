/** Prompts for a password on the terminal without echoing it. */

import { Writable } from "node:stream"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr } from "@chronik-effect/platform/terminal/Output.ts"

export async function promptPassword(prompt: string, advice: string): Promise<string> {
  if (process.stdin.isTTY !== true) throw usage(`Cannot prompt for a password without a terminal. ${advice}`)
  const { createInterface } = await import("node:readline")
  // Discards the echo.
  const output = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input: process.stdin, output, terminal: true })
  stderr.print(`${prompt}: `, "")
  const password = await new Promise<string>((resolve, reject) => {
    lines.question("", resolve)
    // Ctrl-D ends the input without an answer.
    lines.on("close", () => resolve(""))
    lines.on("SIGINT", () => reject(new CliFailure("Interrupted.", 130)))
  }).finally(() => lines.close())
  stderr.print("")
  if (password === "") throw usage("No password was entered.")
  return password
}
