/** A request to create a topic, before its defaults and its replicas are chosen. */

export interface Assignment {
  readonly partition: number
  readonly replicas: ReadonlyArray<number>
}

export interface TopicRequest {
  readonly name: string
  /** A random id, chosen once by the caller. */
  readonly topicId: string
  /** -1 for the broker's default. */
  readonly numPartitions: number
  /** -1 for the broker's default. */
  readonly replicationFactor: number
  /**
   * Whether to create the topic even if there are fewer nodes than replicas. The missing replicas are added as nodes
   * join.
   */
  readonly allowFewerReplicas?: boolean
  /** Empty for automatic placement. */
  readonly assignments: ReadonlyArray<Assignment>
  readonly configs: ReadonlyArray<{ readonly name: string; readonly value: string | null }>
}
