/**
 * An expected command failure: a message (what failed, why, what to do) and an exit code. It is printed without a stack
 * trace.
 */
export const EXIT_FAILED = 1
export const EXIT_USAGE = 2

export class CliFailure extends Error {
  readonly _tag = "CliFailure"
  override readonly name = "CliFailure"
  readonly exitCode: number
  /** The message as it is printed. A line break within a line is escaped. */
  readonly lines: ReadonlyArray<string>
  constructor(message: string | ReadonlyArray<string>, exitCode: number = EXIT_FAILED, options?: ErrorOptions) {
    const lines = [message].flat()
    super(lines.join("\n"), options)
    this.lines = lines
    this.exitCode = exitCode
  }
}

/** Returns the error for an invalid flag, variable, file or argument. */
export const usage = (message: string | ReadonlyArray<string>): CliFailure => new CliFailure(message, EXIT_USAGE)
