/**
 * The process: runs the command line of `process.argv` and ends with its exit code. It does so on import.
 */
import { run } from "./Cli.ts"

run(process.argv.slice(2)).then((code) => {
  // Not process.exit: output that is still in a pipe must arrive.
  process.exitCode = code
})
