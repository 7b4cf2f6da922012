/**
 * One process a data directory, by a lock that dies with the process.
 *
 * Two locks, taken one after the other. The first is a listening local socket whose name is made of the directory's device and
 * inode, so that two paths to one directory meet. On Linux it is an abstract socket, on Windows a pipe: both vanish with their
 * process, but are seen only from the same network namespace. Elsewhere it is a socket file in the temporary directory; a file
 * that nobody answers on is left over from a dead process and is taken over. Any user can bind an abstract name: if a user with
 * no claim to the directory has it, only the second lock is taken.
 *
 * The second lies in the directory itself (`DirectoryClaim`): whoever sees the files sees it, from other containers and, by its
 * heartbeat, from other machines.
 */
import * as fs from "node:fs"
import * as os from "node:os"
import * as path from "node:path"
import { Data, Effect, type Scope } from "effect"
import { claimDirectory, type DirectoryClaim } from "./DirectoryClaim.ts"
import { ask, close, LockImpossible, listen } from "./LockSocket.ts"
import { isBoundByOthers } from "./SocketOwner.ts"
import { codeOf, reasonOf } from "./Thrown.ts"

export { LockImpossible }

export class DirectoryLocked extends Data.TaggedError("DirectoryLocked")<{
  readonly directory: string
  readonly pid: number | undefined
  /** It is not in this network namespace, so its pid may be that of another namespace too. */
  readonly elsewhere?: boolean
}> {
  override get message() {
    const holder = this.pid === undefined ? "another process" : `process ${this.pid}`
    const where = this.elsewhere === true ? " in another container or on another machine" : ""
    return `The data directory ${this.directory} is in use by ${holder}${where}. Stop it, or give this node a directory of its own.`
  }
}

const ATTEMPTS_MAX = 20
const ATTEMPT_AGAIN_AFTER = "50 millis"

/** `vanishes` with its process, or a `file` that a dead process leaves behind. */
export interface LockAddress {
  readonly kind: "vanishes" | "file"
  readonly name: string
}

/**
 * Exclusive until the scope closes or the process dies. The directory must exist. What it answers knows whether the lock is
 * still held: to be asked before anything written to the directory is promised.
 */
export const lockDirectory: (
  directory: string
) => Effect.Effect<DirectoryClaim, DirectoryLocked | LockImpossible, Scope.Scope> = Effect.fnUntraced(function* (
  directory: string
) {
  yield* lockAt(directory, yield* addressOf(directory))
  // Sockets do not lie in directories there, and a pipe is seen by the whole machine.
  if (process.platform === "win32") return { lost: () => undefined }
  const claim = yield* claimDirectory(directory)
  return "heldBy" in claim ? yield* new DirectoryLocked({ directory, pid: claim.heldBy, elsewhere: true }) : claim
})

/** The same at an address of the caller's choice. */
export const lockAt = (
  directory: string,
  address: LockAddress
): Effect.Effect<void, DirectoryLocked | LockImpossible, Scope.Scope> =>
  Effect.asVoid(
    Effect.acquireRelease(acquire(directory, address), (server) => (server === undefined ? Effect.void : close(server)))
  )

const acquire = Effect.fnUntraced(function* (directory: string, address: LockAddress) {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const server = yield* listen(directory, address.name)
    if (server !== undefined) return server
    if (isSquatted(directory, address.name)) {
      yield* Effect.logWarning(
        `A process of another user holds the lock name of ${directory}. Only the lock inside the directory is used.`
      )
      return undefined
    }
    const holder = yield* ask(address.name)
    if (holder.alive) return yield* new DirectoryLocked({ directory, pid: holder.pid })
    if (address.kind === "file" && !(yield* clearStale(address.name))) yield* Effect.sleep(ATTEMPT_AGAIN_AFTER)
  }
  const reason = `nobody answers at ${address.name}, nor can it be taken over; remove it by hand, with its .takeover`
  return yield* new LockImpossible({ directory, reason })
})

const isSquatted = (directory: string, name: string): boolean =>
  name.startsWith("\0") && isBoundByOthers(name.slice(1), [0, process.getuid!(), fs.statSync(directory).uid])

const addressOf = (directory: string): Effect.Effect<LockAddress, LockImpossible> =>
  Effect.try({
    try: (): LockAddress => {
      const { dev, ino } = fs.statSync(directory, { bigint: true })
      const name = `chronik-effect-${dev}-${ino}`
      if (process.platform === "linux") return { kind: "vanishes", name: `\0${name}` }
      if (process.platform === "win32") return { kind: "vanishes", name: `\\\\.\\pipe\\${name}` }
      return { kind: "file", name: path.join(os.tmpdir(), `${name}.sock`) }
    },
    catch: (cause) => new LockImpossible({ directory, reason: reasonOf(cause) })
  })

/**
 * Removes a socket file that nobody listens on. Only who made the takeover directory may, after asking again: else a file
 * that another process has just made anew could be removed under it. False when another process is at it.
 */
const clearStale = (name: string): Effect.Effect<boolean> =>
  Effect.acquireUseRelease(
    Effect.sync(() => unless("EEXIST", () => fs.mkdirSync(`${name}.takeover`))),
    Effect.fnUntraced(function* (mine: boolean) {
      if (!mine) return false
      const holder = yield* ask(name)
      if (!holder.alive) unless("ENOENT", () => fs.unlinkSync(name))
      return true
    }),
    (mine) => Effect.sync(() => (mine ? fs.rmdirSync(`${name}.takeover`) : undefined))
  )

/** False when the change failed for that one reason: another process was quicker. */
const unless = (code: string, change: () => void): boolean => {
  try {
    change()
    return true
  } catch (cause) {
    if (codeOf(cause) === code) return false
    throw cause
  }
}
