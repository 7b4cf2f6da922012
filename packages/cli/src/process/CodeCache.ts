/**
 * Caches the compiled code of CommonJS files between starts.
 *
 * Node creates its own cache before a file runs, but V8 compiles a function only when it is first called, so that cache
 * lacks nearly all the code that startup needs. This cache is created after startup. It uses the folder of Node's
 * cache, and `NODE_DISABLE_COMPILE_CACHE=1` disables both.
 *
 * **Format** CRC-32 (u32) of the source and the code, then the code. V8 itself checks only its version, its flags and
 * the source's length.
 */
const { closeSync, fstatSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } =
  process.getBuiltinModule("node:fs")
const { createRequire } = process.getBuiltinModule("node:module")
const { basename, dirname, join } = process.getBuiltinModule("node:path")
const { Script } = process.getBuiltinModule("node:vm")
const { crc32 } = process.getBuiltinModule("node:zlib")

const CRC_BYTES = 4
const WRITABLE_BY_OTHERS = 0o022

export class CodeCache {
  readonly #directory: string
  readonly #missed: Array<{ readonly path: string; readonly sourceCrc: number; readonly code: () => Buffer }> = []

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Runs the file as `module`. The file must not use `import()`. Returns whether cached code was used. */
  load(module: { exports: unknown }, file: string, require: NodeJS.Require = createRequire(file)): boolean {
    const source = readFileSync(file)
    const sourceCrc = crc32(source)
    const path = join(this.#directory, `chronik-effect-${basename(file)}.code`)
    const script = new Script(`(function(exports,require,module,__filename,__dirname){\n${source}\n})`, {
      filename: file,
      lineOffset: -1,
      cachedData: readCachedCode(path, sourceCrc)
    })
    const isFound = script.cachedDataRejected === false
    if (!isFound) this.#missed.push({ path, sourceCrc, code: () => script.createCachedData() })
    script.runInThisContext().call(module.exports, module.exports, require, module, file, dirname(file))
    return isFound
  }

  /** Saves the code compiled so far for the files that were not in the cache. Returns whether it has saved any. */
  save(): boolean {
    const missed = this.#missed.splice(0)
    for (const { path, sourceCrc, code } of missed) {
      const bytes = Buffer.concat([Buffer.alloc(CRC_BYTES), code()])
      bytes.writeUInt32BE(crc32(bytes.subarray(CRC_BYTES), sourceCrc))
      const temporary = `${path}.${process.pid}`
      try {
        rmSync(temporary, { force: true })
        writeFileSync(temporary, bytes, { flag: "wx", mode: 0o600 })
        renameSync(temporary, path)
      } catch {
        // A full or read-only folder only makes the next start slower.
        return false
      }
    }
    return missed.length > 0
  }
}

/** Reads cached code only if this user wrote it: the folder is usually inside the shared temporary directory. */
const readCachedCode = (path: string, sourceCrc: number): Buffer | undefined => {
  let descriptor: number | undefined
  try {
    descriptor = openSync(path, "r")
    const { uid, mode } = fstatSync(descriptor)
    if (process.geteuid !== undefined && (uid !== process.geteuid() || (mode & WRITABLE_BY_OTHERS) !== 0))
      return undefined
    const bytes = readFileSync(descriptor)
    const code = bytes.subarray(CRC_BYTES)
    return bytes.readUInt32BE() === crc32(code, sourceCrc) ? code : undefined
  } catch {
    // The file is missing, or shorter than its checksum.
    return undefined
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}
