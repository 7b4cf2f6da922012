/** The values of `import.source` that mark a mirrored topic (docs/internals/mirror.md). */

/** Says which command may write to the topic. */
export type MirrorPhase = "mirror" | "cutover"

export const mirrorSource = (phase: MirrorPhase, clusterId: string, topicId: string): string =>
  `${phase}:${encodeURIComponent(clusterId)}:${topicId}`

export const mirrorPhase = (source: string | undefined): MirrorPhase | undefined =>
  source?.startsWith("mirror:") ? "mirror" : source?.startsWith("cutover:") ? "cutover" : undefined
