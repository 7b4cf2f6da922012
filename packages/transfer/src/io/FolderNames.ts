/**
 * Sorted listings of folders. A file system can only list a whole folder, so the end of a large listing is kept while no
 * other process changes the folder's modification time.
 *
 * **Gotchas** Another process's file is missed if it appears in the same instant as a change that is already known. It is
 * found with that process's next change, or a minute after this process has stopped writing to the folder.
 */
import * as fs from "node:fs/promises"
import { basename, dirname } from "node:path"
import { codeOf } from "@chronik-effect/platform/runtime/Thrown.ts"

const LARGE_FOLDER_NAMES = 2_000
const KEPT_MS = 60_000

interface Listing {
  readonly first: string
  readonly names: ReadonlyArray<string>
  readonly version: string | undefined
  readonly expiresMs: number
}

/** Resolves to undefined if the path does not exist. */
export const ifPresent = <A>(call: Promise<A>): Promise<A | undefined> =>
  call.catch((cause) => {
    if (codeOf(cause) !== "ENOENT") throw cause
    return undefined
  })

const versionOf = async (folder: string): Promise<string | undefined> => {
  const stats = await ifPresent(fs.stat(folder, { bigint: true }))
  return stats && `${stats.ino} ${stats.ctimeNs} ${stats.mtimeNs}`
}

export class FolderNames {
  readonly #listings = new Map<string, Listing>()

  /** Returns the names from `first` on. */
  async from(folder: string, first: string): Promise<ReadonlyArray<string>> {
    const version = await versionOf(folder)
    for (const [path, { expiresMs }] of this.#listings) if (expiresMs < performance.now()) this.#listings.delete(path)
    const kept = this.#listings.get(folder)
    if (kept !== undefined && kept.version === version && kept.first <= first) {
      const names = kept.names.filter((name) => name >= first)
      this.#listings.set(folder, { ...kept, first, names })
      return names
    }
    // On some network mounts, `withFileTypes` would start a `stat` for every file at once.
    const entries = (await ifPresent(fs.readdir(folder))) ?? []
    const names = entries.filter((name) => name >= first).sort()
    if (entries.length >= LARGE_FOLDER_NAMES) {
      this.#listings.set(folder, { first, names, version, expiresMs: performance.now() + KEPT_MS })
    }
    return names
  }

  /** Runs `create`, which makes the file appear, and keeps the folder's listing current. */
  async add(path: string, create: () => Promise<void>): Promise<void> {
    const folder = dirname(path)
    const kept = this.#listings.get(folder)
    const isCurrent = kept !== undefined && kept.version === (await versionOf(folder))
    await create()
    const version = isCurrent ? await versionOf(folder) : undefined
    if (isCurrent && this.#listings.get(folder) === kept && kept.names.length < LARGE_FOLDER_NAMES) {
      const names = [...new Set(kept.names).add(basename(path))].sort()
      this.#listings.set(folder, { ...kept, version, names, expiresMs: performance.now() + KEPT_MS })
    } else this.#listings.delete(folder)
  }
}
