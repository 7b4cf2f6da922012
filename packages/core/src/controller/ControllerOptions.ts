/** Timeouts and limits of the controller. Times are in milliseconds on the caller's monotonic clock. */
import type { TopicImage } from "../metadata/MetadataImage.ts"
import { wantedReplicas } from "../metadata/WantedReplicas.ts"

export interface ControllerOptions {
  readonly heartbeatMs: number
  /** A node that sends no heartbeat for this long is fenced. */
  readonly sessionMs: number
  /** A controller that is silent for this long is replaced. A node that returns after such a silence was a false alarm. */
  readonly suspectMs: number
  /** The most that false alarms (rule 46) and other traffic (rule 47) together add to a session. */
  readonly extensionMsMax: number
  /**
   * The least time that a node has for its first heartbeat. It sends that heartbeat only after it has stored its
   * registration, which takes long on a slow disk.
   */
  readonly firstHeartbeatMs: number
  /** The session time that a node has left once its connection breaks. */
  readonly disconnectedMs: number
  /**
   * How long an election waits for the other live replicas after a majority has responded, so that it sees the highest
   * log position.
   */
  readonly electionGraceMs: number
  /** How long an election waits for a replica's response before retrying. Doubles with each attempt. */
  readonly electionTimeoutMs: number
  readonly electionTimeoutMsMax: number
  /**
   * The maximum number of concurrent elections for lost leaders. With more, requests would queue long enough to time
   * out.
   */
  readonly electionsMax: number
  /** The number of attempts without a majority after which a leaderless partition is marked offline. */
  readonly offlineAttempts: number
  /** Returns the effective `unclean.leader.election.enable` of a topic. */
  readonly uncleanElection: (topic: TopicImage) => boolean
  /** Returns whether a topic is compacted. */
  readonly compacts: (topic: TopicImage) => boolean
  /** Returns a topic's desired replication factor, which may exceed the current one. 0 means no change. */
  readonly wantedReplicas: (topic: TopicImage) => number
  /** How long a decommission waits for a node that is down, if only that node could take over a replica. */
  readonly successorWaitMs: number
  /** How long a partition must be leaderless before an unclean election is allowed (rule 21). */
  readonly uncleanWaitMs: number
  /** The backoff between elections that replace a leader without a quorum (rule 15). Doubles each time. */
  readonly quorumBackoffMs: number
  readonly quorumBackoffMsMax: number
  /** The timeout after which a leadership transfer is aborted. */
  readonly transferMs: number
  /** The maximum number of concurrent leadership transfers. */
  readonly transfersMax: number
  /** How often leadership moves back to the preferred replicas. 0 means never. */
  readonly balanceIntervalMs: number
  /** The maximum number of partitions that copy their log to a new replica (a learner) at once. */
  readonly reassignmentsMax: number
  /** The delay before a lost or rejected command is retried. */
  readonly retryMs: number
  /**
   * The maximum number of partitions per command and per tick. Each partition costs about 20 µs on every node that
   * applies the command.
   */
  readonly opsMax: number
}

export const defaultControllerOptions: ControllerOptions = {
  heartbeatMs: 100,
  sessionMs: 600,
  suspectMs: 300,
  extensionMsMax: 0,
  firstHeartbeatMs: 0,
  disconnectedMs: 200,
  electionGraceMs: 20,
  electionTimeoutMs: 150,
  electionTimeoutMsMax: 2_000,
  electionsMax: 600,
  offlineAttempts: 3,
  uncleanElection: () => false,
  compacts: () => false,
  wantedReplicas,
  successorWaitMs: 30_000,
  uncleanWaitMs: 30_000,
  quorumBackoffMs: 1_000,
  quorumBackoffMsMax: 60_000,
  transferMs: 1_000,
  transfersMax: 256,
  balanceIntervalMs: 5_000,
  reassignmentsMax: 16,
  retryMs: 100,
  opsMax: 200
}
