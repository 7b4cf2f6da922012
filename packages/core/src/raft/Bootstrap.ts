/**
 * Cluster bootstrap: decides whether a node may create a new cluster (rule 18), based on the responses of the
 * configured voters and never on a timeout.
 *
 * Automatic bootstrap requires *all* configured voters, including this node, to report that they are empty. A majority
 * is not enough, because the remaining voters may hold a cluster whose majority was just wiped. If any voter holds a
 * cluster, this node joins that cluster instead. An explicit operator command creates a cluster of this node alone, and
 * the others join as learners (non-voting members).
 *
 * **The caller must persist the Raft configuration.** Until it becomes the first log entry, only the bootstrapping node
 * has it. Write it to disk before creating the state machine, and pass it in again at each start
 * (`Recovered.bootstrap`). Otherwise a crash before the first entry would leave a cluster that no node can lead. A
 * joining node gets no configuration.
 *
 * This module does no I/O. The caller must collect the responses again after each restart, because a response names a
 * directory, and a directory that was formatted since then is a different participant.
 */
import { assert } from "../base/Assert.ts"
import { type Configuration, type Member, sameMember } from "./Entry.ts"
import { majority } from "./Quorum.ts"

/** A configured voter's report of its own state. A voter that has not responded has no entry in the map. */
export type BootstrapResponse =
  | { readonly _tag: "Empty"; readonly directoryId: string }
  /** The voter has a log or a vote, so a cluster exists or once existed. */
  | { readonly _tag: "Holds"; readonly directoryId: string }

export interface BootstrapState {
  readonly self: Member
  /** Whether this node's disk has no log, vote or snapshot. */
  readonly empty: boolean
  /** The voters' node ids from the configuration. */
  readonly configuredVoters: ReadonlyArray<number>
  /** The responses by node id. Responses from nodes that are not configured voters are ignored. */
  readonly answers: ReadonlyMap<number, BootstrapResponse>
  /** Whether an operator has requested the bootstrap. */
  readonly explicit: boolean
}

export type BootstrapDecision =
  /** Continue from the state on disk. */
  | { readonly _tag: "Resume" }
  /**
   * Create a cluster with this configuration, after persisting it. All nodes that see the same directories get the same
   * configuration.
   */
  | { readonly _tag: "Bootstrap"; readonly configuration: Configuration }
  /** A cluster exists: ask `node` to add this node as a learner. */
  | { readonly _tag: "Join"; readonly node: number }
  /**
   * Wait for the `missing` voters, in ascending order. The list is empty if this node is not a configured voter and is
   * waiting for a cluster.
   */
  | { readonly _tag: "Wait"; readonly missing: ReadonlyArray<number> }

export function decideBootstrap(state: BootstrapState): BootstrapDecision {
  if (!state.empty) return { _tag: "Resume" }
  const configured = [...new Set(state.configuredVoters)].sort((a, b) => a - b)
  for (const node of configured) {
    if (node !== state.self.node && state.answers.get(node)?._tag === "Holds") return { _tag: "Join", node }
  }
  if (!configured.includes(state.self.node)) return { _tag: "Wait", missing: [] }
  if (state.explicit) return { _tag: "Bootstrap", configuration: { voters: [state.self], learners: [] } }
  const missing: Array<number> = []
  const voters: Array<Member> = []
  for (const node of configured) {
    const response = state.answers.get(node)
    if (node === state.self.node) voters.push(state.self)
    else if (response === undefined) missing.push(node)
    else voters.push({ node, directoryId: response.directoryId })
  }
  if (missing.length > 0) return { _tag: "Wait", missing }
  assert(voters.length === configured.length, "automatic bootstrap needs every configured voter (rule 18)")
  assert(
    voters.some((voter) => sameMember(voter, state.self)),
    "a node must be a member of the cluster that it bootstraps"
  )
  return { _tag: "Bootstrap", configuration: { voters, learners: [] } }
}

/**
 * Returns whether this voter should campaign immediately when there is no leader: it has the lowest id of the connected
 * voters, and they are a majority. A starting cluster therefore waits for no election timeout, and rarely has two
 * candidates. If a leader does exist, the voters that hear from it reject the campaign.
 */
export const campaignsFirst = (
  { voters }: Configuration,
  self: number,
  isConnected: (node: number) => boolean
): boolean => {
  const present = voters.filter(({ node }) => node === self || isConnected(node))
  return present.length >= majority(voters.length) && present.every(({ node }) => node >= self)
}
