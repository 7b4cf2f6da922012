/**
 * Compiled code of CommonJS files, from one start to the next.
 *
 * Node's own cache is made before a file runs, and V8 compiles a function when it is first called: so it lacks nearly all that a start
 * needs. This one is made afterwards. It lies in the folder of Node's, and is off when that is (`NODE_DISABLE_COMPILE_CACHE=1`).
 *
 * **Shape** CRC-32 u32 of the source and the code, then the code. V8 itself checks only its version, its flags and the source's length.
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

  /** Runs the file as `module`. It must not use `import()`. Answers whether its code was there. */
  load(module: { exports: unknown }, file: string): boolean {
    const source = readFileSync(file)
    const sourceCrc = crc32(source)
    const path = join(this.#directory, `chronik-effect-${basename(file)}.code`)
    const script = new Script(`(function(exports,require,module,__filename,__dirname){\n${source}\n})`, {
      filename: file,
      lineOffset: -1,
      cachedData: codeAt(path, sourceCrc)
    })
    const isFound = script.cachedDataRejected === false
    if (!isFound) this.#missed.push({ path, sourceCrc, code: () => script.createCachedData() })
    script.runInThisContext().call(module.exports, module.exports, createRequire(file), module, file, dirname(file))
    return isFound
  }

  /** Writes what has been compiled by now of the files that had no code. */
  keep(): void {
    for (const { path, sourceCrc, code } of this.#missed.splice(0)) {
      const bytes = Buffer.concat([Buffer.alloc(CRC_BYTES), code()])
      bytes.writeUInt32BE(crc32(bytes.subarray(CRC_BYTES), sourceCrc))
      const beside = `${path}.${process.pid}`
      try {
        rmSync(beside, { force: true })
        writeFileSync(beside, bytes, { flag: "wx", mode: 0o600 })
        renameSync(beside, path)
      } catch {
        // A folder that is full or not to be written to costs the next start its time, and nothing else.
        return
      }
    }
  }
}

/** Only what this user has written: the folder is usually below the temporary one, which is everybody's. */
const codeAt = (path: string, sourceCrc: number): Buffer | undefined => {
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
    // There is none yet, or less than its checksum.
    return undefined
  } finally {
    if (descriptor !== undefined) closeSync(descriptor)
  }
}
