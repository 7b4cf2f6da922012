/** What the cluster's metadata records about one run of a node. */

export interface NodeAddress {
  readonly host: string
  readonly port: number
}

/** The advertised address of a Kafka listener. */
export interface EndpointImage extends NodeAddress {
  /** The listener name. A node with default settings has one listener, `PLAINTEXT`. */
  readonly listener: string
  readonly securityProtocol: string
}

export const DISK_PROBLEMS = ["full", "stalled"] as const
export type DiskProblem = (typeof DISK_PROBLEMS)[number]

/** An ephemeral directory is in memory, and so ends with the process. */
export const DIRECTORY_KINDS = ["durable", "ephemeral"] as const
export type DirectoryKind = (typeof DIRECTORY_KINDS)[number]

export interface FormerDirectory {
  readonly directoryId: string
  /** The last incarnation that ran on it. */
  readonly incarnation: number
  /** The end offset of that incarnation's registration. */
  readonly registeredAt: number
  /** The log ids of the partitions of which it had the last copy when it was replaced. */
  readonly lastCopies: ReadonlyArray<number>
}

/** Each field may be absent, because a stored registration may have fewer. An absent flag is false, and an absent list is empty. */
export interface NodeDetails {
  /** Absent if the admin port is disabled. */
  readonly adminAddress?: NodeAddress | undefined
  /** Absent on a standalone node. */
  readonly peerAddress?: NodeAddress | undefined
  readonly runsRegistry?: boolean | undefined
  readonly hasArchive?: boolean | undefined
  /** Only stored and passed on. See `RollingUpgrade.ts`. */
  readonly commandLevel?: number | undefined
  /** The newest data format that the release supports. Absent up to format 14, and on a standalone node. */
  readonly newestFormat?: number | undefined
  readonly directoryKind?: DirectoryKind | undefined
  /** The partitions whose loss the operator accepts. The controller removes them after its review of the directory. */
  readonly acceptedLoss?: ReadonlyArray<string> | undefined
  /** The directories that the node has left, oldest first. The controller sets them (`metadata/DirectoryChange`). */
  readonly formerDirectories?: ReadonlyArray<FormerDirectory> | undefined
  /** Why the node cannot store records. The controller sets it (`metadata/UnhealthyNodes`). */
  readonly diskProblem?: DiskProblem | undefined
}

export interface Registration extends NodeDetails {
  readonly nodeId: number
  /** The id of the node's process run. It increases with each start of the node. */
  readonly incarnation: number
  /** Generated when the data directory is formatted, so a wiped disk is a different replica. */
  readonly directoryId: string
  /** The Kafka listeners. Clients use the first one by default. */
  readonly endpoints: ReadonlyArray<EndpointImage>
  readonly rack: string | null
}

/** A registration without the ids of the node, its run and its directory. */
export type NodeDescription = Omit<Registration, "nodeId" | "incarnation" | "directoryId">
