/** Data that an operator copies into a stopped node's directory. The node must never delete or overwrite it. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import { segmentName } from "@chronik-effect/server/storage/segment/Names.ts"
import { contentOf, put } from "./Damage.ts"
import { DATA } from "./StorageProcess.ts"
import { TOPICS } from "./StoredLog.ts"

type Files = Disk["Service"]

export interface Foreign {
  /** The name that a warning about it contains. */
  readonly path: string
  readonly text: string
}

/** Adds a file to a log's folder, to a new folder or to the WAL. Returns undefined if the name may be the node's. */
export const plant = (disk: Files, folder: string, text: string, random: Prng): Foreign | undefined => {
  const segment = `${segmentName({ baseOffset: 1_000_000 + random.below(100), id: 0 })}.log`
  const other = `${TOPICS}/other-0.${text.padEnd(22, "A")}`
  const [path, file] = random.pick([
    [folder, `${folder}/${segment}`],
    [folder, `${folder}/notes.txt`],
    [other, `${other}/${segment}`],
    [`${DATA}/wal`, `${DATA}/wal/${String(1_000 + random.below(100)).padStart(20, "0")}.free`]
  ] as const)
  if (disk.exists(file) || (path === folder && !disk.exists(folder))) return undefined
  put(disk, file, Buffer.from(text), 0, text.length)
  return { path, text }
}

const filesBelow = (disk: Files, directory: string): ReadonlyArray<string> =>
  disk.list(directory).map((name) => `${directory}/${name}`)

/** Checks that every planted file still exists, under any name. */
export const checkForeign = (disk: Files, planted: ReadonlyArray<Foreign>): void => {
  if (planted.length === 0) return
  const texts = [`${DATA}/wal`, ...filesBelow(disk, TOPICS)]
    .flatMap((folder) => filesBelow(disk, folder))
    .filter((path) => disk.open(path, "read").size() < 32)
    .map((path) => Buffer.from(contentOf(disk, path)).toString())
  const lost = planted.find(({ text }) => !texts.includes(text))
  if (lost !== undefined) throw new Error(`an operator's file is gone from ${lost.path}`)
}
