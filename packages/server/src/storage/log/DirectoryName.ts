/**
 * The names of partition directories: `<topic>-<partition>.<topic id>`, with the suffix `.deleted` once the topic is
 * deleted.
 *
 * The partition number and topic id identify the directory; the topic name is only for people. If the name would exceed
 * the file system's limit, the topic name is shortened, and a deleted directory's name loses characters at the front. A
 * name that fits is never shortened, because its directory may already exist.
 */

/**
 * The limit of ext4, XFS, APFS, NTFS and nearly all other file systems. The names are ASCII, so one character is one
 * byte.
 */
const NAME_BYTES_MAX = 255

export const DELETED_SUFFIX = ".deleted"

export const partitionDirectoryName = (topic: string, partition: number, topicId: string): string => {
  const rest = `-${partition}.${topicId}`
  return topic.slice(0, NAME_BYTES_MAX - rest.length) + rest
}

/** Returns the name that a directory has between the deletion of its topic and the removal of its files. */
export const deletedDirectoryName = (name: string): string =>
  name.slice(Math.max(0, name.length + DELETED_SUFFIX.length - NAME_BYTES_MAX)) + DELETED_SUFFIX

/** Returns the topic id at the end of a directory name, or undefined if this is not a partition directory. */
export const topicIdOfDirectory = (name: string): string | undefined => /^.+-\d+\.([\w-]{22})$/.exec(name)?.[1]

/**
 * Returns the directory name for a replica that was removed from this node by the metadata entry that ends at offset
 * `at`. Renaming the directory records the removal even before the WAL does.
 */
export const droppedDirectoryName = (logId: number, at: number): string => `${logId}.${at}.dropped${DELETED_SUFFIX}`

/** Like `droppedDirectoryName`, but for a failed replica, whose files are kept until a healthy copy exists. */
export const keptDirectoryName = (logId: number, at: number): string => `${logId}.${at}.damaged`

export const dropOfDirectory = (name: string): { readonly logId: number; readonly at: number } | undefined => {
  const [logId = 0, at = 0] = name.split(".", 2).map(Number)
  return name === droppedDirectoryName(logId, at) || name === keptDirectoryName(logId, at) ? { logId, at } : undefined
}
