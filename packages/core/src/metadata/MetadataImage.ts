/**
 * The metadata image: the cluster's state at one offset of the metadata log. It holds topics and their assignments,
 * brokers, dynamic configs and id counters. An image is immutable. `replay` creates the next image, which shares
 * unchanged data through persistent maps, so a reader has a consistent view for as long as it holds an image.
 *
 * By design, the image has no state that comes from a partition's own log (offsets, high watermark), and no state that
 * is local to one node (connections). Two images of the same log prefix encode to the same bytes (`Snapshot`).
 */
import { HashMap, Option } from "effect"
import type { Registration } from "../model/Registration.ts"
import type { Acl } from "../security/Acl.ts"
import type { DelegationToken, ScramCredential, ScramMechanism } from "../security/Credentials.ts"
import type { ClientQuota } from "./ClientQuotas.ts"

export interface ReassignmentState {
  /**
   * The replicas before the reassignment, in order. Empty if the image comes from a snapshot that lacks
   * them.
   */
  readonly original: ReadonlyArray<number>
  /**
   * The counted replica to be removed next, or the learner to be counted next. While it is set, the leader commits with
   * a joint quorum: a record also needs a majority of the set that results from this change (rule 36).
   */
  readonly pending: number
  /**
   * Whether a majority of the counted replicas has every committed record, and no leader can commit without such a
   * majority.
   */
  readonly confirmed: boolean
}

/** The previous release's format, and the oldest one that this release writes. Older data is converted at startup. */
export const FORMAT_BASE = 20

/** The format that every release assumes for a metadata log until its first `RaiseFormat`. */
export const FORMAT_UNRAISED = 14

export interface PartitionImage {
  readonly partition: number
  /** The id that tags this partition's records in the WAL. It is assigned by `replay` and never reused. */
  readonly logId: number
  /** The replica set in order of preference, including learners (see `adding`). */
  readonly replicas: ReadonlyArray<number>
  /**
   * The directory id of each replica, parallel to `replicas`. A wiped disk is a different replica (rule 18).
   *
   * **Shape** The id that the node had registered when the replica was created, or "" until the node first registers.
   *
   * **Gotchas** A replica that counts toward the quorum keeps its directory id forever. A learner's id changes if its
   * node registers with a new directory.
   */
  readonly directories: ReadonlyArray<string>
  /** The in-sync set, used for clients and `min.insync.replicas`. The safety of a commit never depends on it. */
  readonly isr: ReadonlyArray<number>
  /** -1 if the partition is offline. */
  readonly leader: number
  readonly leaderEpoch: number
  /** Whether the leader of `leaderEpoch` was elected without a quorum, so that records may have been lost (rule 21). */
  readonly unclean: boolean
  /**
   * The end offset of the latest unclean election or reset. Later elections keep it, so a node that was down still learns
   * that its old files may have records that the partition lacks. A stored snapshot may lack it, so `replay` must not read it.
   */
  readonly uncleanAt?: number
  /**
   * The version of the replica set. It is incremented when the replicas that count toward the quorum change, when a
   * learner is added, and when `move.pending` changes.
   */
  readonly configVersion: number
  /** The learners: replicas that receive the log but do not count toward any quorum. */
  readonly adding: ReadonlyArray<number>
  /**
   * The end offset of the command that added each learner, parallel to `adding`. A node compares it with the offset at
   * which it created its local log, to detect a log left from an earlier assignment. A node that loads a snapshot has
   * no other way to tell. The value is 0 if the snapshot came from a release that did not record it.
   */
  readonly addedAt: ReadonlyArray<number>
  /** The replicas that count toward the quorum but are not in `target`. Used to display a reassignment in progress. */
  readonly removing: ReadonlyArray<number>
  /** The target replica set of a reassignment, in order of preference. Empty if there is no reassignment. */
  readonly target: ReadonlyArray<number>
  /** Present only while `target` is not empty. */
  readonly move?: ReassignmentState | undefined
  /**
   * The end offset of the command that elected this leader. A restarted node may lead only if it was elected after it
   * registered.
   */
  readonly electedAt: number
}

