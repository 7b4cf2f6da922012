/** Runs a command line as if on a terminal whose user answers no. */
import { Readable } from "node:stream"
import tty from "node:tty"
import { stderr } from "@chronik-effect/platform/terminal/Output.ts"
import { vi } from "vitest"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"

export async function declining(...argv: ReadonlyArray<string>): Promise<Printed> {
  using _input = vi.spyOn(tty, "isatty").mockReturnValue(true)
  using _output = vi.spyOn(stderr, "isTerminal", "get").mockReturnValue(true)
  // The question needs only a readable stream.
  using _answer = vi.spyOn(process, "stdin", "get").mockReturnValue(Readable.from(["n\n"]) as typeof process.stdin)
  vi.stubEnv("CI", "")
  return await commandLine(...argv).finally(() => vi.unstubAllEnvs())
}
