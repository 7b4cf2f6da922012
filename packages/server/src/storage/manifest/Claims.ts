/**
 * The claims are the node's record of what it has created in `topics/` and not yet deleted. The node deletes only what
 * it has claimed, and sets everything else aside (`directory/Strays`).
 *
 * A claim is made before its file or folder exists, and released after the deletion is durable. The manifest stores it
 * as a path below `topics/`. The claim of a segment has no suffix, and covers the indexes too. `<segment>+` claims the
 * bytes beyond the listed size of a closed file.
 *
 * A writer that creates a file holds views of the commit ring, which a new WAL record could overwrite. A fiber
 * therefore records the claims, and `RecentWrites` has them until they are durable. A power loss in between can turn a
 * new file into a stray, which is harmless.
 */

import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { Work } from "@chronik-effect/core/base/Work.ts"
import { Effect, Queue } from "effect"
import { DiskError } from "../../io/disk/Disk.ts"
import { RECENT_WRITES_FILE } from "../directory/Entries.ts"
import type { StrayContext } from "../directory/Strays.ts"
import { isScratchFile, SEGMENT_SUFFIXES, stemOf } from "../segment/Names.ts"
import type { SegmentFileHandles } from "../segment/SegmentFileHandles.ts"
import type { Wal } from "../wal/Wal.ts"
import type { Journal } from "./Journal.ts"
import { encodeRecentWrites, type RecentWrites } from "./RecentWrites.ts"

const NAMES_PER_EDIT = 8
const TAIL = "+"
const UNRECORDED = Number.POSITIVE_INFINITY

export interface ClaimsParts extends StrayContext {
  readonly wal: Wal["Service"]
  readonly journal: Journal
  readonly handles: SegmentFileHandles
  readonly dataDirectory: string
  /** `<data directory>/topics`. */
  readonly directory: string
}

export class Claims {
  /** Whether the WAL has lost its end or was replaced with an older copy, so that the files may be newer. */
  readonly isWalBehind: boolean
  /** Whether the manifest was written by a release without claims. */
  readonly isUpgrade: boolean
  readonly #parts: ClaimsParts
  readonly #wakeUps: Queue.Queue<void>
  /** The changes that the manifest does not have yet: true for a claim, and false for a release. */
  readonly #unsaved = new Map<string, boolean>()
  /** The claims in `RecentWrites`, oldest first, in groups with the WAL address at which a group is durable. */
  #recent: Array<{ address: number; readonly names: Set<string> }> = []
  #address: number
  #hasWarned = false

