/** What a group state machine tells its shell for display, and asks it for that purpose. No response depends on it. */

import type { CommittedOffset } from "./GroupRecord.ts"
import type { Trigger } from "./Rebalances.ts"
import type { LogStart } from "./UnreadLoss.ts"

/** A commit that has replaced another one. */
export interface Recommit {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly before: CommittedOffset
  readonly after: CommittedOffset
}

export interface GroupObserver {
  /** Returns undefined unless this node has an in-sync replica. */
  readonly startOf: (topic: string, partition: number) => LogStart | undefined
  /** Called when the commit takes effect, but not during a load. */
  readonly recommitted: (commit: Recommit) => void
  /** `epoch` is the generation or group epoch that the trigger ends. */
  readonly triggered: (groupId: string, epoch: number, trigger: Trigger) => void
}

export const UNOBSERVED: GroupObserver = { startOf: () => undefined, recommitted: () => {}, triggered: () => {} }
