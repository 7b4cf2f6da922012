/**
 * The configs that a cluster may store only from a certain data format on. A node of an earlier release would not obey
 * them, and would reject every later change to a topic that has one.
 */
import { DECOMPRESSED_BYTES, SKIP_DAMAGED, UNFINISHED } from "../config/TopicConfig.ts"
import type { MetadataImage } from "./MetadataImage.ts"

const FIRST_FORMATS: ReadonlyMap<string, number> = new Map([
  [DECOMPRESSED_BYTES, 15],
  ["remote.copy.lag.bytes", 15],
  ["remote.copy.lag.ms", 15],
  [SKIP_DAMAGED, 16],
  [UNFINISHED, 19]
])

/** Returns the first format that can store a config, or 0 if every format can. */
export const firstFormatOf = (name: string): number => FIRST_FORMATS.get(name) ?? 0

/**
 * Returns whether the cluster cannot store this config yet. Its inherited value is still accepted, and is left out,
 * because tools copy a topic's whole description.
 */
export const isTooNew = (name: string, image: MetadataImage): boolean => firstFormatOf(name) > image.format

/** Returns a message if the cluster cannot store one of these configs yet. */
export const configFormatProblem = (names: Iterable<string>, image: MetadataImage): string | undefined => {
  const name = [...names].find((one) => isTooNew(one, image))
  return (
    name &&
    `${name} needs data format ${FIRST_FORMATS.get(name)}, but the cluster uses format ${image.format} until its ` +
      'upgrade ends. "cluster status" shows what the upgrade is waiting for.'
  )
}
