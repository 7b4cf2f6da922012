/** An object store in a directory. Its files can be copied to a bucket and back with any tool. */

import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { codeOf, reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Array as Arrays, Effect } from "effect"
import { inTurn, ObjectFiles } from "../io/ObjectFiles.ts"
import { type ObjectStore, StoreError } from "./ObjectStore.ts"

const PAGE_OBJECTS = 1_000
const TIMEOUT_SECONDS = 120

const CHECK_PERMISSIONS = "Give this user access to the directory."
const ADVICE: Readonly<Record<string, string>> = {
  EACCES: CHECK_PERMISSIONS,
  EPERM: CHECK_PERMISSIONS,
  EROFS: "Mount the file system for writing.",
  ENOSPC: "Free some space there.",
  EDQUOT: "Free some space there, or raise the quota.",
  ENOTDIR: "Use the path of a directory.",
  EISDIR: "Put the file back in place of that directory.",
  EFBIG: "Check that file, and the size of file that the file system allows.",
  ELOOP: "Correct the symbolic link."
}

/** `action` completes "Cannot". */
const run = <A>(action: string, call: (signal: AbortSignal) => Promise<A>): Effect.Effect<A, StoreError> => {
  const failure = (why: string, advice?: string): StoreError =>
    new StoreError({
      reason: advice === undefined ? "unavailable" : "rejected",
      message: `Cannot ${action}: ${why}. ${advice ?? "Check the disk or the mount."}`
    })
  return Effect.tryPromise({
    try: (signal) => inTurn(signal, call),
    catch: (cause) => {
      rethrowAssertion(cause)
      return failure(reasonOf(cause), ADVICE[codeOf(cause) ?? ""])
    }
  }).pipe(
    Effect.timeoutOrElse({
      duration: TIMEOUT_SECONDS * 1_000,
      orElse: () => Effect.fail(failure(`the file system did not respond within ${TIMEOUT_SECONDS} s`))
    })
  )
}

export const makeDirectoryStore = (path: string): ObjectStore => {
  const files = new ObjectFiles(path)
  const location = files.root
  return {
    location,
    put: (key, chunks) => run(`write to ${location}`, (signal) => files.write(key, chunks, signal)),
    get: (key, range) =>
      run(`read ${key} in ${location}`, () => files.read(key, range?.position, range?.bytes)).pipe(
        Effect.filterOrFail(
          (bytes) => bytes !== undefined,
          () => new StoreError({ reason: "missing", message: `${key} does not exist in ${location}.` })
        )
      ),
    list: (prefix, after = "") =>
      run(`list ${location}`, () => files.list(prefix, after, PAGE_OBJECTS + 1)).pipe(
        Effect.map((found) => ({ objects: found.slice(0, PAGE_OBJECTS), hasMore: found.length > PAGE_OBJECTS }))
      ),
    remove: (keys) =>
      Effect.forEach(
        Arrays.chunksOf(keys, 100),
        (some) => run(`delete from ${location}`, (signal) => files.remove(some, signal)),
        { discard: true }
      )
  }
}
