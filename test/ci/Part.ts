/** The option `--part 2/3`, with which several steps share a long program. */
import { crc32 } from "node:zlib"

/** Returns whether a case belongs to the part. Its name decides, so a new case does not move the others. */
export function inPart(option: string): (name: string) => boolean {
  const [, part = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(option)?.map(Number) ?? []
  if (part < 1 || part > count) throw new Error(`--part must have a form such as 2/3, but is "${option}".`)
  return (name) => crc32(name) % count === part - 1
}
