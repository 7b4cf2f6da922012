/**
 * An in-memory disk for crash tests, which tracks the page cache and the medium separately.
 *
 * **Medium.** Bytes reach the medium when a sync of their file completes. Names reach it when their own directory is
 * synced, so a directory whose name was never synced is lost with all its contents. A failed sync drops the unsynced
 * data and the next sync succeeds, as in real kernels.
 *
 * **Crashes.** The test chooses the kind of loss. `lost` drops everything unsynced. `some` keeps or drops each unsynced
 * write and name change independently. `torn` does that for each 512-byte sector. `uneven` is like `torn`, but each
 * file may also keep everything or nothing. `killed` is a process crash: the page cache survives, and unsynced data
 * stays unsynced.
 */
import { crc32 } from "node:zlib"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import {
  Disk,
  DiskError,
  type DiskFile,
  type DiskOperation,
  type DiskSpace
} from "@chronik-effect/server/io/disk/Disk.ts"
import { FileContent } from "./FileContent.ts"

/** The losses that the simulators choose from. A change here changes the run of every recorded seed. */
export const LOSSES = ["lost", "some", "torn", "killed"] as const
export type Loss = (typeof LOSSES)[number] | "uneven"

const SECTOR_BYTES = 512
const SYNC_TURNS_MAX = 3

type Change =
  | { readonly _tag: "Write"; readonly operation: DiskOperation; readonly position: number; readonly bytes: Uint8Array }
  | { readonly _tag: "Truncate"; readonly length: number }

interface Inode {
  readonly now: FileContent
  readonly durable: FileContent
  unsynced: Array<Change>
}

type Names = Map<string, Inode | Directory>

/** A directory is identified by its contents, not its name. A sync saves the names in it, but not its own name. */
class Directory {
  readonly now: Names = new Map()
  readonly durable: Names = new Map()
}

/** A change of the names in one directory. */
interface Naming {
  readonly directory: Directory
  readonly apply: (names: Names) => void
}

interface PendingSync {
  readonly path: string
  readonly inode: Inode
  readonly saves: ReadonlySet<Change>
  /** The kind of the last write that the sync covers. */
  readonly operation: DiskOperation | undefined
  /** The error of an overlapping sync of the file. Linux reports a failed write-back on every open descriptor. */
  failure?: string
  readonly done: (error: DiskError | undefined) => void
}

const parentOf = (path: string) => path.slice(0, Math.max(0, path.lastIndexOf("/")))
const lastOf = (path: string) => path.slice(path.lastIndexOf("/") + 1)

const splitPaths = new Map<string, ReadonlyArray<string>>()
const SPLIT_PATHS_MAX = 10_000

/** Splits a path. The results are cached, because splitting is most of the cost of a lookup. */
const namesIn = (path: string): ReadonlyArray<string> => {
  const known = splitPaths.get(path)
  if (known !== undefined) return known
  if (splitPaths.size === SPLIT_PATHS_MAX) splitPaths.clear()
  const names = path.split("/").filter((name) => name !== "")
  splitPaths.set(path, names)
  return names
}

const rootWithData = (): Directory => {
  const root = new Directory()
  const data = new Directory()
  root.now.set("data", data)
  root.durable.set("data", data)
  return root
}

const apply = (content: FileContent, change: Change): void => {
  if (change._tag === "Truncate") content.truncate(change.length)
  else content.write(change.position, change.bytes)
}

const copyOf = (bytes: Uint8Array, start: number, length: number): Uint8Array => {
  const copy = Buffer.allocUnsafe(length)
  copy.set(bytes.subarray(start, start + length))
  return new Uint8Array(copy.buffer, copy.byteOffset, length)
}

const ZEROS = new Uint8Array(1 << 20)
const zeros = (length: number) => (length <= ZEROS.length ? ZEROS.subarray(0, length) : new Uint8Array(length))

