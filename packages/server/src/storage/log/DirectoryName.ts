/**
 * Names of the partitions' directories: `<topic>-<partition>.<topic id>`, and `….deleted` once the topic is gone.
 *
 * Partition and topic id name it alone; the topic is there for people. So where all of it would be longer than file systems
 * take, the topic is cut short, and a deleted directory loses characters at its front. A name that has always fitted is
 * never cut: its directory may exist.
 */

/** Of ext4, XFS, APFS, NTFS and nearly all others; our names are ASCII, so bytes are characters. */
const NAME_BYTES_MAX = 255

export const DELETED_SUFFIX = ".deleted"

export const partitionDirectoryName = (topic: string, partition: number, topicId: string): string => {
  const rest = `-${partition}.${topicId}`
  return topic.slice(0, NAME_BYTES_MAX - rest.length) + rest
}

/** What a directory is called from the moment when its topic is deleted until its files are gone. */
export const deletedDirectoryName = (name: string): string =>
  name.slice(Math.max(0, name.length + DELETED_SUFFIX.length - NAME_BYTES_MAX)) + DELETED_SUFFIX

/** The topic id that a directory name ends in; undefined when it is none of ours. */
export const topicIdOfDirectory = (name: string): string | undefined => /^.+-\d+\.([\w-]{22})$/.exec(name)?.[1]

/** Of a replica that has left the node by the metadata entry that ends at `at`. The name says so before the write-ahead log does. */
export const droppedDirectoryName = (stream: number, at: number): string => `${stream}.${at}.dropped${DELETED_SUFFIX}`

/** The same for a failed replica, whose files are kept until a healthy copy exists. */
export const keptDirectoryName = (stream: number, at: number): string => `${stream}.${at}.damaged`

export const dropOfDirectory = (name: string): { readonly stream: number; readonly at: number } | undefined => {
  const [stream = 0, at = 0] = name.split(".", 2).map(Number)
  return name === droppedDirectoryName(stream, at) || name === keptDirectoryName(stream, at)
    ? { stream, at }
    : undefined
}
