/** Converts bytes to text that a page can show: UTF-8 with visible control characters, or hex. */

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"))
const DUMP_WIDTH = 16

/** Control characters other than tab and line breaks. Fonts draw them as empty boxes, or not at all. */
const CONTROLS = /[^\P{Cc}\t\n\r]/gu

/** These characters reorder the text after them, so that one value could pass for another. */
const DIRECTIONS = /[\u202a-\u202e\u2066-\u2069]/g

const lenient = new TextDecoder("utf-8", { ignoreBOM: true })

export const utf8Of = (bytes: Uint8Array): string => lenient.decode(bytes)

export function bytesOfBase64(text: string): Uint8Array<ArrayBuffer> {
  const chars = atob(text)
  const bytes = new Uint8Array(chars.length)
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i)
  return bytes
}

/** Whether valid UTF-8 is meant as text. ESC is allowed, because logs use it for colors. */
export const isPrintable = (text: string): boolean => text.replaceAll("\u001b", "").search(CONTROLS) === -1

export const withVisibleControls = (text: string): string =>
  text
    .replace(CONTROLS, (char) => `\\x${HEX[char.charCodeAt(0)]}`)
    .replace(DIRECTIONS, (char) => `\\u${char.charCodeAt(0).toString(16)}`)

export const hexOf = (bytes: Uint8Array, separator = " "): string =>
  Array.from(bytes, (byte) => HEX[byte]).join(separator)

/** Reads a signed big-endian integer, as Kafka's serializers write it. Returns undefined for any other size. */
export const integerOf = (bytes: Uint8Array): string | undefined =>
  [2, 4, 8].includes(bytes.length)
    ? String(BigInt.asIntN(8 * bytes.length, BigInt(`0x${hexOf(bytes, "")}`)))
    : undefined

/** Prints lines like `hexdump -C`. `start` is the position of the first byte in the whole value. */
export function hexDump(bytes: Uint8Array, start: number): string {
  const lines: Array<string> = []
  for (let at = 0; at < bytes.length; at += DUMP_WIDTH) {
    const row = bytes.subarray(at, at + DUMP_WIDTH)
    const ascii = String.fromCharCode(...row.map((byte) => (byte >= 0x20 && byte < 0x7f ? byte : 0x2e)))
    lines.push(`${(start + at).toString(16).padStart(8, "0")}  ${hexOf(row).padEnd(DUMP_WIDTH * 3)} ${ascii}`)
  }
  return lines.join("\n")
}
