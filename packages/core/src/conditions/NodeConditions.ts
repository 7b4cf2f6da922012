/** The lasting conditions of a node's networking, security, metadata, replication and coordinators. */
import type { Rows } from "./Row.ts"

export type NodeReason = never

export const NODE_CONDITIONS: Rows<NodeReason> = {}
