/** What the cluster's metadata records about one run of a node. */

export interface EndpointImage {
  /** The listener name. A node with default settings has one listener, `PLAINTEXT`. */
  readonly listener: string
  readonly host: string
  readonly port: number
  readonly securityProtocol: string
}

export const DISK_PROBLEMS = ["full", "stalled"] as const

export type DiskProblem = (typeof DISK_PROBLEMS)[number]
