/** The stricter conventions of `storage/`: its imports go in one direction, and each piece of state has one owner. */
import { importsOf, type Problems, where, within } from "./checks.ts"
import { STORAGE_FOLDERS, STORAGE_ROOT } from "./Layers.ts"
import type { Source } from "./Source.ts"

const LEGACY = `${STORAGE_ROOT}/legacy`

const storageOf = (sources: ReadonlyArray<Source>) => sources.filter(({ path }) => within(path, STORAGE_ROOT))

export const mutableFieldProblems = (sources: ReadonlyArray<Source>): Problems =>
  storageOf(sources).flatMap((source) =>
    source.publicMutables.map(
      ({ name, line }) => `${where(source, line)} lets other code assign ${name}. Make it readonly or private.`
    )
  )

const rankOf = (path: string) => STORAGE_FOLDERS.findIndex((folder) => within(path, `${STORAGE_ROOT}/${folder}`))

/** A folder may import only the folders before it in `STORAGE_FOLDERS`. */
export const folderOrderProblems = (sources: ReadonlyArray<Source>): Problems =>
  storageOf(sources).flatMap((source) => {
    const rank = rankOf(source.path)
    if (rank < 0) return [`${source.path} is in no folder that STORAGE_FOLDERS lists in test/tidy/Layers.ts.`]
    return importsOf(source)
      .filter(({ target }) => rankOf(target) > rank)
      .map(({ target, line }) => `${where(source, line)} imports ${target}, but may import only earlier folders.`)
  })

/** The code for old formats is loaded only for a data directory that needs it. */
export const legacyProblems = (sources: ReadonlyArray<Source>): Problems =>
  sources
    .filter(({ path }) => !within(path, LEGACY))
    .flatMap((source) =>
      importsOf(source)
        .filter(({ target, kind }) => within(target, LEGACY) && kind !== "dynamic")
        .map(({ target, line }) => `${where(source, line)} imports ${target} statically. Load it with import().`)
    )
