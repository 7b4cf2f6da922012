/** Files that stay in the data directory until an operator acts. Each one counts for as long as it exists. */
import type { Files, StorageReason } from "@chronik-effect/core/conditions/StorageConditions.ts"
import type { Disk } from "../../io/disk/Disk.ts"

const NAMED_MAX = 3

export class LeftFiles {
  /** The files that were set aside, in this run or an earlier one. */
  readonly strays: Set<string> = new Set()
  /** The files that could not be removed or shortened, with the error. */
  readonly undeleted: Map<string, string> = new Map()
  readonly #disk: Disk["Service"]

  constructor(disk: Disk["Service"]) {
    this.#disk = disk
  }

  /** Looks at the disk, because an operator deletes such files while the node runs. It stops after a few that exist. */
  readonly conditions = (): ReadonlyArray<StorageReason> => {
    const strays = this.#firstOf(this.strays)
    const undeleted = this.#firstOf(this.undeleted)
    const cause = undeleted.paths.length === 0 ? undefined : this.undeleted.get(undeleted.paths[0]!)
    return [
      ...(strays.paths.length === 0 ? [] : [{ _tag: "stray-files", ...strays } as const]),
      ...(cause === undefined ? [] : [{ _tag: "files-not-deleted", ...undeleted, cause } as const])
    ]
  }

  #firstOf(all: Set<string> | Map<string, string>): Files {
    const paths: Array<string> = []
    for (const path of all.keys()) {
      if (!this.#disk.exists(path)) all.delete(path)
      else if (paths.length === NAMED_MAX) return { paths, hasMore: true }
      else paths.push(path)
    }
    return { paths, hasMore: false }
  }
}