export interface TopicImage {
  readonly name: string
  /** The topic id in Kafka's text form. A topic that is deleted and recreated gets a new id. */
  readonly topicId: string
  /** Whether this is one of Kafka's internal topics, which ordinary producers cannot write to. */
  readonly internal: boolean
  /** Indexed by partition number, without gaps. */
  readonly partitions: ReadonlyArray<PartitionImage>
  /** Only the configs that were set explicitly for this topic. */
  readonly configs: ReadonlyMap<string, string>
}

export interface BrokerImage extends Registration {
  /** Whether the broker is fenced: still registered, but not eligible to lead and not advertised to clients. */
  readonly fenced: boolean
  /** The end offset of this incarnation's first registration (rule 19). */
  readonly registeredAt: number
}

/** The stored result of an applied command that had an id. A retry gets this result and is not applied again. */
export interface AppliedCommand {
  readonly endOffset: number
  readonly result: CommandResult
}

export type CommandResult =
  | { readonly _tag: "Applied" }
  /**
   * The command was rejected when applied, because the metadata had changed since the command was built. It had no
   * effect.
   */
  | { readonly _tag: "Rejected"; readonly errorCode: number; readonly message: string }
  | { readonly _tag: "ProducerIds"; readonly first: number; readonly count: number }
  /**
   * `refused` lists the partition changes whose expected epoch or config version was stale. The other changes were
   * applied.
   */
  | {
      readonly _tag: "PartitionsChanged"
      readonly refused: ReadonlyArray<readonly [topicId: string, partition: number]>
    }

/** The fields of an image. The collections are immutable and shared between images. */
export interface MetadataFields {
  /** The end offset: the image includes every metadata log entry below it. */
  readonly offset: number
  readonly clusterId: string
  /** The data format that the cluster uses (`Formats.ts`). No delta reports it. */
  readonly format: number
  readonly topicsByName: HashMap.HashMap<string, TopicImage>
  readonly topicsById: HashMap.HashMap<string, TopicImage>
  /** Topic names with `.` replaced by `_`, because those two characters collide in Kafka's metric names. */
  readonly normalizedNames: HashMap.HashMap<string, string>
  /** A plain map that is copied on change, because brokers are few and every Metadata request reads them. */
  readonly brokers: ReadonlyMap<number, BrokerImage>
  /** Keyed by broker id as text. The key "" holds the cluster-wide defaults. */
  readonly brokerConfigs: ReadonlyMap<string, ReadonlyMap<string, string>>
  /** The explicitly set configs, keyed by group id. The group need not exist. */
  readonly groupConfigs: HashMap.HashMap<string, ReadonlyMap<string, string>>
  /** Keyed by subscription name. */
  readonly clientMetrics: HashMap.HashMap<string, ReadonlyMap<string, string>>
  /** Keyed by `entityKey`. */
  readonly clientQuotas: HashMap.HashMap<string, ClientQuota>
  /** Keyed by `aclKey`. */
  readonly acls: HashMap.HashMap<string, Acl>
  /** Keyed by user name. Every user has at least one credential. */
  readonly scramUsers: HashMap.HashMap<string, ReadonlyMap<ScramMechanism, ScramCredential>>
  /** Keyed by token id. */
  readonly delegationTokens: HashMap.HashMap<string, DelegationToken>
  readonly features: ReadonlyMap<string, number>
  /** The few values that `CompareAndSet` changes. No delta reports them. */
  readonly variables: ReadonlyMap<string, string>
  readonly nextProducerId: number
  readonly nextLogId: number
  readonly commands: HashMap.HashMap<string, AppliedCommand>
  /** The keys of `commands`, indexed by each command's end offset, for expiry. */
  readonly commandIds: HashMap.HashMap<number, string>
  /** A lower bound on the end offsets in `commandIds`. */
  readonly firstCommand: number
}

export class MetadataImage {
  readonly fields: MetadataFields

  constructor(fields: MetadataFields) {
    this.fields = fields
  }

