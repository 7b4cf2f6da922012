/** The values of `import.source` that mark a mirrored topic (docs/internals/mirror.md). */

/** Says which command may write to the topic. */
export type MirrorPhase = "mirror" | "cutover"

export const mirrorSource = (phase: MirrorPhase, clusterId: string, topicId: string): string =>
  `${phase}:${encodeURIComponent(clusterId)}:${topicId}`

export const mirrorPhase = (source: string | null | undefined): MirrorPhase | undefined =>
  source?.startsWith("mirror:") ? "mirror" : source?.startsWith("cutover:") ? "cutover" : undefined

/** Returns whether the source marks an unfinished restore. A mirrored topic, in contrast, is usable at any time. */
export const isRestoreSource = (source: string | undefined): boolean => !!source && mirrorPhase(source) === undefined

/**
 * Marks a restore that cannot use `import.source`, such as one into Apache Kafka. The topic stays open to clients. The
 * value is one below the default of 2^63 - 1.
 */
export const OPEN_RESTORE = { name: "message.timestamp.before.max.ms", value: "9223372036854775806" } as const

/** The subject of these texts is a topic. */
export const IS_MIRRORED = 'is mirrored from another cluster, and is read-only until "chronik-effect mirror cutover".'
export const LEFT_MIRROR =
  "is no longer mirrored, but had no cutover. It may lack the source's last records and group offsets. It now accepts " +
  "writes, and its retention applies."

/** Says why a topic with this source rejects a producer. */
export const importingMessage = (source: string): string =>
  `The topic ${mirrorPhase(source) ? IS_MIRRORED : "is being restored, and accepts no records until the restore has finished."}`
