/** The values of `import.source` during a restore. A later release must recognize them to resume it. */
import { type EntryName, formatEntryName, parseEntryName } from "@chronik-effect/core/archive/Names.ts"

interface NamedPoint {
  readonly timeline: string
  readonly name: EntryName
}

/** Returns the `import.source` of a topic that is being restored from this point. */
export const sourceOf = ({ timeline, name }: NamedPoint, { topicId }: { readonly topicId: string }): string =>
  `archive ${timeline} ${formatEntryName(name)} ${topicId}`

/** Returns the `import.source` of a topic that is being restored from a one-time backup with this content. */
export const backupSourceOf = (sha256: string): string => `backup ${sha256.slice(0, 32)}`

/** The source while a topic is closed to clients, but is not yet known to be empty and may lack its group offsets. */
export const preparing = ({ source }: { readonly source: string }): string => `${source} preparing`

export const pointOfSource = (source: string): NamedPoint | undefined => {
  const [kind, timeline = "", entry = ""] = source.split(" ")
  const name = parseEntryName(entry)
  return kind === "archive" && name !== undefined ? { timeline, name } : undefined
}
