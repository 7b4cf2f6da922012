/**
 * The part of a data directory's lock that lies in the directory: seen by whoever sees the files.
 *
 * ```
 * lock/<number>        who claims the directory: the highest number counts. { id, machine, pid, socket, beats }
 * lock/<id>.socket     where the claimant listens as long as it lives
 * ```
 * A claim is made by linking a finished file to the next number, which succeeds for one process only. The one before must be
 * dead: its socket refuses. That proves it where one kernel sees the socket file, from whatever container, and there a start
 * waits for nothing. On a file system that other machines may have mounted, and where there are no sockets, the claimant
 * changes its file each second; a claim of another machine is dead when it did not change for ten. Nothing has to be cleared
 * by hand: what a crash leaves at any moment is a claim without a living claimant.
 *
 * `lost` must be asked before what was written is promised to anybody. A claimant that was stopped for long, or whose files were
 * removed, finds out there. It deliberately never takes a lost claim back.
 */
import * as fs from "node:fs"
import * as os from "node:os"
import * as path from "node:path"
import { Effect, type Scope } from "effect"
import { ask, close, LockImpossible, listen } from "./LockSocket.ts"
import { makeDirectory } from "./MakeDirectory.ts"
import { runtime } from "./Runtime.ts"
import { codeOf, reasonOf } from "./Thrown.ts"

export interface DirectoryClaim {
  /** Why the directory is no longer this process's, or undefined. Cheap: looks at the disk now and then only. */
  readonly lost: () => string | undefined
}

export interface ClaimOptions {
  /** Which machine this is; processes that see each other's sockets have the same. */
  readonly machine?: string
  /** Whether other machines may have the directory mounted. */
  readonly shared?: boolean
}

const FOLDER = "lock"
const BEAT_MS = 1_000
const randomName = (bytes: number): string => Buffer.from(runtime.randomBytes(bytes)).toString("hex")

/** Without a change for so long a claim of another machine is dead. */
const SILENT_MS = 10_000
/** A proof of one's own claim counts for so long. With beats it is the beat's, else a look at the file. */
const PROVED_MS = 100
const PROVED_MS_BEATING = 3_000
/** What fits into the address of a socket everywhere, with room for its end. */
const SOCKET_PATH_BYTES_MAX = 100

/** File systems that one kernel alone has mounted: ext, XFS, Btrfs, tmpfs, overlay, ZFS, F2FS, ramfs, bcachefs. */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630, 0x2fc12fc1, 0xf2f52010, 0x858458f6, 0xca451a4e
])

interface Claimant {
  readonly id: string
  readonly machine: string
  readonly pid: number
  /** Name of its socket, or null where the file system has none. */
  readonly socket: string | null
  readonly beats: boolean
}

/** Answers who holds it when it is taken. */
export const claimDirectory: (
  directory: string,
  options?: ClaimOptions
) => Effect.Effect<DirectoryClaim | { readonly heldBy: number }, LockImpossible, Scope.Scope> = Effect.fnUntraced(
  function* (directory: string, options: ClaimOptions = {}) {
    const failed = (cause: unknown) => new LockImpossible({ directory, reason: reasonOf(cause) })
    const folder = path.join(directory, FOLDER)
    const machine = options.machine ?? thisMachine()
    const shared = yield* Effect.try({
      try: () => {
        makeDirectory(folder)
        return options.shared ?? !isLocal(folder)
      },
      catch: failed
    })
    const id = randomName(6)
    const socket = yield* listenIn(directory, folder, `${id}.socket`)
    const own: Claimant = { id, machine, pid: process.pid, socket, beats: shared || socket === null }
    while (true) {
      const { number, claimant } = yield* Effect.try({ try: () => newest(folder, shared), catch: failed })
      if (claimant !== undefined && !claimant.beats && shared && claimant.machine !== machine) {
        const reason = `process ${claimant.pid} of another machine has it, or had it, where it cannot be asked. If that is gone, remove ${folder}`
        return yield* new LockImpossible({ directory, reason })
      }
      if (claimant !== undefined && (yield* isAlive(folder, number, claimant, own, shared))) {
        return { heldBy: claimant.pid }
      }
      const next = number + 1
      if (!(yield* Effect.try({ try: () => publish(folder, next, own), catch: failed }))) continue
      // A claimant that woke up in the last moment has changed its file, or finds the new one.
      if (claimant !== undefined && own.beats && claimant.machine !== machine) {
        if (yield* changes(folder, number, 2 * BEAT_MS)) {
          fs.rmSync(path.join(folder, String(next)), { force: true })
          return { heldBy: claimant.pid }
        }
      }
      sweep(folder, next, id)
      if (socket !== null && !fs.existsSync(path.join(folder, socket))) {
        return yield* new LockImpossible({ directory, reason: "another process began at the same moment. Start again" })
      }
      return yield* hold(folder, next, own)
    }
  }
)

