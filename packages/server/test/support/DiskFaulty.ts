/**
 * A simulated disk that loses unsynced data and fails operations, for tests of code that must survive both.
 *
 * **Crashes.** Written bytes reach the medium at the next sync. Until then, each 512-byte sector of each write
 * independently survives or not, as the seed determines. The same holds for names: a creation, rename or removal
 * without a later directory sync may be lost, in order or independently. As in real kernels, a failed sync loses its
 * data, and the next sync reports success.
 *
 * **Errors.** `reject` is called before each operation and may return an error code. `ESHORT` on a write leaves its
 * first half. `capacityBytes` limits the space that `allocate` and growing writes may use.
 *
 * Syncs complete after a seeded number of event-loop ticks, or only through `finishSync` if `manualSyncs` is set.
 */

import { crc32 } from "node:zlib"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Disk, DiskError, type DiskFile, type DiskOperation } from "@chronik-effect/server/io/Disk.ts"
import { MemoryPages } from "@chronik-effect/server/io/DiskMemory.ts"

const SECTOR_BYTES = 512

interface Write {
  readonly operation: DiskOperation
  readonly position: number
  readonly bytes: Uint8Array
}

/** The file that a name points to. `now` is the page cache, and `durable` is the medium. */
interface Inode {
  readonly now: MemoryPages
  readonly durable: MemoryPages
  unsynced: Array<Write>
}

interface Naming {
  readonly directory: string
  readonly apply: (names: Map<string, Inode>) => void
}

interface PendingSync {
  readonly inode: Inode
  readonly path: string
  /** Identifies the last write that the sync covers. */
  readonly operation: DiskOperation | undefined
  readonly writes: ReadonlyArray<Write>
  readonly done: (error: DiskError | undefined) => void
}

const newInode = (): Inode => ({ now: new MemoryPages(), durable: new MemoryPages(), unsynced: [] })
const parentOf = (path: string) => path.slice(0, Math.max(0, path.lastIndexOf("/")))

export class DiskFaulty {
  readonly service: Disk["Service"]
  reject: (operation: DiskOperation, path: string) => string | undefined = () => undefined
  manualSyncs = false
  capacityBytes = Number.POSITIVE_INFINITY
  /** The number of writes, allocations, sync starts, sync completions and name changes. */
  operations = 0
  /** Called after each counted operation; may call `crash`. */
  onOperation: () => void = () => {}
  readonly pendingSyncs: Array<PendingSync> = []
  /** The maximum number of concurrent syncs. */
  mostSyncs = 0

  readonly #random: Prng
  #names: Map<string, Inode>
  #durableNames: Map<string, Inode>
  readonly #directories: Set<string>
  #namings: Array<Naming> = []
  #dead = false
  #used = 0

  constructor(seed: number, names = new Map<string, Inode>(), directories = new Set<string>()) {
    this.#random = new Prng(seed)
    this.#names = names
    this.#durableNames = new Map(names)
    this.#directories = directories
    this.service = this.#make()
  }

  get alive(): boolean {
    return !this.#dead
  }

  /** The space that counts against `capacityBytes`. */
  get usedBytes(): number {
    return this.#used
  }

  /** Returns the disk as the next start finds it. This disk rejects everything from now on, and pending syncs fail. */
  crash(seed: number): DiskFaulty {
    const image = this.image(seed)
    this.#die()
    return image
  }

