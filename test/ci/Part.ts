/** The options `--part 2/3` and `--shard 2/3`, with which several steps or machines share long work. */
import { crc32 } from "node:zlib"

export interface Part {
  /** From 1 to `count`. */
  readonly part: number
  readonly count: number
}

export function parsePart(option: string): Part | undefined {
  const [, part = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(option)?.map(Number) ?? []
  return part < 1 || part > count ? undefined : { part, count }
}

/** Returns whether a case belongs to the part. Its name decides, so a new case does not move the others. */
export function inPart(option: string): (name: string) => boolean {
  const parsed = parsePart(option)
  if (parsed === undefined) throw new Error(`--part must have a form such as 2/3, but is "${option}".`)
  const { part, count } = parsed
  return (name) => crc32(name) % count === part - 1
}
