/**
 * The process entry point. On import, it runs the command in `process.argv` and sets the exit code.
 */

import { reportLostOutput, stdout } from "@chronik-effect/platform/terminal/Output.ts"
import { run } from "./Cli.ts"

stdout.onError(reportLostOutput)

run(process.argv.slice(2)).then((code) => {
  // Set the exit code instead of calling process.exit, which would drop output that is still buffered for a pipe.
  process.exitCode ||= code
})
