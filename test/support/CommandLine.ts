/** Runs a command line in this process, as the launcher would, and captures its output. */
import { run } from "../../packages/cli/src/Cli.ts"

export interface Printed {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export async function commandLine(...argv: ReadonlyArray<string>): Promise<Printed> {
  const printed = { stdout: "", stderr: "" }
  const writes = { stdout: process.stdout.write, stderr: process.stderr.write }
  for (const name of ["stdout", "stderr"] as const) {
    process[name].write = (text: string | Uint8Array, done?: unknown): boolean => {
      printed[name] += String(text)
      if (typeof done === "function") done()
      return true
    }
  }
  try {
    const code = await run(argv)
    return { code, ...printed }
  } finally {
    process.stdout.write = writes.stdout
    process.stderr.write = writes.stderr
  }
}

/** Splits a printed table into rows of cells. */
export const rowsOf = (text: string): ReadonlyArray<ReadonlyArray<string>> =>
  text
    .trim()
    .split("\n")
    .map((line) => line.trim().split(/ {2,}/))
