/**
 * The directory lock allows one process per data directory, and is released when the process dies. It consists of two
 * locks, acquired in sequence.
 *
 * The first lock is a listening local socket. It is named after the directory's device and inode, so that different
 * paths to the same directory conflict. On Linux it is an abstract socket, and on Windows a pipe. Both kinds disappear
 * with their process, but are visible only within the same network namespace. On other platforms it is a socket file in
 * the temporary directory; a file with no listener is left over from a dead process and is taken over. Any user can
 * bind an abstract name, so the first lock is skipped if a user unrelated to the directory holds the name.
 *
 * The second lock is stored in the directory itself (`DirectoryClaim`). It is visible from other containers and,
 * through its heartbeat, from other hosts.
 */
import * as fs from "node:fs"
import { Data, Effect, type Scope } from "effect"
import { codeOf, reasonOf } from "../runtime/Thrown.ts"
import { claimDirectory, type DirectoryClaim, holderOf } from "./DirectoryClaim.ts"
import { close, LockImpossible, listen, probe, temporarySocketPath } from "./LockSocket.ts"
import { isBoundByOthers } from "./SocketOwner.ts"

export { LockImpossible }

export class DirectoryLocked extends Data.TaggedError("DirectoryLocked")<{
  readonly directory: string
  readonly pid: number | undefined
  /**
   * Whether the holder is outside this network namespace, in which case its pid may belong to another namespace too.
   */
  readonly elsewhere?: boolean
}> {
  override get message() {
    const holder = this.pid === undefined ? "another process" : `process ${this.pid}`
    const where = this.elsewhere === true ? " in another container or on another host" : ""
    return (
      `The data directory ${this.directory} is in use by ${holder}${where}. Stop that process, or give this node ` +
      "its own directory."
    )
  }
}

const ATTEMPTS_MAX = 20
const RETRY_DELAY = "50 millis"

/**
 * The lock's socket address. It either `vanishes` with its process, or is a `file` that a dead process leaves behind.
 */
export interface LockAddress {
  readonly kind: "vanishes" | "file"
  readonly name: string
}

/**
 * Locks an existing directory until the scope closes or the process dies. The result reports whether the lock is still
 * held; check it before acknowledging anything written to the directory.
 */
export const lockDirectory: (
  directory: string
) => Effect.Effect<DirectoryClaim, DirectoryLocked | LockImpossible, Scope.Scope> = Effect.fnUntraced(function* (
  directory: string
) {
  yield* lockAt(directory, yield* addressOf(directory))
  // Skip the second lock on Windows, which has no socket files. The pipe is already visible to the whole host.
  if (process.platform === "win32") return { lost: () => undefined }
  const claim = yield* claimDirectory(directory)
  return "heldBy" in claim ? yield* new DirectoryLocked({ directory, pid: claim.heldBy, elsewhere: true }) : claim
})

/**
 * Like `lockDirectory`, but changes nothing in the directory. It notices every holder, but keeps out only the processes
 * in this network namespace.
 */
export const lockWithoutWriting: (
  directory: string
) => Effect.Effect<void, DirectoryLocked | LockImpossible, Scope.Scope> = Effect.fnUntraced(function* (
  directory: string
) {
  yield* lockAt(directory, yield* addressOf(directory))
  const pid = yield* holderOf(directory)
  if (pid !== undefined) return yield* new DirectoryLocked({ directory, pid, elsewhere: true })
})

/** Returns whether a process in this network namespace holds the lock. It changes nothing in the directory. */
export const isDirectoryLocked = (directory: string): Effect.Effect<boolean, LockImpossible> =>
  Effect.flatMap(addressOf(directory), ({ name }) => Effect.map(probe(name), ({ alive }) => alive))

/** Acquires the socket lock at the given address. */
export const lockAt = (
  directory: string,
  address: LockAddress
): Effect.Effect<void, DirectoryLocked | LockImpossible, Scope.Scope> =>
  Effect.asVoid(
    Effect.acquireRelease(acquire(directory, address), (server) => (server === undefined ? Effect.void : close(server)))
  )

const acquire = Effect.fnUntraced(function* (directory: string, address: LockAddress) {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    // Windows has no second lock, and Wine lets two servers create one pipe.
    const isTaken = process.platform === "win32" && (yield* probe(address.name)).alive
    const server = isTaken ? undefined : yield* listen(directory, address.name)
    if (server !== undefined) return server
    if (isHeldByOtherUser(directory, address.name)) {
      yield* Effect.logWarning(
        `Another user's process holds the lock socket of ${directory}, so only the lock inside the directory ` +
          "is used."
      )
      return undefined
    }
    const holder = yield* probe(address.name)
    if (holder.alive) return yield* new DirectoryLocked({ directory, pid: holder.pid })
    if (address.kind === "file" && !(yield* clearStale(address.name))) yield* Effect.sleep(RETRY_DELAY)
  }
  const reason =
    `no process is listening on ${address.name}, but it cannot be taken over. Remove it and its .takeover ` +
    "directory manually"
  return yield* new LockImpossible({ directory, reason })
})

const isHeldByOtherUser = (directory: string, name: string): boolean =>
  name.startsWith("\0") && isBoundByOthers(name.slice(1), [0, process.getuid!(), fs.statSync(directory).uid])

const addressOf = (directory: string): Effect.Effect<LockAddress, LockImpossible> =>
  Effect.try({
    try: (): LockAddress => {
      const { dev, ino } = fs.statSync(directory, { bigint: true })
      const name = `chronik-effect-${dev}-${ino}`
      if (process.platform === "linux") return { kind: "vanishes", name: `\0${name}` }
      if (process.platform === "win32") return { kind: "vanishes", name: `\\\\.\\pipe\\${name}` }
      return { kind: "file", name: temporarySocketPath(`${name}.sock`) }
    },
    catch: (cause) => new LockImpossible({ directory, reason: reasonOf(cause) })
  })

/**
 * Removes a socket file that has no listener. To avoid removing a socket that another process has just created, this
 * function first creates a `.takeover` directory as a mutex, and then probes the socket again. Returns false if another
 * process is already taking over.
 */
const clearStale = (name: string): Effect.Effect<boolean> =>
  Effect.acquireUseRelease(
    Effect.sync(() => succeedsUnless("EEXIST", () => fs.mkdirSync(`${name}.takeover`))),
    Effect.fnUntraced(function* (hasMutex: boolean) {
      if (!hasMutex) return false
      const holder = yield* probe(name)
      if (!holder.alive) succeedsUnless("ENOENT", () => fs.unlinkSync(name))
      return true
    }),
    (hasMutex) => Effect.sync(() => (hasMutex ? fs.rmdirSync(`${name}.takeover`) : undefined))
  )

/** Runs `change`. Returns false if it fails with `code`, which means that another process got there first. */
const succeedsUnless = (code: string, change: () => void): boolean => {
  try {
    change()
    return true
  } catch (cause) {
    if (codeOf(cause) === code) return false
    throw cause
  }
}
