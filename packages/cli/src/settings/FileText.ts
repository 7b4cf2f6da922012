/**
 * Decodes a text file: UTF-8 with or without a byte-order mark, or UTF-16 with one. Any other encoding is rejected with
 * an error instead of being decoded into the wrong characters.
 */
import { usage } from "../CliFailure.ts"

export function fileText(bytes: Uint8Array, path: string): string {
  const [first, second] = bytes
  if (first === 0xff && second === 0xfe) return new TextDecoder("utf-16le").decode(bytes)
  if (first === 0xfe && second === 0xff) return new TextDecoder("utf-16be").decode(bytes)
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes)
    if (!text.includes("\0")) return text
  } catch {
    throw usage(`The file ${path} is not valid UTF-8 (line ${lineOfFault(bytes)}). Save it as UTF-8.`)
  }
  throw usage(`The file ${path} contains NUL bytes, so it may be UTF-16 without a byte-order mark. Save it as UTF-8.`)
}

/** Returns the number of the first line that cannot be decoded. */
function lineOfFault(bytes: Uint8Array): number {
  const decoder = new TextDecoder("utf-8", { fatal: true })
  for (let line = 1, from = 0; ; line++) {
    const end = bytes.indexOf(0x0a, from)
    try {
      decoder.decode(bytes.subarray(from, end < 0 ? bytes.length : end))
    } catch {
      return line
    }
    if (end < 0) return line
    from = end + 1
  }
}