export class SimulatedDisk {
  readonly service: Disk["Service"]
  /**
   * Called before each operation. Returning an error code fails the operation. `ESHORT` on a write leaves its first
   * half written, not counting the zeros that pad it.
   */
  reject: (operation: DiskOperation, path: string) => string | undefined = () => undefined
  /** Called before a file grows. Returning false fails the operation with `ENOSPC`. */
  mayGrow: (bytes: number) => boolean = (bytes) =>
    this.capacityBytes === undefined || this.usedBytes + bytes <= this.capacityBytes
  /** The limit for `usedBytes`, unless `mayGrow` is replaced. */
  capacityBytes: number | undefined
  /** If true, a file sync completes only through `finishSync`. */
  manualSyncs = false
  /** The file syncs in progress, oldest first. */
  readonly pendingSyncs: Array<PendingSync> = []
  /** The maximum number of concurrent file syncs. */
  mostSyncs = 0
  /** The size and the free space that the disk reports, if any. */
  space: () => DiskSpace | undefined = () => undefined
  /** The number of boundaries passed: changes of bytes and names, and the starts and ends of syncs. */
  operations = 0
  /** Called at each boundary; may call `crash`. */
  onOperation: (operation: DiskOperation, path: string) => void = () => {}
  /** Calls `done` when an asynchronous operation completes: after some event-loop ticks, or at a simulated time. */
  later: (operation: DiskOperation, done: () => void) => void = (operation, done) => {
    const end = (turns: number): void => void setImmediate(() => (turns > 0 ? end(turns - 1) : done()))
    end(operation === "datasync" ? this.#random.below(SYNC_TURNS_MAX) : 0)
  }
  /** Sees each write as it reaches the page cache. */
  onWrite: (path: string, position: number, bytes: Uint8Array) => void = () => {}
  /** The clock that commits use. */
  nowMicros: () => number = () => this.operations
  /** Operation counts by kind, for tests which assert that an operation no longer happens. */
  readonly counts = new Map<DiskOperation, number>()

  /** Whether a power failure has hit this volume, in this process or an earlier one. */
  hasLostPower = false

  readonly #random: Prng
  readonly #root: Directory
  /** The unsynced name changes, oldest first. */
  #namings: Array<Naming>
  #dead = false

  constructor(seed: number, root: Directory = rootWithData(), namings: Array<Naming> = []) {
    this.#random = new Prng(seed)
    this.#root = root
    this.#namings = namings
    this.service = this.#make()
  }

  get alive(): boolean {
    return !this.#dead
  }

  /** The total size of all files that have a name. */
  get usedBytes(): number {
    const bytesOf = (node: Inode | Directory): number =>
      node instanceof Directory ? [...node.now.values()].reduce((sum, child) => sum + bytesOf(child), 0) : node.now.size
    return bytesOf(this.#root)
  }

  /** Returns the disk that the next start finds. This instance fails every later operation. */
  crash(loss: Loss, seed: number): SimulatedDisk {
    this.#dead = true
    this.later("close", () => this.#respondToDead())
    const next = loss === "killed" ? new SimulatedDisk(seed, this.#root, this.#namings) : this.snapshot(loss, seed)
    next.hasLostPower = this.hasLostPower || loss !== "killed"
    return next
  }

  /** Returns a copy of the volume as a power failure would leave it. This instance keeps working. */
  snapshot(loss: Exclude<Loss, "killed">, seed: number): SimulatedDisk {
    return new SimulatedDisk(seed, survivors(this.#root, this.#namings, loss, new Prng(seed)))
  }

  /** Completes the nth pending sync, with an error if a code is given. */
  finishSync(index = 0, code?: string): void {
    const [sync] = this.pendingSyncs.splice(index, 1)
    if (sync === undefined) throw new Error(`sync number ${index} is not pending`)
    this.#endSync(sync, code)
  }

  /** Flips the bits of `mask` in one byte, on the medium and in the page cache. */
  damage(path: string, position: number, mask: number): void {
    const inode = this.#find(path)
    if (inode === undefined || inode instanceof Directory) throw new Error(`no file ${path}`)
    const byte = new Uint8Array(1)
    inode.now.read(byte, 0, 1, position)
    byte[0]! ^= mask
    inode.now.write(position, byte)
    inode.durable.write(position, byte)
  }

  #respondToDead(): void {
    for (const sync of this.pendingSyncs.splice(0)) sync.done(this.#error("datasync", sync.path, "EIO"))
  }

  #error(operation: DiskOperation, path: string, code: string): DiskError {
    return new DiskError({ operation, path, code })
  }

  /** Throws if the operation is to fail. */
  #ask(operation: DiskOperation, path: string): void {
    const code = this.#dead ? "EIO" : this.reject(operation, path)
    if (code !== undefined) throw this.#error(operation, path, code)
  }

  #passed(operation: DiskOperation, path: string): void {
    if (this.#dead) return
    this.operations++
    this.counts.set(operation, (this.counts.get(operation) ?? 0) + 1)
    this.onOperation(operation, path)
  }

  #change(inode: Inode, change: Change): void {
    apply(inode.now, change)
    inode.unsynced.push(change)
  }

  #write(operation: DiskOperation, path: string, inode: Inode, position: number, bytes: Uint8Array): void {
    const code = this.#dead ? "EIO" : this.reject(operation, path)
    if (code === "ESHORT") {
      const length = bytes.findLastIndex((byte) => byte !== 0) + 1 || bytes.length
      this.#change(inode, { _tag: "Write", operation, position, bytes: bytes.slice(0, length >> 1) })
    }
    if (code !== undefined) throw this.#error(operation, path, code)
    const growth = position + bytes.length - inode.now.size
    if (growth > 0 && !this.mayGrow(growth)) throw this.#error(operation, path, "ENOSPC")
    this.#change(inode, { _tag: "Write", operation, position, bytes })
    this.onWrite(path, position, bytes)
    this.#passed(operation, path)
  }

  #datasync(path: string, inode: Inode, done: (error: DiskError | undefined) => void): void {
    if (this.#dead) return this.later("close", () => done(this.#error("datasync", path, "EIO")))
    const operation = inode.unsynced.findLast((change) => change._tag === "Write")?.operation
    const sync: PendingSync = { path, inode, saves: new Set(inode.unsynced), operation, done }
    this.mostSyncs = Math.max(this.mostSyncs, this.pendingSyncs.push(sync))
    this.#passed("datasync", path)
    if (this.manualSyncs) return
    this.later("datasync", () => {
      const index = this.pendingSyncs.indexOf(sync)
      if (this.#dead || index < 0) return
      this.pendingSyncs.splice(index, 1)
      const code = sync.failure ?? this.reject("datasync", path)
      if (code !== undefined) for (const other of this.pendingSyncs) if (other.inode === inode) other.failure = code
      this.#endSync(sync, code)
    })
  }

  #endSync({ path, inode, saves, done }: PendingSync, code: string | undefined): void {
    if (code === undefined) for (const change of inode.unsynced) if (saves.has(change)) apply(inode.durable, change)
    inode.unsynced = inode.unsynced.filter((change) => !saves.has(change))
    this.#passed("datasync", path)
    // After a crash here, the data is on the medium, but the process does not learn that.
    const reported = this.#dead ? "EIO" : code
    done(reported === undefined ? undefined : this.#error("datasync", path, reported))
  }

  /** The write reaches the page cache at some point before its callback, which runs in a later tick. */
  #writeLater(run: () => void, done: (error: DiskError | undefined) => void): void {
    this.later("write", () => {
      try {
        run()
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        done(error)
        return
      }
      done(undefined)
    })
  }

  #file(path: string, inode: Inode): DiskFile {
    return {
      path,
      write: (bytes, start, length, position) =>
        this.#write("write", path, inode, position, copyOf(bytes, start, length)),
      writeLater: (bytes, start, length, position, done) =>
        this.#writeLater(() => this.#write("write", path, inode, position, copyOf(bytes, start, length)), done),
      read: (into, at, length, position) => {
        this.#ask("read", path)
        return inode.now.read(into, at, length, position)
      },
      readLater: (into, at, length, position, done) => {
        const code = this.#dead ? "EIO" : this.reject("read", path)
        this.later("read", () => {
          if (code !== undefined) done(this.#error("read", path, code), 0)
          else done(undefined, inode.now.read(into, at, length, position))
        })
      },
      allocate: (position, length) => this.#write("allocate", path, inode, position, zeros(length)),
      allocateLater: (position, length, done) =>
        this.#writeLater(() => this.#write("allocate", path, inode, position, zeros(length)), done),
      datasync: (done) => this.#datasync(path, inode, done),
      datasyncNow: () => {
        this.#ask("datasync", path)
        for (const change of inode.unsynced) apply(inode.durable, change)
        inode.unsynced = []
        this.#passed("datasync", path)
      },
      truncate: (length) => {
        this.#ask("truncate", path)
        this.#change(inode, { _tag: "Truncate", length })
        this.#passed("truncate", path)
      },
      size: () => inode.now.size,
      close: () => {}
    }
  }

  #find(path: string): Inode | Directory | undefined {
    let found: Inode | Directory | undefined = this.#root
    for (const name of namesIn(path)) {
      if (!(found instanceof Directory)) return undefined
      found = found.now.get(name)
    }
    return found
  }

  #directory(operation: DiskOperation, path: string): Directory {
    const found = this.#find(path)
    if (found instanceof Directory) return found
    throw this.#error(operation, path, "ENOENT")
  }

