/** Runs commands as an operator does, including those that a message or the manual prints. */
import { execFile } from "node:child_process"
import { expect } from "vitest"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import type { Plan } from "../../../cli/src/commands/mirror/MirrorPlan.ts"
import { SELECTION_KEY } from "../../../cli/src/commands/mirror/MirrorSelection.ts"
import { mirrorOnce } from "./Commands.ts"
import { type Pair, run } from "./Pair.ts"

export const paste = (script: string, cwd?: string): Promise<Printed> =>
  new Promise((resolve) => {
    const text = script.replace(/(npx )?chronik-effect /g, `"${process.execPath}" "${LAUNCHER}" `)
    execFile("sh", ["-ec", text], { cwd }, (error, stdout, stderr) => resolve({ code: error ? 1 : 0, stdout, stderr }))
  })

export async function succeeds(command: Promise<Printed>): Promise<string> {
  const { code, stdout, stderr } = await command
  expect(code, stderr).toBe(0)
  return stdout
}

export async function fails(command: Promise<Printed>): Promise<string> {
  const { code, stdout, stderr } = await command
  expect(code, stdout).not.toBe(0)
  return stderr
}

export function operatorOf(pair: Pair) {
  const both = ["--from", pair.source.bootstrap, "-b", pair.target.bootstrap]
  const at = (side: "source" | "target") => (line: string) =>
    succeeds(commandLine(...line.split(" "), "-b", pair[side].bootstrap))
  return {
    both,
    atSource: at("source"),
    atTarget: at("target"),
    plan: async (...flags: Array<string>): Promise<Required<Plan>> =>
      JSON.parse((await commandLine("mirror", ...both, "--dry-run", "--json", ...flags)).stdout),
    mirror: async () => {
      await run((await pair.open()).state.set([[SELECTION_KEY, { topic: [], "skip-topic": [], "skip-group": [] }]]))
      await mirrorOnce(pair)
    },
    cutover: (...flags: Array<string>) => commandLine("mirror", "cutover", ...both, "--idle", "0", "--json", ...flags)
  }
}
