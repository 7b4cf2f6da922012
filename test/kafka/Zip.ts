/**
 * A minimal reader for jar files. It supports stored and deflated entries, and no ZIP64.
 */
import { readFileSync } from "node:fs"
import { inflateRawSync } from "node:zlib"

const END_OF_DIRECTORY = Buffer.from("PK\x05\x06", "latin1")
const STORED = 0

/** Returns the text of every entry whose name matches `pattern`. */
export const readZipTexts = (path: string, pattern: RegExp): ReadonlyArray<string> => {
  const zip = readFileSync(path)
  const end = zip.lastIndexOf(END_OF_DIRECTORY)
  if (end < 0) throw new Error(`${path} is not a ZIP archive. Delete its directory to download it again.`)
  const texts: Array<string> = []
  let entry = zip.readUInt32LE(end + 16)
  for (let left = zip.readUInt16LE(end + 10); left > 0; left--) {
    const nameEnd = entry + 46 + zip.readUInt16LE(entry + 28)
    if (pattern.test(zip.toString("utf8", entry + 46, nameEnd))) {
      const header = zip.readUInt32LE(entry + 42)
      const start = header + 30 + zip.readUInt16LE(header + 26) + zip.readUInt16LE(header + 28)
      const data = zip.subarray(start, start + zip.readUInt32LE(entry + 20))
      texts.push((zip.readUInt16LE(entry + 10) === STORED ? data : inflateRawSync(data)).toString())
    }
    entry = nameEnd + zip.readUInt16LE(entry + 30) + zip.readUInt16LE(entry + 32)
  }
  return texts
}