  #name(operation: DiskOperation, path: string, directory: Directory, change: (names: Names) => void): void {
    change(directory.now)
    this.#namings.push({ directory, apply: change })
    this.#passed(operation, path)
  }

  /** Begins to sync a directory. The returned function completes the sync, which saves only the earlier changes. */
  #beginNameSync(path: string): () => void {
    const directory = this.#find(path)
    const saves = new Set(this.#namings.filter((naming) => naming.directory === directory))
    return () => {
      for (const naming of this.#namings) if (saves.has(naming)) naming.apply(naming.directory.durable)
      this.#namings = this.#namings.filter((naming) => !saves.has(naming))
    }
  }

  #makeDirectory(path: string): void {
    if (this.#find(path) !== undefined) return
    this.#makeDirectory(parentOf(path))
    this.#ask("makeDirectory", path)
    const made = new Directory()
    const parent = this.#directory("makeDirectory", parentOf(path))
    this.#name("makeDirectory", path, parent, (names) => names.set(lastOf(path), made))
  }

  #rename(from: string, to: string): void {
    this.#ask("rename", from)
    const node = this.#find(from)
    if (node === undefined) throw this.#error("rename", from, "ENOENT")
    const [source, target] = [this.#directory("rename", parentOf(from)), this.#directory("rename", parentOf(to))]
    const go = (names: Names) => names.delete(lastOf(from))
    if (source !== target) {
      go(source.now)
      this.#namings.push({ directory: source, apply: go })
    }
    this.#name("rename", from, target, (names) => {
      // If a crash has lost the old name, the new name never existed.
      if (source === target && names.get(lastOf(from)) !== node) return
      if (source === target) go(names)
      names.set(lastOf(to), node)
    })
  }

  #open(path: string, mode: "create" | "write" | "read"): DiskFile {
    this.#ask("open", path)
    const known = this.#find(path)
    if (known instanceof Directory) throw this.#error("open", path, "EISDIR")
    if (mode !== "create") {
      if (known === undefined) throw this.#error("open", path, "ENOENT")
      return this.#file(path, known)
    }
    const directory = this.#directory("open", parentOf(path))
    if (known !== undefined) {
      // O_TRUNC keeps the file and its name.
      this.#change(known, { _tag: "Truncate", length: 0 })
      this.#passed("truncate", path)
      return this.#file(path, known)
    }
    const inode: Inode = { now: new FileContent(), durable: new FileContent(), unsynced: [] }
    this.#name("open", path, directory, (names) => names.set(lastOf(path), inode))
    return this.#file(path, inode)
  }

  #make(): Disk["Service"] {
    const remove = (path: string): void => {
      this.#ask("remove", path)
      if (this.#find(path) === undefined) return
      this.#name("remove", path, this.#directory("remove", parentOf(path)), (names) => names.delete(lastOf(path)))
    }
    return Disk.of({
      open: (path, mode) => this.#open(path, mode),
      exists: (path) => this.#find(path) !== undefined,
      list: (path) => {
        const found = this.#find(path)
        return found instanceof Directory ? [...found.now.keys()].sort() : []
      },
      makeDirectory: (path) => this.#makeDirectory(path),
      rename: (from, to) => this.#rename(from, to),
      remove,
      removeLater: (path, done) => {
        let failure: DiskError | undefined
        try {
          remove(path)
        } catch (error) {
          if (!(error instanceof DiskError)) throw error
          failure = error
        }
        this.later("remove", () => done(failure))
      },
      syncDirectory: (path) => {
        this.#ask("syncDirectory", path)
        this.#beginNameSync(path)()
        this.#passed("syncDirectory", path)
      },
      syncDirectoryLater: (path, done) => {
        const code = this.#dead ? "EIO" : this.reject("syncDirectory", path)
        const complete = this.#beginNameSync(path)
        this.later("syncDirectory", () => {
          if (!this.#dead && code === undefined) {
            complete()
            this.#passed("syncDirectory", path)
          }
          done(this.#dead || code !== undefined ? this.#error("syncDirectory", path, code ?? "EIO") : undefined)
        })
      },
      space: () => this.space(),
      absolute: (path) => path,
      join: (...parts) => parts.join("/").replace(/\/[^/]+\/\.\.$/, ""),
      nowMicros: () => this.nowMicros(),
      crc32: (bytes, seed) => crc32(bytes, seed)
    })
  }
}

