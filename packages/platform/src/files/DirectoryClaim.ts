/**
 * A claim is the part of the data directory lock that is stored in the directory, so any process that can see the files
 * can see it.
 *
 * ```
 * lock/<number>        a claim; the highest number wins: { id, machine, pid, socket, beats }
 * lock/<id>.socket     the claimant listens here for as long as it runs
 * ```
 * A process claims the directory by hard-linking a complete file to the next number, which only one process can do. The
 * previous claimant must be dead, meaning that its socket refuses connections. That is proof if a single kernel sees
 * the socket file, from any container, so startup does not have to wait. If other hosts may have mounted the file
 * system, or it does not support sockets, the claimant rewrites its file every second as a heartbeat. A claim from
 * another host is dead once it has not changed for 10 s. No manual cleanup is needed: a crash at any point leaves only
 * a claim with a dead claimant.
 *
 * Call `lost` before acknowledging any write. That is how a claimant finds out that it lost the directory after a long
 * pause, or that its lock files were removed. A lost claim is deliberately never reacquired.
 */
import * as fs from "node:fs"
import * as os from "node:os"
import * as path from "node:path"
import { Effect, type Scope } from "effect"
import { runtime } from "../runtime/Runtime.ts"
import { codeOf, reasonOf } from "../runtime/Thrown.ts"
import { close, fitsSocketAddress, LockImpossible, listen, probe, temporarySocketPath } from "./LockSocket.ts"
import { makeDirectory } from "./MakeDirectory.ts"

export interface DirectoryClaim {
  /**
   * Returns why this process no longer owns the directory, or undefined if it still does. Cheap, because it checks the
   * disk only periodically.
   */
  readonly lost: () => string | undefined
}

export interface ClaimOptions {
  /** The host's identity. Processes that can see each other's sockets have the same value. */
  readonly machine?: string
  /** Whether other hosts may have mounted the directory. */
  readonly shared?: boolean
}

const FOLDER = "lock"
const HEARTBEAT_MS = 1_000
const randomName = (bytes: number): string => Buffer.from(runtime.randomBytes(bytes)).toString("hex")

/** A claim from another host is dead after this long without a change. */
const CLAIM_TIMEOUT_MS = 10_000
/**
 * How long a successful check of this process's claim stays valid. A claim with heartbeats is checked at every
 * heartbeat.
 */
const VERIFIED_MS = 100
const VERIFIED_MS_WITH_HEARTBEAT = 3_000

/** File systems that only one kernel can mount: ext, XFS, Btrfs, tmpfs, overlay, ZFS, F2FS, ramfs, bcachefs. */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0x2fc12fc1, 0xf2f52010, 0x858458f6, 0xca451a4e
])

interface Claimant {
  readonly id: string
  readonly machine: string
  readonly pid: number
  /** The name of the claimant's socket, or null if the file system does not support sockets. */
  readonly socket: string | null
  readonly beats: boolean
}

/** Claims the directory. If it is already claimed, returns the holder's pid. */
export const claimDirectory: (
  directory: string,
  options?: ClaimOptions
) => Effect.Effect<DirectoryClaim | { readonly heldBy: number }, LockImpossible, Scope.Scope> = Effect.fnUntraced(
  function* (directory: string, options: ClaimOptions = {}) {
    const toLockError = (cause: unknown) => new LockImpossible({ directory, reason: reasonOf(cause) })
    const folder = path.join(directory, FOLDER)
    const machine = options.machine ?? thisHost()
    const shared = yield* Effect.try({
      try: () => {
        makeDirectory(folder)
        return options.shared ?? !isLocal(folder)
      },
      catch: toLockError
    })
    const id = randomName(6)
    const socket = yield* listenIn(directory, folder, `${id}.socket`)
    const own: Claimant = { id, machine, pid: process.pid, socket, beats: shared || socket === null }
    while (true) {
      const { number, claimant } = yield* Effect.try({ try: () => newestClaim(folder, shared), catch: toLockError })
      if (claimant !== undefined && !claimant.beats && shared && claimant.machine !== machine) {
        const reason =
          `process ${claimant.pid} on another host holds or held the lock and cannot be reached. If that process ` +
          'has exited, run "chronik-effect directory unlock"'
        return yield* new LockImpossible({ directory, reason })
      }
      if (claimant !== undefined && (yield* isAlive(folder, number, claimant, own, shared))) {
        return { heldBy: claimant.pid }
      }
      const next = number + 1
      if (!(yield* Effect.try({ try: () => publish(folder, next, own), catch: toLockError }))) continue
      // Watch the previous claim once more, in case its claimant resumed at the last moment. That claimant will either
      // update its file during this wait or see the new claim.
      if (claimant !== undefined && own.beats && claimant.machine !== machine) {
        if (yield* claimChangesWithin(folder, number, 2 * HEARTBEAT_MS)) {
          fs.rmSync(path.join(folder, String(next)), { force: true })
          return { heldBy: claimant.pid }
        }
      }
      removeOtherClaims(folder, next, id)
      if (socket !== null && !fs.existsSync(path.join(folder, socket))) {
        return yield* new LockImpossible({ directory, reason: "another process started at the same time. Try again" })
      }
      return yield* holdClaim(folder, next, own)
    }
  }
)

