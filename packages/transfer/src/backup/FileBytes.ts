/** The bytes of a partition's file, and their implementation on a local disk. */
import * as fs from "node:fs"
import type { FileAction } from "@chronik-effect/platform/input/FileAccess.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { fileError } from "../errors/FileErrors.ts"
import { FILE_MODE } from "./Files.ts"

/** Every call throws or dies with `TransferError`, which ends the command. */
export interface FileBytes {
  /** The size when the file was opened. */
  readonly size: number
  /** The result is valid until the next call. It is undefined if `load` must run first. Positions never decrease. */
  read(position: number, length: number): Uint8Array | undefined
  load(): Effect.Effect<void>
  /** In these three calls, `sha256` is the checksum of the resulting file. */
  truncate(position: number, sha256: string): void
  append(bytes: Uint8Array, sha256: string): Effect.Effect<void>
  flush(sha256: string): Effect.Effect<void>
}

/** `write` creates the file if it does not exist. All calls are synchronous, so an interruption never overlaps a write. */
export const openLocalBytes = Effect.fnUntraced(function* (
  path: string,
  action: FileAction
): Effect.fn.Return<FileBytes, never, Scope.Scope> {
  const attempt = <A>(action: FileAction, call: () => A): A => {
    try {
      return call()
    } catch (error) {
      throw fileError(action, path, error)
    }
  }
  const fd = yield* Effect.acquireRelease(
    Effect.sync(() => attempt(action, () => fs.openSync(path, action === "read" ? "r" : "a+", FILE_MODE))),
    (fd) => Effect.sync(() => attempt(action, () => fs.closeSync(fd)))
  )
  let buffer = Buffer.alloc(0)
  return {
    size: attempt("read", () => fs.fstatSync(fd).size),
    read: (position, length) => {
      if (buffer.length < length) buffer = Buffer.allocUnsafe(Math.max(length, 2 * buffer.length))
      const count = attempt("read", () => fs.readSync(fd, buffer, 0, length, position))
      return buffer.subarray(0, count)
    },
    load: () => Effect.void,
    // Windows cannot truncate through a descriptor that appends.
    truncate: (position) => attempt("write", () => fs.truncateSync(path, position)),
    append: (bytes) => Effect.sync(() => attempt("write", () => fs.appendFileSync(fd, bytes))),
    flush: () => Effect.sync(() => attempt("write", () => fs.fsyncSync(fd)))
  }
})
