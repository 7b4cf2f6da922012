/** Formats the unique part of a member id as Kafka does: a version 4 UUID in hyphenated hexadecimal. */
import { assert } from "../../base/Assert.ts"

export const memberUuid = (random16: Uint8Array): string => {
  assert(random16.length === 16, "a uuid needs 16 random bytes")
  const bytes = Uint8Array.from(random16)
  bytes[6] = (bytes[6]! & 0x0f) | 0x40
  bytes[8] = (bytes[8]! & 0x3f) | 0x80
  return bytes.toHex().replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-")
}