  constructor(parts: ClaimsParts, found: RecentWrites, wakeUps: Queue.Queue<void>) {
    this.#parts = parts
    this.#wakeUps = wakeUps
    this.isWalBehind = found.address >= (parts.wal.recovered.runs.at(-1)?.end ?? 0)
    this.isUpgrade = parts.journal.claims === undefined
    this.#address = this.isWalBehind ? -1 : found.address
    if (!this.isWalBehind) for (const name of found.names) this.#claim(name)
    parts.journal.onDurable((address) => {
      this.#address = Math.max(this.#address, address)
      if (this.#unsaved.size > 0) Queue.offerUnsafe(wakeUps, undefined)
      if (this.#all().next().done !== true) this.#writeRecent()
    })
  }

  /** The fiber's main loop. It waits while the WAL is full, because deletions need the WAL's last bytes. */
  readonly run: Effect.Effect<never> = Effect.suspend(() =>
    Effect.forever(Effect.map(Queue.take(this.#wakeUps), () => this.#parts.wal.full() || this.save()))
  )

  /** The claims that may not be durable in the WAL yet. */
  get recent(): ReadonlyArray<string> {
    const durableAddress = this.#parts.wal.durableAddress()
    return this.#recent.flatMap(({ address, names }) => (address > durableAddress ? [...names] : []))
  }

  /** Returns whether the node has created the file or folder. */
  has(path: string): boolean {
    const name = this.#nameOf(path)
    return this.#has(name) || isScratchFile(name.split("/")[1] ?? "")
  }

  /** Claims a file or folder that is about to be created. */
  add(path: string): void {
    if (this.#claim(this.#nameOf(path))) this.#writeRecent()
  }

  /** Claims something that exists. If a crash undoes this, the next startup finds the same reason again. */
  adopt(path: string): void {
    const name = this.#nameOf(path)
    if (!this.#has(name)) this.#change(name, true)
  }

  hasTail(path: string): boolean {
    return this.#has(this.#nameOf(path) + TAIL)
  }

  /** Claims the bytes beyond a file's listed size. Call it before the edit that closes or shortens the file. */
  addTail(path: string): void {
    if (this.hasTail(path)) return
    this.#change(this.#nameOf(path) + TAIL, true)
    this.save()
  }

  /** Gives up a claim, so that the file is set aside instead of deleted. */
  giveUp(path: string): void {
    this.#release([this.#nameOf(path)])
    this.save()
  }

  /**
   * Releases the claims of deleted files and folders. The deletions must be durable. A path that exists again by the
   * time of its step keeps its claim.
   */
  *releasing(paths: Iterable<string>): Work<void> {
    const folders = new Set<string>()
    for (const path of paths) {
      const name = this.#nameOf(path)
      if (name.includes("/")) this.#releaseIfGone(name, [name, name + TAIL])
      else folders.add(name)
      yield
    }
    if (folders.size === 0) return
    for (const name of [...(this.#parts.journal.claims ?? [])].concat([...this.#unsaved.keys()])) {
      const folder = name.split("/", 1)[0]!
      if (folders.has(folder)) this.#releaseIfGone(folder, [name])
      yield
    }
  }

  #releaseIfGone(deleted: string, names: ReadonlyArray<string>): void {
    const claimed = names.filter((name) => this.#has(name))
    if (claimed.length > 0 && !this.#exists(deleted)) this.#release(claimed)
  }

  /** Returns the claimed paths that do not exist, and whose claims a crash has therefore left. */
  missing(isListed: (path: string) => boolean): ReadonlyArray<string> {
    const names = [...this.#all()].filter((name) => !name.endsWith(TAIL) && !isListed(this.#pathOf(name)))
    return names.filter((name) => !this.#exists(name)).map((name) => this.#pathOf(name))
  }

  /** Records all changes in the manifest. */
  save(): void {
    const { journal, wal } = this.#parts
    const changes = [...this.#unsaved]
    this.#unsaved.clear()
    for (const _tag of ["Claim", "Release"] as const) {
      const names = changes.filter(([, isClaim]) => isClaim === (_tag === "Claim")).map(([name]) => name)
      for (let i = 0; i < names.length; i += NAMES_PER_EDIT)
        journal.record(0, { _tag, names: names.slice(i, i + NAMES_PER_EDIT) })
    }
    const last = this.#recent.at(-1)
    if (last?.address === UNRECORDED && journal.drain()) last.address = wal.endAddress()
  }

  /** Ends the startup, once everything unclaimed has been set aside. */
  examined(): void {
    if (this.#parts.journal.claims === undefined) this.#parts.journal.record(0, { _tag: "Claim", names: [] })
    if (this.isWalBehind) this.#writeRecent()
    // After a crash, nothing in the WAL itself shows that its newest segment is missing.
    this.#parts.wal.onSegmentUsed((address) => {
      this.#address = Math.max(this.#address, address)
      this.#writeRecent()
    })
  }

  #has(name: string): boolean {
    return this.#unsaved.get(name) ?? this.#parts.journal.claims?.has(name) === true
  }

  *#all(): Generator<string> {
    for (const name of this.#parts.journal.claims ?? []) if (!this.#unsaved.has(name)) yield name
    for (const [name, isClaim] of this.#unsaved) if (isClaim) yield name
  }

  #claim(name: string): boolean {
    if (this.#has(name)) return false
    this.#change(name, true)
    if (this.#recent.at(-1)?.address !== UNRECORDED) this.#recent.push({ address: UNRECORDED, names: new Set() })
    this.#recent.at(-1)!.names.add(name)
    return true
  }

  #release(names: ReadonlyArray<string>): void {
    for (const name of names) this.#change(name, false)
    if (names.filter((name) => this.#recent.some((group) => group.names.delete(name))).length > 0) this.#writeRecent()
  }

  #change(name: string, isClaim: boolean): void {
    if (isClaim === (this.#parts.journal.claims?.has(name) === true)) this.#unsaved.delete(name)
    else this.#unsaved.set(name, isClaim)
    Queue.offerUnsafe(this.#wakeUps, undefined)
  }

  #nameOf(path: string): string {
    if (costlyAssertions) assert(path.startsWith(this.#parts.directory), "a claim must be in the topics folder")
    return stemOf(path.slice(this.#parts.directory.length + 1).replace("\\", "/"))
  }

  #pathOf(name: string): string {
    return this.#parts.disk.join(this.#parts.directory, ...name.split("/"))
  }

  #exists(name: string): boolean {
    return ["", ...SEGMENT_SUFFIXES].some((suffix) => this.#parts.disk.exists(this.#pathOf(name) + suffix))
  }

  #writeRecent(): void {
    const { disk, handles, wal, dataDirectory, warn } = this.#parts
    const path = disk.join(dataDirectory, RECENT_WRITES_FILE)
    this.#recent = this.#recent.filter(({ address }) => address > wal.durableAddress())
    const bytes = encodeRecentWrites(disk, { address: this.#address, names: this.recent })
    try {
      handles.get(path, !disk.exists(path)).write(bytes, 0, bytes.length, 0)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (!this.#hasWarned) warn(`A crash may now leave unused files with the suffix .stray. ${error.message}`)
      this.#hasWarned = true
    }
  }
}
