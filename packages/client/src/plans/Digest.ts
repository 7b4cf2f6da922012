/** Shortens a fact of a plan's basis that could be of any size. */
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"

export function digestOf(value: unknown): string {
  const text = JSON.stringify(value)
  const bytes = new TextEncoder().encode(text)
  return text.length <= 40 ? text : `checksum ${crc32c(bytes, 0, bytes.length).toString(16)}`
}
