/**
 * The command line: arguments in, exit code out. An expected error is printed as one message on stderr. A stack trace
 * is shown only for a bug in this program, and is labeled as a bug.
 *
 * With `--json`, a line of JSON with the reason follows the message. It goes to stderr too, because scripts take anything
 * on stdout for the result.
 */

import { linesOf } from "@chronik-effect/core/base/Escapes.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, printError, stderr, stdout } from "@chronik-effect/platform/terminal/Output.ts"
import { parse } from "./args/Command.ts"
import { wantsJson } from "./args/Flags.ts"
import { ROOT } from "./Commands.ts"
import { tellParent } from "./dev/DevLink.ts"
import { VERSION } from "./process/Version.ts"
import { renderHelp } from "./render/help.ts"

export async function run(argv: ReadonlyArray<string>): Promise<number> {
  // Arguments that cannot be parsed may ask for JSON too.
  let isJson = argv.includes("--json")
  try {
    if (argv.length === 1 && (argv[0] === "--version" || argv[0] === "-v")) {
      print(VERSION)
      return 0
    }
    const parsed = parse(ROOT, argv)
    isJson = wantsJson(parsed)
    if (parsed.help || parsed.command.run === undefined) {
      const page = renderHelp(parsed.command, parsed.path)
      // Help that the user asked for goes to stdout. Help for an incomplete command, such as `chronik-effect topic`, is
      // a usage error and goes to stderr.
      ;(parsed.help ? stdout : stderr).print(linesOf(page), "")
      return parsed.help ? 0 : EXIT_FAILED
    }
    return await parsed.command.run(parsed)
  } catch (error) {
    // The process forbids code generation, which the codecs need.
    if (error instanceof EvalError) return report(new CliFailure(error.message), isJson)
    return report(error instanceof CliFailure ? error : asBug(error), isJson)
  }
}

function report({ exitCode, lines, message, reason }: CliFailure, isJson: boolean): number {
  if (exitCode === 0) return 0
  printError(lines)
  if (isJson) stderr.print(JSON.stringify({ error: { message, reason } }))
  tellParent({ event: "failed", message: lines.join(" ") })
  return exitCode
}

function asBug(error: unknown): CliFailure {
  const stack = error instanceof Error ? (error.stack ?? error.message) : String(error)
  const lines = [
    `This is a bug in chronik-effect ${VERSION}. Please report it with the following lines:`,
    ...linesOf(stack)
  ]
  return new CliFailure(lines, EXIT_FAILED, { reason: { _tag: "internal-error" } })
}
