/** Names in the data directory that several parts of storage use. */
export const CHECKPOINT_FILE = "partitions.checkpoint"
export const CLUSTER_FILE = "cluster.json"
export const RECENT_WRITES_FILE = "recent-writes"
export const TOPICS_DIRECTORY = "topics"
/** The new directory of `salvage` has this file until it is complete. */
export const SALVAGE_MARKER = "salvage-unfinished"
export const SALVAGE_REPORT = "salvage.json"