/** The name, or null where sockets cannot lie in the directory. Renamed once it listens: a socket that refuses is dead. */
const listenIn = (directory: string, folder: string, name: string) =>
  Effect.gen(function* () {
    const server = yield* Effect.acquireRelease(
      reaching(folder, `${name}.new`, (at) => listen(directory, at)).pipe(
        // Shared folders of virtual machines and some network file systems have no sockets: the beats must do.
        Effect.catch(() => Effect.undefined)
      ),
      (held) =>
        Effect.andThen(
          Effect.sync(() => fs.rmSync(path.join(folder, name), { force: true })),
          held === undefined ? Effect.void : close(held)
        )
    )
    if (server === undefined) return null
    // Another user's process must be able to ask, too.
    fs.chmodSync(path.join(folder, `${name}.new`), 0o666)
    fs.renameSync(path.join(folder, `${name}.new`), path.join(folder, name))
    return name
  }).pipe(Effect.catchDefect((cause) => Effect.fail(new LockImpossible({ directory, reason: reasonOf(cause) }))))

/** Sockets have short addresses: a deep directory is reached through a descriptor or a link. */
const reaching = <A, E>(
  folder: string,
  name: string,
  use: (at: string) => Effect.Effect<A, E>
): Effect.Effect<A, E> => {
  const direct = path.join(folder, name)
  if (Buffer.byteLength(direct) <= SOCKET_PATH_BYTES_MAX || process.platform === "win32") return use(direct)
  if (process.platform === "linux") {
    return Effect.acquireUseRelease(
      Effect.sync(() => fs.openSync(folder, "r")),
      (descriptor) => use(`/proc/self/fd/${descriptor}/${name}`),
      (descriptor) => Effect.sync(() => fs.closeSync(descriptor))
    )
  }
  return Effect.acquireUseRelease(
    Effect.sync(() => {
      const link = path.join(os.tmpdir(), `chronik-${randomName(4)}`)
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
  own: Claimant,
  shared: boolean
) {
  const { socket } = claimant
  if (socket !== null && (yield* reaching(folder, socket, ask)).alive) return true
  // A dead socket is proof only where its owner's sockets can be seen.
  if (socket !== null && (!shared || claimant.machine === own.machine)) return false
  yield* Effect.logInfo(
    `The data directory was last used by process ${claimant.pid} of another machine, or where it cannot be asked. Waiting up to ${SILENT_MS / 1000} s for a sign of life.`
  )
  return yield* changes(folder, number, SILENT_MS)
})

/** Whether the claim changes within that time. */
const changes = Effect.fnUntraced(function* (folder: string, number: number, withinMs: number) {
  const before = textOf(folder, number)
  for (let waited = 0; waited < withinMs; waited += BEAT_MS / 2) {
    yield* Effect.sleep(BEAT_MS / 2)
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

const newest = (folder: string, shared: boolean): { readonly number: number; readonly claimant?: Claimant } => {
  const numbers = fs.readdirSync(folder).filter((name) => /^\d+$/.test(name))
  const number = Math.max(0, ...numbers.map(Number))
  const text = number === 0 ? undefined : textOf(folder, number)
  if (text === undefined) return { number }
  try {
    return { number, claimant: JSON.parse(text.split("\n")[0]!) as Claimant }
  } catch {
    // It was whole when it was linked. A crash of the only machine has torn it; of another machine it may still be on its way.
    return shared ? { number, claimant: { id: "", machine: "", pid: 0, socket: null, beats: true } } : { number }
  }
}

const contentOf = (claimant: Claimant, beat: number): string => `${JSON.stringify(claimant)}\n${beat}\n`

/** False when another process was quicker. */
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

/** What dead claimants have left. Who is about to claim loses its socket too, and finds this claim. */
const sweep = (folder: string, number: number, id: string): void => {
  for (const name of fs.readdirSync(folder)) {
    if (name !== String(number) && !name.startsWith(id)) fs.rmSync(path.join(folder, name), { force: true })
  }
}

const hold = (folder: string, number: number, own: Claimant): Effect.Effect<DirectoryClaim, never, Scope.Scope> =>
  Effect.map(
    Effect.acquireRelease(
      Effect.sync(() => new Held(folder, number, own)),
      (held) => Effect.sync(() => held.release())
    ),
    (held) => ({ lost: () => held.lost() })
  )

class Held {
  readonly #file: string
  readonly #next: string
  readonly #own: Claimant
  readonly #inode: number | undefined
  readonly #provedMs: number
  readonly #timer: NodeJS.Timeout | undefined
  #lost: string | undefined
  #beat = 0
  #provedAt = performance.now()
  /** A machine that slept may not have counted it. */
  #provedWall = Date.now()

  constructor(folder: string, number: number, own: Claimant) {
    this.#file = path.join(folder, String(number))
    this.#next = path.join(folder, String(number + 1))
    this.#own = own
    this.#inode = this.#inodeNow()
    this.#provedMs = own.beats ? PROVED_MS_BEATING : PROVED_MS
    this.#timer = own.beats ? setInterval(() => this.#prove(), BEAT_MS).unref() : undefined
  }

  lost(): string | undefined {
    const isProved =
      performance.now() - this.#provedAt < this.#provedMs && Math.abs(Date.now() - this.#provedWall) < this.#provedMs
    if (this.#lost === undefined && !isProved) this.#prove()
    return this.#lost
  }

  release(): void {
    clearInterval(this.#timer)
    this.#prove()
    if (this.#lost === undefined) fs.rmSync(this.#file, { force: true })
  }

  #prove(): void {
    if (this.#lost !== undefined) return
    try {
      const text = fs.readFileSync(this.#file, "utf8")
      if (!text.startsWith(`${JSON.stringify(this.#own)}\n`) || fs.existsSync(this.#next)) {
        this.#lost = "another process has taken the data directory"
        return
      }
      if (this.#own.beats) fs.writeFileSync(this.#file, contentOf(this.#own, ++this.#beat), { flag: "r+" })
    } catch (cause) {
      if (!this.#holdsWithoutDescriptor(cause)) {
        this.#lost = `the lock ${this.#file} cannot be proven any more (${reasonOf(cause)})`
        return
      }
    }
    this.#provedAt = performance.now()
    this.#provedWall = Date.now()
  }

  /** Running out of file descriptors does not lose the lock. A claim that needs no beats can be checked without one. */
  #holdsWithoutDescriptor(cause: unknown): boolean {
    if (this.#own.beats || (codeOf(cause) !== "EMFILE" && codeOf(cause) !== "ENFILE")) return false
    return this.#inode !== undefined && this.#inodeNow() === this.#inode && !fs.existsSync(this.#next)
  }

  #inodeNow(): number | undefined {
    return fs.statSync(this.#file, { throwIfNoEntry: false })?.ino
  }
}

const thisMachine = (): string => {
  try {
    // Of the running kernel: the same in all of its containers, another one after each boot.
    return fs.readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim()
  } catch {
    return os.hostname()
  }
}

const isLocal = (folder: string): boolean =>
  process.platform !== "linux" || LOCAL_FILE_SYSTEMS.has(Number(fs.statfsSync(folder).type))
