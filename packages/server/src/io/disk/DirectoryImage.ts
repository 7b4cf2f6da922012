/** Copies a directory tree between the file system and memory. Zeros take no space on either side. */
import * as fs from "node:fs"
import * as path from "node:path"
import { codeOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { emptyImage, type MemoryImage, MemoryPages, PAGE_BYTES } from "./DiskMemory.ts"

const ZEROS = new Uint8Array(PAGE_BYTES)

const isZero = (bytes: Uint8Array, length: number): boolean =>
  Buffer.compare(bytes.subarray(0, length), ZEROS.subarray(0, length)) === 0

export interface ReadOptions {
  /** The directory's path in the image. */
  readonly root: string
  /** Whether to leave out a file or directory. `name` is relative, with `/` as the separator. */
  readonly skips: (name: string) => boolean
  readonly bytesMax: number
}

/**
 * Reads a directory without changing it. Returns undefined if it holds more than `bytesMax`. Entries that are removed
 * in the meantime are left out.
 */
export function readImage(directory: string, { root, skips, bytesMax }: ReadOptions): MemoryImage | undefined {
  const image = emptyImage()
  const buffer = new Uint8Array(PAGE_BYTES)
  let bytes = 0
  const readFile = (name: string, descriptor: number): void => {
    const pages = new MemoryPages()
    image.files.set(root + name, pages)
    const { size } = fs.fstatSync(descriptor)
    for (let position = 0; position < size && bytes <= bytesMax; position += PAGE_BYTES) {
      const length = fs.readSync(descriptor, buffer, 0, PAGE_BYTES, position)
      // The last page always counts as written, because the zeros before it may be data.
      if (position + PAGE_BYTES < size && isZero(buffer, length)) continue
      pages.write(buffer, 0, length, position)
      bytes += PAGE_BYTES
    }
  }
  const visit = (name: string): void => {
    const at = path.join(directory, name)
    try {
      const stats = fs.statSync(at)
      if (stats.isFile()) withFile(at, "r", (descriptor) => readFile(name, descriptor))
      else if (stats.isDirectory()) {
        image.directories.add(root + name)
        for (const entry of fs.readdirSync(at)) if (!skips(`${name}/${entry}`.slice(1))) visit(`${name}/${entry}`)
      }
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error
    }
  }
  visit("")
  return bytes <= bytesMax ? image : undefined
}

/** Writes the files that are under `root` in the image. It never replaces a file. */
export function writeImage(image: MemoryImage, root: string, directory: string): void {
  const pathOf = (name: string): string => path.join(directory, name.slice(root.length))
  for (const name of image.directories) {
    if (name.startsWith(root)) fs.mkdirSync(pathOf(name), { recursive: true, mode: 0o700 })
  }
  const buffer = new Uint8Array(PAGE_BYTES)
  for (const [name, pages] of image.files) {
    withFile(pathOf(name), "wx", (descriptor) => {
      for (let position = 0; position < pages.size; position += PAGE_BYTES) {
        const length = pages.read(buffer, 0, PAGE_BYTES, position)
        if (isZero(buffer, length)) continue
        for (let done = 0; done < length;)
          done += fs.writeSync(descriptor, buffer, done, length - done, position + done)
      }
      fs.ftruncateSync(descriptor, pages.size)
    })
  }
}

function withFile(at: string, flags: string, use: (descriptor: number) => void): void {
  const descriptor = fs.openSync(at, flags)
  try {
    use(descriptor)
  } finally {
    fs.closeSync(descriptor)
  }
}