/** Returns the names and bytes that survive a kernel crash. */
function survivors(root: Directory, namings: ReadonlyArray<Naming>, loss: Loss, random: Prng): Directory {
  // Journaling file systems keep a prefix of the changes, but others may keep any subset.
  const prefix = random.chance(0.5) ? random.below(namings.length + 1) : -1
  const share = random.pick([0, 0.5, 1])
  const kept = namings.filter((_, i) => loss !== "lost" && (prefix < 0 ? random.chance(share) : i < prefix))
  const changes = Map.groupBy(kept, ({ directory }) => directory)
  const bytesShare = random.pick([0.1, 0.5, 0.9])
  const survived = new Map<Inode | Directory, Inode | Directory>()
  const survive = (node: Inode | Directory): Inode | Directory => {
    const known = survived.get(node)
    if (known !== undefined) return known
    if (!(node instanceof Directory)) {
      const file = survivorOf(node, loss, loss === "uneven" ? random.pick([0, 1, 0.5, 0.9]) : bytesShare, random)
      survived.set(node, file)
      return file
    }
    const left = new Directory()
    survived.set(node, left)
    const names: Names = new Map(node.durable)
    for (const { apply } of changes.get(node) ?? []) apply(names)
    for (const [name, child] of names) left.now.set(name, survive(child))
    for (const [name, child] of left.now) left.durable.set(name, child)
    return left
  }
  return survive(root) as Directory
}

function survivorOf(inode: Inode, loss: Loss, share: number, random: Prng): Inode {
  const medium = inode.durable.copy()
  for (const change of loss === "lost" ? [] : inode.unsynced) {
    if (loss === "some" || change._tag === "Truncate") {
      if (random.chance(share)) apply(medium, change)
      continue
    }
    const { position, bytes } = change
    const end = position + bytes.length
    for (let from = position; from < end;) {
      const to = Math.min(end, (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES)
      if (random.chance(share)) medium.write(from, bytes.subarray(from - position, to - position))
      from = to
    }
  }
  return { now: medium, durable: medium.copy(), unsynced: [] }
}
