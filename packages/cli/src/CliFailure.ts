/**
 * An expected command failure: a message (what failed, why, what to do) and an exit code. It is printed without a stack
 * trace.
 */
export const EXIT_FAILED = 1
export const EXIT_USAGE = 2

export class CliFailure extends Error {
  override readonly name = "CliFailure"
  readonly exitCode: number
  constructor(message: string, exitCode: number = EXIT_FAILED, options?: ErrorOptions) {
    super(message, options)
    this.exitCode = exitCode
  }
}

/** Returns the error for an invalid flag, variable, file or argument. */
export const usage = (message: string): CliFailure => new CliFailure(message, EXIT_USAGE)
