/** A broker validates each new topic against the existing ones only, so a dry run compares the new ones itself. */
import { normalizedName } from "./MetadataImage.ts"

/** Returns why a broker would reject each of these topics, once it has created the earlier ones. */
export const collisionsAmong = (names: Iterable<string>): ReadonlyMap<string, string> =>
  new Map(
    [...Map.groupBy(new Set(names), normalizedName).values()].flatMap(([first, ...later]) =>
      later.map((name) => [name, `Topic ${name} collides with ${first}, because "." and "_" count as equal`] as const)
    )
  )