/** Returns the pid of the live process that has claimed the directory, if any. It changes nothing. */
export const holderOf = (directory: string): Effect.Effect<number | undefined, LockImpossible> =>
  Effect.gen(function* () {
    const folder = path.join(directory, FOLDER)
    if (fs.statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true) return undefined
    const shared = !isLocal(folder)
    const { number, claimant } = newestClaim(folder, shared)
    // A damaged claim may lack any field.
    if (typeof claimant?.pid !== "number" || claimant.socket === undefined) return undefined
    return (yield* isAlive(folder, number, claimant, { machine: thisHost() }, shared)) ? claimant.pid : undefined
  }).pipe(Effect.catchDefect((cause) => Effect.fail(new LockImpossible({ directory, reason: reasonOf(cause) }))))

/**
 * Returns the socket's name, or null if the directory does not support sockets. The socket gets its final name only
 * once it is listening, because a socket that refuses connections counts as dead.
 */
const listenIn = (directory: string, folder: string, name: string) =>
  Effect.gen(function* () {
    const server = yield* Effect.acquireRelease(
      withShortPath(folder, `${name}.new`, (at) => listen(directory, at)).pipe(
        // Shared folders of virtual machines and some network file systems do not support sockets, so rely on
        // heartbeats.
        Effect.catch(() => Effect.undefined)
      ),
      (held) =>
        Effect.andThen(
          Effect.sync(() => fs.rmSync(path.join(folder, name), { force: true })),
          held === undefined ? Effect.void : close(held)
        )
    )
    if (server === undefined) return null
    // Processes of other users must be able to connect too.
    fs.chmodSync(path.join(folder, `${name}.new`), 0o666)
    fs.renameSync(path.join(folder, `${name}.new`), path.join(folder, name))
    return name
  }).pipe(Effect.catchDefect((cause) => Effect.fail(new LockImpossible({ directory, reason: reasonOf(cause) }))))

/**
 * Calls `use` with a short path to the socket. Socket addresses are limited in length, so a long path goes through a
 * descriptor or a symlink.
 */
const withShortPath = <A, E>(
  folder: string,
  name: string,
  use: (at: string) => Effect.Effect<A, E>
): Effect.Effect<A, E> => {
  const direct = path.join(folder, name)
  if (fitsSocketAddress(direct) || process.platform === "win32") return use(direct)
  if (process.platform === "linux") {
    return Effect.acquireUseRelease(
      Effect.sync(() => fs.openSync(folder, "r")),
      (descriptor) => use(`/proc/self/fd/${descriptor}/${name}`),
      (descriptor) => Effect.sync(() => fs.closeSync(descriptor))
    )
  }
  return Effect.acquireUseRelease(
    Effect.sync(() => {
      const link = path.dirname(temporarySocketPath(`chronik-${randomName(4)}/${name}`))
      fs.symlinkSync(path.resolve(folder), link)
      return link
    }),
    (link) => use(path.join(link, name)),
    (link) => Effect.sync(() => fs.rmSync(link, { force: true }))
  )
}

const isAlive = Effect.fnUntraced(function* (
  folder: string,
  number: number,
  claimant: Claimant,
  own: Pick<Claimant, "machine">,
  shared: boolean
) {
  const { socket } = claimant
  if (socket !== null && (yield* withShortPath(folder, socket, probe)).alive) return true
  // A refused connection proves that the claimant is dead only if its sockets are visible from this host.
  if (socket !== null && (!shared || claimant.machine === own.machine)) return false
  yield* Effect.logInfo(
    `The data directory was last used by process ${claimant.pid}, which is on another host or cannot be ` +
      `reached. Waiting up to ${CLAIM_TIMEOUT_MS / 1000} s for its heartbeat.`
  )
  return yield* claimChangesWithin(folder, number, CLAIM_TIMEOUT_MS)
})

/** Returns whether the claim file changes within `withinMs`. */
const claimChangesWithin = Effect.fnUntraced(function* (folder: string, number: number, withinMs: number) {
  const before = textOf(folder, number)
  for (let waited = 0; waited < withinMs; waited += HEARTBEAT_MS / 2) {
    yield* Effect.sleep(HEARTBEAT_MS / 2)
    if (textOf(folder, number) !== before) return true
  }
  return false
})

const textOf = (folder: string, number: number): string | undefined => {
  try {
    return fs.readFileSync(path.join(folder, String(number)), "utf8")
  } catch (cause) {
    if (codeOf(cause) === "ENOENT") return undefined
    throw cause
  }
}

