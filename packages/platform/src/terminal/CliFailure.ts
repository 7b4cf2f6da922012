/**
 * An expected command failure: a message (what failed, why, what to do) and an exit code. It is printed without a stack
 * trace.
 */
import type { Reason } from "@chronik-effect/core/model/Reason.ts"

export const EXIT_FAILED = 1
export const EXIT_USAGE = 2
/** The command has finished, but its result lacks data, or may lack some. */
export const EXIT_LOSSES = 3
/** A verification could not read its store, so it has found neither damage nor an intact copy. */
export const EXIT_UNCHECKED = 4

export interface FailureOptions extends ErrorOptions {
  /** Default: the reason of the nearest cause that has one, or else a general one. */
  readonly reason?: Reason | undefined
}

const CAUSES_MAX = 8

/** Takes only plain data. The reasons of Effect's errors are instances, which may hold a request with its secrets. */
function reasonIn(error: unknown, depth = 0): Reason | undefined {
  if (!(error instanceof Error) || depth === CAUSES_MAX) return undefined
  const { reason } = Object(error)
  const isPlain = typeof reason?._tag === "string" && Object.getPrototypeOf(reason) === Object.prototype
  return isPlain ? reason : reasonIn(error.cause, depth + 1)
}

export class CliFailure extends Error {
  readonly _tag = "CliFailure"
  override readonly name = "CliFailure"
  readonly exitCode: number
  /** What a command prints with `--json`. */
  readonly reason: Reason
  /** The message as it is printed. A line break within a line is escaped. */
  readonly lines: ReadonlyArray<string>
  constructor(message: string | ReadonlyArray<string>, exitCode: number = EXIT_FAILED, options?: FailureOptions) {
    const cause = Object(options?.cause)
    // An error that is passed on keeps its own lines.
    const lines: ReadonlyArray<string> = (message === cause.message && cause.lines) || [message].flat()
    super(lines.join("\n"), options)
    this.lines = lines
    this.exitCode = exitCode
    this.reason = options?.reason ?? reasonIn(options?.cause) ?? { _tag: exitCode === EXIT_USAGE ? "usage" : "failed" }
  }
}

/** Returns the error for an invalid flag, variable, file or argument. */
export const usage = (message: string | ReadonlyArray<string>): CliFailure => new CliFailure(message, EXIT_USAGE)
