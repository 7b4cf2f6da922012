/** What a node needs to build its traces. */
import type { CallNode } from "./OtherNodes.ts"
import type { TraceSources } from "./TraceBuilder.ts"

export interface Sources extends TraceSources {
  readonly callNode: CallNode
  /** Whether a node's release has the calls `SearchTraces` and `NodeWork`. */
  readonly isCurrent: (node: number) => boolean
  readonly leadersOf: (topic: string) => ReadonlyArray<number>
  readonly hasRestarted: () => boolean
}
