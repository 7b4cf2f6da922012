/** The totals of all share groups on one node. */
export class ShareStatistics {
  /** The open share sessions, and the partitions in them. */
  sessions = 0
  sessionPartitions = 0
  /** The partitions that this node serves, once for each group that uses them. */
  ledPartitions = 0
  /** How often the delivery state of a partition was loaded, and discarded along with its locks. */
  loads = 0
  unloads = 0
  /** Counts of records since the node started. */
  acquired = 0
  accepted = 0
  released = 0
  rejected = 0
  renewed = 0
  expired = 0
  redelivered = 0
  deadLettered = 0
  discarded = 0
}