  /** Returns what a crash would leave now. This disk keeps working. */
  image(seed: number): DiskFaulty {
    const random = new Prng(seed)
    const names = new Map(this.#durableNames)
    // Journaling file systems keep a prefix, but other file systems need not.
    const share = random.pick([0, 0.5, 1])
    const prefix = random.chance(0.5) ? random.below(this.#namings.length + 1) : -1
    this.#namings.forEach((naming, index) => {
      if (prefix < 0 ? random.chance(share) : index < prefix) naming.apply(names)
    })
    const survivors = new Map<Inode, Inode>()
    const result = new Map<string, Inode>()
    for (const [name, inode] of names) {
      const survivor = survivors.get(inode) ?? survive(inode, random)
      survivors.set(inode, survivor)
      result.set(name, survivor)
    }
    return new DiskFaulty(seed, result, new Set(this.#directories))
  }

  /**
   * Simulates a process crash without a kernel crash. The next start sees the page cache, and unsynced data stays
   * unsynced.
   */
  kill(seed: number): DiskFaulty {
    const next = new DiskFaulty(seed, new Map(this.#names), new Set(this.#directories))
    next.#durableNames = new Map(this.#durableNames)
    next.#namings = [...this.#namings]
    this.#die()
    return next
  }

  #die(): void {
    this.#dead = true
    for (const sync of this.pendingSyncs.splice(0)) sync.done(this.#error("datasync", sync.path, "EIO"))
  }

  /** Completes the nth pending sync, with an error if a code is given. */
  finishSync(index = 0, code?: string): void {
    const [sync] = this.pendingSyncs.splice(index, 1)
    if (sync === undefined) throw new Error(`sync number ${index} is not pending`)
    // Another sync may have saved some of them meanwhile, and later writes over them.
    const writes = sync.inode.unsynced.filter((write) => sync.writes.includes(write))
    if (code === undefined) this.#settle(sync.inode, writes)
    sync.inode.unsynced = sync.inode.unsynced.filter((write) => !writes.includes(write))
    this.#counted()
    sync.done(code === undefined ? undefined : this.#error("datasync", sync.path, code))
  }

  /** Changes a byte on the medium and in the cache. */
  damage(path: string, position: number, mask: number): void {
    const inode = this.#names.get(path)
    if (inode === undefined) throw new Error(`no file ${path}`)
    const byte = new Uint8Array(1)
    inode.now.read(byte, 0, 1, position)
    byte[0]! ^= mask
    inode.now.write(byte, 0, 1, position)
    inode.durable.write(byte, 0, 1, position)
  }

  #error(operation: DiskOperation, path: string, code: string): DiskError {
    return new DiskError({ operation, path, code })
  }

  #ask(operation: DiskOperation, path: string): void {
    const code = this.#dead ? "EIO" : this.reject(operation, path)
    if (code !== undefined) throw this.#error(operation, path, code)
  }

  #counted(): void {
    this.operations++
    this.onOperation()
  }

  #settle(inode: Inode, writes: ReadonlyArray<Write>): void {
    for (const { position, bytes } of writes) inode.durable.write(bytes, 0, bytes.length, position)
  }

  #write(operation: DiskOperation, path: string, inode: Inode, position: number, bytes: Uint8Array): void {
    const code = this.#dead ? "EIO" : this.reject(operation, path)
    if (code !== undefined && code !== "ESHORT") throw this.#error(operation, path, code)
    const growth = Math.max(0, position + bytes.length - inode.now.size)
    if (this.#used + growth > this.capacityBytes) throw this.#error(operation, path, "ENOSPC")
    this.#used += growth
    const write = { operation, position, bytes: code === "ESHORT" ? bytes.slice(0, bytes.length / 2) : bytes }
    inode.now.write(write.bytes, 0, write.bytes.length, position)
    inode.unsynced.push(write)
    this.#counted()
    if (code === "ESHORT") throw this.#error(operation, path, code)
  }

  #datasync(path: string, inode: Inode, done: (error: DiskError | undefined) => void): void {
    if (this.#dead) return void setImmediate(() => done(this.#error("datasync", path, "EIO")))
    const operation = inode.unsynced.at(-1)?.operation
    const sync = { inode, path, operation, writes: [...inode.unsynced], done }
    this.pendingSyncs.push(sync)
    this.mostSyncs = Math.max(this.mostSyncs, this.pendingSyncs.length)
    this.#counted()
    if (this.manualSyncs) return
    const end = (turns: number): void => {
      if (turns > 0) return void setImmediate(() => end(turns - 1))
      const index = this.pendingSyncs.indexOf(sync)
      if (index >= 0) this.finishSync(index, this.reject("datasync", path))
    }
    setImmediate(() => end(this.#random.below(4)))
  }

  /** The data reaches the page cache at some point before the completion, which comes in a later event-loop tick. */
  #writeLater(run: () => void, done: (error: DiskError | undefined) => void): void {
    setImmediate(() => {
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
        this.#write("write", path, inode, position, bytes.slice(start, start + length)),
      writeLater: (bytes, start, length, position, done) =>
        this.#writeLater(() => this.#write("write", path, inode, position, bytes.slice(start, start + length)), done),
      read: (into, at, length, position) => {
        this.#ask("read", path)
        return inode.now.read(into, at, length, position)
      },
      readLater: (into, at, length, position, done) => {
        const code = this.#dead ? "EIO" : this.reject("read", path)
        setImmediate(() => {
          if (code !== undefined) done(this.#error("read", path, code), 0)
          else done(undefined, inode.now.read(into, at, length, position))
        })
      },
      allocate: (position, length) => this.#write("allocate", path, inode, position, new Uint8Array(length)),
      allocateLater: (position, length, done) =>
        this.#writeLater(() => this.#write("allocate", path, inode, position, new Uint8Array(length)), done),
      datasync: (done) => this.#datasync(path, inode, done),
      datasyncNow: () => {
        this.#ask("datasync", path)
        this.#settle(inode, inode.unsynced)
        inode.unsynced = []
        this.#counted()
      },
      truncate: (length) => {
        this.#ask("truncate", path)
        this.#used -= Math.max(0, inode.now.size - length)
        inode.now.truncate(length)
        inode.durable.truncate(length)
      },
      size: () => inode.now.size,
      close: () => {}
    }
  }

  #rename(naming: Naming): void {
    naming.apply(this.#names)
    this.#namings.push(naming)
    this.#counted()
  }

  #syncNames(directory: string): void {
    // Name changes reach the journal in order, across all directories.
    const last = this.#namings.findLastIndex((naming) => naming.directory === directory)
    for (const naming of this.#namings.splice(0, last + 1)) naming.apply(this.#durableNames)
    this.#counted()
  }

  #make(): Disk["Service"] {
    const under = (path: string) => (name: string) => name.startsWith(`${path}/`)
    const remove = (path: string): void => {
      this.#ask("remove", path)
      const inode = this.#names.get(path)
      if (inode === undefined) return
      this.#used -= inode.now.size
      this.#rename({ directory: parentOf(path), apply: (names) => names.delete(path) })
    }
    return Disk.of({
      open: (path, mode) => {
        this.#ask("open", path)
        if (mode === "create") {
          const inode = newInode()
          this.#rename({ directory: parentOf(path), apply: (names) => names.set(path, inode) })
        }
        const inode = this.#names.get(path)
        if (inode === undefined) throw this.#error("open", path, "ENOENT")
        return this.#file(path, inode)
      },
      exists: (path) => this.#names.has(path) || this.#directories.has(path),
      list: (path) => {
        const names = [...this.#names.keys(), ...this.#directories].filter(under(path))
        return [...new Set(names.map((name) => name.slice(path.length + 1).split("/")[0]!))].sort()
      },
      makeDirectory: (path) => {
        const parts = path.split("/")
        for (let i = 1; i <= parts.length; i++) this.#directories.add(parts.slice(0, i).join("/"))
      },
      rename: (from, to) => {
        this.#ask("rename", from)
        if (!this.#names.has(from)) throw this.#error("rename", from, "ENOENT")
        const apply = (names: Map<string, Inode>) => {
          const inode = names.get(from)
          if (inode === undefined) return
          names.delete(from)
          names.set(to, inode)
        }
        this.#rename({ directory: parentOf(to), apply })
      },
      remove,
      removeLater: (path, done) => {
        let failure: DiskError | undefined
        try {
          remove(path)
        } catch (error) {
          if (!(error instanceof DiskError)) throw error
          failure = error
        }
        setImmediate(() => done(failure))
      },
      syncDirectory: (path) => {
        this.#ask("syncDirectory", path)
        this.#syncNames(path)
      },
      syncDirectoryLater: (path, done) => {
        const code = this.#dead ? "EIO" : this.reject("syncDirectory", path)
        setImmediate(() => {
          if (this.#dead || code !== undefined) return done(this.#error("syncDirectory", path, code ?? "EIO"))
          this.#syncNames(path)
          done(undefined)
        })
      },
      space: () => undefined,
      absolute: (path) => path,
      join: (...parts) => parts.join("/").replace(/\/[^/]+\/\.\.$/, ""),
      nowMicros: () => this.operations,
      crc32: (bytes, seed) => crc32(bytes, seed)
    })
  }
}

/** Returns the medium after a crash, with some sectors of the unsynced writes. */
function survive(inode: Inode, random: Prng): Inode {
  const medium = inode.durable.copy()
  // Keeps all sectors, none, or each independently. This makes the extremes more likely than coin flips would.
  const share = [0, 1, 0.5, 0.9][random.below(4)]!
  for (const { position, bytes } of inode.unsynced) {
    const end = position + bytes.length
    for (let from = position; from < end; ) {
      const to = Math.min(end, (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES)
      if (random.chance(share)) medium.write(bytes, from - position, to - from, from)
      from = to
    }
  }
  return { now: medium, durable: medium.copy(), unsynced: [] }
}