const newestClaim = (folder: string, shared: boolean): { readonly number: number; readonly claimant?: Claimant } => {
  const numbers = fs.readdirSync(folder).filter((name) => /^\d+$/.test(name))
  const number = Math.max(0, ...numbers.map(Number))
  const text = number === 0 ? undefined : textOf(folder, number)
  if (text === undefined) return { number }
  try {
    return { number, claimant: JSON.parse(text.split("\n")[0]!) as Claimant }
  } catch {
    // Every claim file is complete when it is linked, so unreadable content has two causes. On a local file system, a
    // crash tore the file, so its claimant is dead. On a shared file system, the content may still be arriving from
    // another host, so wait for heartbeats.
    return shared ? { number, claimant: { id: "", machine: "", pid: 0, socket: null, beats: true } } : { number }
  }
}

const contentOf = (claimant: Claimant, beat: number): string => `${JSON.stringify(claimant)}\n${beat}\n`

/** Publishes the claim. Returns false if another process got there first. */
const publish = (folder: string, number: number, own: Claimant): boolean => {
  const draft = path.join(folder, `${own.id}.new`)
  fs.writeFileSync(draft, contentOf(own, 0))
  try {
    fs.linkSync(draft, path.join(folder, String(number)))
    return true
  } catch (cause) {
    if (codeOf(cause) === "EEXIST") return false
    throw cause
  } finally {
    fs.rmSync(draft, { force: true })
  }
}

/**
 * Removes the files of all other claimants, which are dead. If another process is just about to claim the directory,
 * its socket is removed too, and that process then finds this claim.
 */
const removeOtherClaims = (folder: string, number: number, id: string): void => {
  for (const name of fs.readdirSync(folder)) {
    if (name !== String(number) && !name.startsWith(id)) fs.rmSync(path.join(folder, name), { force: true })
  }
}

const holdClaim = (folder: string, number: number, own: Claimant): Effect.Effect<DirectoryClaim, never, Scope.Scope> =>
  Effect.map(
    Effect.acquireRelease(
      Effect.sync(() => new HeldClaim(folder, number, own)),
      (held) => Effect.sync(() => held.release())
    ),
    (held) => ({ lost: () => held.lost() })
  )

class HeldClaim {
  readonly #file: string
  readonly #next: string
  readonly #own: Claimant
  readonly #inode: number | undefined
  readonly #verifiedMs: number
  readonly #timer: NodeJS.Timeout | undefined
  #lost: string | undefined
  #beat = 0
  #verifiedAt = performance.now()
  /**
   * The wall-clock time of the last check. It is needed because the monotonic clock may not advance while the host is
   * suspended.
   */
  #verifiedWall = Date.now()

  constructor(folder: string, number: number, own: Claimant) {
    this.#file = path.join(folder, String(number))
    this.#next = path.join(folder, String(number + 1))
    this.#own = own
    this.#inode = this.#inodeNow()
    this.#verifiedMs = own.beats ? VERIFIED_MS_WITH_HEARTBEAT : VERIFIED_MS
    this.#timer = own.beats ? setInterval(() => this.#verify(), HEARTBEAT_MS).unref() : undefined
  }

  lost(): string | undefined {
    const isVerified =
      performance.now() - this.#verifiedAt < this.#verifiedMs &&
      Math.abs(Date.now() - this.#verifiedWall) < this.#verifiedMs
    if (this.#lost === undefined && !isVerified) this.#verify()
    return this.#lost
  }

  release(): void {
    clearInterval(this.#timer)
    this.#verify()
    if (this.#lost === undefined) fs.rmSync(this.#file, { force: true })
  }

  #verify(): void {
    if (this.#lost !== undefined) return
    try {
      const text = fs.readFileSync(this.#file, "utf8")
      if (!text.startsWith(`${JSON.stringify(this.#own)}\n`) || fs.existsSync(this.#next)) {
        this.#lost = "another process has taken over the data directory"
        return
      }
      if (this.#own.beats) fs.writeFileSync(this.#file, contentOf(this.#own, ++this.#beat), { flag: "r+" })
    } catch (cause) {
      if (!this.#holdsWithoutDescriptor(cause)) {
        this.#lost = `the lock ${this.#file} can no longer be verified (${reasonOf(cause)})`
        return
      }
    }
    this.#verifiedAt = performance.now()
    this.#verifiedWall = Date.now()
  }

  /**
   * Returns whether the claim is still held, if the regular check failed because the process ran out of file
   * descriptors. A claim without heartbeats can be checked by its inode, which needs no descriptor.
   */
  #holdsWithoutDescriptor(cause: unknown): boolean {
    if (this.#own.beats || (codeOf(cause) !== "EMFILE" && codeOf(cause) !== "ENFILE")) return false
    return this.#inode !== undefined && this.#inodeNow() === this.#inode && !fs.existsSync(this.#next)
  }

  #inodeNow(): number | undefined {
    return fs.statSync(this.#file, { throwIfNoEntry: false })?.ino
  }
}

const thisHost = (): string => {
  try {
    // The boot id identifies the running kernel. It is the same in all containers and changes on each boot.
    return fs.readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()
  } catch {
    return os.hostname()
  }
}

const isLocal = (folder: string): boolean =>
  process.platform !== "linux" || LOCAL_FILE_SYSTEMS.has(Number(fs.statfsSync(folder).type))