  /** The end offset: every metadata log entry below it has been applied. */
  get offset(): number {
    return this.fields.offset
  }
  get clusterId(): string {
    return this.fields.clusterId
  }
  get format(): number {
    return this.fields.format
  }
  get brokers(): ReadonlyMap<number, BrokerImage> {
    return this.fields.brokers
  }
  get brokerConfigs(): ReadonlyMap<string, ReadonlyMap<string, string>> {
    return this.fields.brokerConfigs
  }
  get groupConfigs(): HashMap.HashMap<string, ReadonlyMap<string, string>> {
    return this.fields.groupConfigs
  }
  get clientMetrics(): HashMap.HashMap<string, ReadonlyMap<string, string>> {
    return this.fields.clientMetrics
  }
  get clientQuotas(): HashMap.HashMap<string, ClientQuota> {
    return this.fields.clientQuotas
  }
  get acls(): HashMap.HashMap<string, Acl> {
    return this.fields.acls
  }
  get scramUsers(): HashMap.HashMap<string, ReadonlyMap<ScramMechanism, ScramCredential>> {
    return this.fields.scramUsers
  }
  get delegationTokens(): HashMap.HashMap<string, DelegationToken> {
    return this.fields.delegationTokens
  }
  get features(): ReadonlyMap<string, number> {
    return this.fields.features
  }
  get variables(): ReadonlyMap<string, string> {
    return this.fields.variables
  }
  get nextProducerId(): number {
    return this.fields.nextProducerId
  }
  get nextLogId(): number {
    return this.fields.nextLogId
  }
  get topicCount(): number {
    return HashMap.size(this.fields.topicsById)
  }

  topic(name: string): TopicImage | undefined {
    return Option.getOrUndefined(HashMap.get(this.fields.topicsByName, name))
  }

  topicById(topicId: string): TopicImage | undefined {
    return Option.getOrUndefined(HashMap.get(this.fields.topicsById, topicId))
  }

  /** Returns all topics, in no particular order. */
  topics(): Iterable<TopicImage> {
    return HashMap.values(this.fields.topicsByName)
  }

  /** Returns an existing topic name that differs from `name` only in `.` versus `_`. */
  collidingTopic(name: string): string | undefined {
    const found = Option.getOrUndefined(HashMap.get(this.fields.normalizedNames, normalizedName(name)))
    return found === name ? undefined : found
  }

  /** Returns the configs set for this group, or undefined if there are none. */
  groupConfig(groupId: string): ReadonlyMap<string, string> | undefined {
    return Option.getOrUndefined(HashMap.get(this.fields.groupConfigs, groupId))
  }

  scramCredentials(user: string, mechanism: ScramMechanism): ScramCredential | undefined {
    return Option.getOrUndefined(HashMap.get(this.fields.scramUsers, user))?.get(mechanism)
  }

  delegationToken(tokenId: string): DelegationToken | undefined {
    return Option.getOrUndefined(HashMap.get(this.fields.delegationTokens, tokenId))
  }

  /** Returns the result of the command with this id, if it was applied recently. */
  appliedCommand(commandId: string): AppliedCommand | undefined {
    return Option.getOrUndefined(HashMap.get(this.fields.commands, commandId))
  }

  /** Returns the unfenced brokers, sorted by id. Only these may lead and be advertised to clients. */
  liveBrokers(): ReadonlyArray<BrokerImage> {
    return [...this.fields.brokers.values()].filter((broker) => !broker.fenced).sort((a, b) => a.nodeId - b.nodeId)
  }

  with(changes: Partial<MetadataFields>): MetadataImage {
    return new MetadataImage({ ...this.fields, ...changes })
  }
}

export const normalizedName = (name: string): string => name.replaceAll(".", "_")

/** Returns the image of an empty log. Log id 0 is reserved for the metadata log. */
export const emptyImage = (clusterId: string): MetadataImage =>
  new MetadataImage({
    offset: 0,
    clusterId,
    format: FORMAT_UNRAISED,
    topicsByName: HashMap.empty(),
    topicsById: HashMap.empty(),
    normalizedNames: HashMap.empty(),
    brokers: new Map(),
    brokerConfigs: new Map(),
    groupConfigs: HashMap.empty(),
    clientMetrics: HashMap.empty(),
    clientQuotas: HashMap.empty(),
    acls: HashMap.empty(),
    scramUsers: HashMap.empty(),
    delegationTokens: HashMap.empty(),
    features: new Map(),
    variables: new Map(),
    nextProducerId: 0,
    nextLogId: 1,
    commands: HashMap.empty(),
    commandIds: HashMap.empty(),
    firstCommand: 0
  })
