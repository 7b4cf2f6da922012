/**
 * Loads the test kit's chunks from the code that an earlier test file has compiled. A runner starts a process per file,
 * in which compiling would take half of the first test's CPU time. Only `import` of the kit runs this module.
 */
import { CodeCache } from "../../process/CodeCache.ts"

const { lstatSync, mkdirSync, readdirSync, rmSync } = process.getBuiltinModule("node:fs")
const { createRequire, Module } = process.getBuiltinModule("node:module")
const { tmpdir } = process.getBuiltinModule("node:os")
const { dirname, join, resolve } = process.getBuiltinModule("node:path")

/** Each build has other file names, so the code of earlier ones would pile up. Code that is still in use is saved again. */
const AGE_MS_MAX = 7 * 86_400_000
const OPEN_TO_OTHERS = 0o077

/** Returns undefined if this user has no private folder, which only makes the tests slower. */
function cacheFolder(): string | undefined {
  try {
    const user = process.geteuid?.()
    const folder = resolve(process.env.NODE_COMPILE_CACHE || tmpdir(), `chronik-effect-testing-${user ?? "user"}`)
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    const found = lstatSync(folder)
    const isPrivate = user === undefined || (found.uid === user && (found.mode & OPEN_TO_OTHERS) === 0)
    return found.isDirectory() && isPrivate ? folder : undefined
  } catch {
    return undefined
  }
}

function deleteOldCode(folder: string): void {
  try {
    for (const name of readdirSync(folder).filter((one) => /^chronik-effect-.*\.code(\.\d+)?$/.test(one)))
      if (lstatSync(join(folder, name)).mtimeMs < Date.now() - AGE_MS_MAX) rmSync(join(folder, name))
  } catch {
    // The folder is read-only, or another process is deleting the same files.
  }
}

/**
 * A bundler or a runner has its own modules, and may run them in another context. Jest shows them in `require.cache`,
 * but ignores a write to it, so that each chunk would be loaded again for each of its importers.
 */
function isNodesCache(loaded: NodeJS.Require["cache"], self: NodeJS.Module): boolean {
  const probe = `${self.filename}?probe`
  loaded[probe] = self
  const isWritable = loaded[probe] === self
  delete loaded[probe]
  return isWritable && loaded[self.filename] === self
}

/** `self` is this module. `chunks` are the paths of the kit's first chunks in `dist`. */
export function preload(self: NodeJS.Module, chunks: ReadonlyArray<string>): void {
  if (process.env.NODE_DISABLE_COMPILE_CACHE || process.versions.bun || process.versions.deno || !self.filename) return
  const loaded = createRequire(self.filename).cache
  const folder = isNodesCache(loaded, self) ? cacheFolder() : undefined
  if (folder === undefined) return
  const cache = new CodeCache(folder)
  const load = (file: string): unknown => {
    if (loaded[file] !== undefined) return loaded[file].exports
    const usual = createRequire(file)
    const own = (id: string): unknown => (/^\.\/[^/]+\.cjs$/.test(id) ? load(join(dirname(file), id)) : usual(id))
    const chunk = Object.assign(new Module(file), { filename: file, loaded: true })
    loaded[file] = chunk
    try {
      cache.load(chunk, file, Object.assign(own, usual))
    } catch (error) {
      delete loaded[file]
      throw error
    }
    return chunk.exports
  }
  for (const chunk of chunks) load(join(dirname(self.filename), "..", chunk))
  // Vitest kills its workers, so their exit comes too late.
  process.on("chronik-effect:test-ended", () => cache.save() && deleteOldCode(folder))
}
