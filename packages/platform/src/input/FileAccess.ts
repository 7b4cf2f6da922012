/** Runs the parts of a command that use Effect's `FileSystem`, and turns file errors into messages. */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import * as Effect from "effect/Effect"
import type { FileSystem } from "effect/FileSystem"
import { PlatformError } from "effect/PlatformError"
import type * as Scope from "effect/Scope"
import { CliFailure } from "../terminal/CliFailure.ts"

export type FileAction = "read" | "write"

export function describeFileError(
  action: FileAction,
  path: string,
  error: unknown
): { message: string; cause: unknown } {
  const cause = error instanceof PlatformError ? (error.reason.cause ?? error) : error
  // Node's file errors have this form, and any other error has at least a message.
  const { code, message } = cause as NodeJS.ErrnoException
  const advice = code === "ENOSPC" || code === "EDQUOT" ? " Free some space on that disk." : ""
  return { message: `Cannot ${action} ${path}: ${message}.${advice}`, cause }
}

export function fileFailure(action: FileAction, path: string, error: unknown): CliFailure {
  const { message, cause } = describeFileError(action, path, error)
  return new CliFailure(message, undefined, { cause })
}

/** Reports the file errors of an effect as failures to read or write `path`. */
export const orFileFailure =
  (action: FileAction, path: string) =>
  <A, R>(effect: Effect.Effect<A, PlatformError | CliFailure, R>): Effect.Effect<A, CliFailure, R> =>
    Effect.mapError(effect, (error) => (error instanceof CliFailure ? error : fileFailure(action, path, error)))

export const withFiles = <A, E, R>(effect: Effect.Effect<A, E, R>): Effect.Effect<A, E, Exclude<R, FileSystem>> =>
  Effect.provide(effect, NodeFileSystem.layer)

export const runWithFiles = <A, E>(effect: Effect.Effect<A, E, FileSystem | Scope.Scope>): Promise<A> =>
  Effect.runPromise(Effect.scoped(withFiles(effect)))
