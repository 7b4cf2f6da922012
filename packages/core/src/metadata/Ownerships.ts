/** The variables `archive/<timeline>`, which record the timelines that this cluster has written. */
import type { MetadataImage } from "./MetadataImage.ts"
import { type Succession, VARIABLES } from "./Variables.ts"

type Variables = MetadataImage["variables"]

const ownershipOf = (variables: Variables, timeline: string): Succession | undefined =>
  VARIABLES.ownership.read({ variables }, timeline)

/** Every tier asks the same question after each change of the variables. */
const successors = new WeakMap<Variables, Map<string, string>>()

/** Follows the cluster's forks. The commit of a fork's first entry thus moves all tiers at once, on every node. */
export const currentTimeline = (variables: Variables, timeline: string): string => {
  return successors
    .getOrInsertComputed(variables, () => new Map())
    .getOrInsertComputed(timeline, () => {
      const next = ownershipOf(variables, timeline)?.fork?.id
      const hasBegun = next !== undefined && ownershipOf(variables, next)?.head !== undefined
      return hasBegun ? currentTimeline(variables, next) : timeline
    })
}

/** Returns the variables for a recovered directory. It must fork, because the rest of its cluster may still exist. */
export const recoveredVariables = (image: MetadataImage): Variables => {
  const variables = new Map(image.variables)
  const { ownership } = VARIABLES
  for (const id of ownership.keys(image))
    variables.set(ownership.nameOf(id), ownership.encode({ ...ownership.read(image, id)!, wasRecovered: true }))
  return variables
}
