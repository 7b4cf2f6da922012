/**
 * Raft membership: the configuration at each log index, and the rules for changing it.
 *
 * A configuration takes effect as soon as its entry is in the log, committed or not, and is rolled back if the entry is
 * truncated (dissertation 4.1). Each change affects one voter at most, so any old majority overlaps any new majority.
 * Only one change may be in progress at a time, and none before the leader has committed an entry of its own term (the
 * bug in the originally published single-server algorithm). Those two conditions depend on the log, so
 * `Proposing.changeMembership` checks them.
 */
import { assert } from "../base/Assert.ts"
import { MEMBERS_MAX } from "./ConfigurationCodec.ts"
import { type Configuration, type Member, sameMember } from "./Entry.ts"

export type MembershipChange =
  | { readonly _tag: "AddLearner"; readonly member: Member }
  | { readonly _tag: "PromoteLearner"; readonly member: Member }
  | { readonly _tag: "RemoveMember"; readonly member: Member }

interface ConfigurationRecord {
  readonly fromIndex: number
  readonly configuration: Configuration
}

export const containsMember = (members: ReadonlyArray<Member>, member: Member): boolean => {
  for (const one of members) if (sameMember(one, member)) return true
  return false
}

const sameMembers = (a: ReadonlyArray<Member>, b: ReadonlyArray<Member>): boolean =>
  a.length === b.length && a.every((member, at) => sameMember(member, b[at]!))

export const sameConfiguration = (a: Configuration, b: Configuration): boolean =>
  sameMembers(a.voters, b.voters) && sameMembers(a.learners, b.learners)

export class Membership {
  /** The configurations in log order. The first comes from the snapshot or the bootstrap. */
  #history: Array<ConfigurationRecord>
  #latest: ConfigurationRecord

  constructor(fromIndex: number, configuration: Configuration) {
    this.#latest = { fromIndex, configuration }
    this.#history = [this.#latest]
  }

  get configuration(): Configuration {
    return this.#latest.configuration
  }
  /** The index of the entry with the current configuration, or 0 if it came from the bootstrap or a snapshot. */
  get fromIndex(): number {
    return this.#latest.fromIndex
  }

  isVoter(member: Member): boolean {
    return containsMember(this.#latest.configuration.voters, member)
  }

  /**
   * Returns whether the member was a voter in the previous configuration. A voter that is being removed may still
   * campaign until the removal is committed.
   */
  wasVoter(member: Member): boolean {
    const before = this.#history.at(-2)
    return before !== undefined && containsMember(before.configuration.voters, member)
  }

  isMember(member: Member): boolean {
    return this.isVoter(member) || containsMember(this.#latest.configuration.learners, member)
  }

  /** Returns the configuration in effect at `index`, or undefined if the index is before the latest snapshot. */
  at(index: number): Configuration | undefined {
    for (let i = this.#history.length - 1; i >= 0; i--) {
      if (this.#history[i]!.fromIndex <= index) return this.#history[i]!.configuration
    }
    return undefined
  }

  appended(index: number, configuration: Configuration): void {
    assert(index > this.#latest.fromIndex, "configurations must come in log order")
    this.#latest = { fromIndex: index, configuration }
    this.#history.push(this.#latest)
  }

  /** Handles a log truncation. Returns whether a configuration was rolled back. */
  truncatedFrom(index: number): boolean {
    const before = this.#history.length
    while (this.#history.length > 1 && this.#history[this.#history.length - 1]!.fromIndex >= index) this.#history.pop()
    this.#latest = this.#history[this.#history.length - 1]!
    return this.#history.length < before
  }

  /** Drops the configurations that were superseded by `index`, once a snapshot up to there is durable. */
  compacted(index: number): void {
    let kept = 0
    while (kept + 1 < this.#history.length && this.#history[kept + 1]!.fromIndex <= index) kept++
    this.#history.splice(0, kept)
  }

  replacedBy(configuration: Configuration): void {
    this.#latest = { fromIndex: 0, configuration }
    this.#history = [this.#latest]
  }
}

/** Returns the configuration after the change, or undefined if the change is invalid for the current configuration. */
export function changedConfiguration(before: Configuration, change: MembershipChange): Configuration | undefined {
  const { voters, learners } = before
  const { member } = change
  const isVoter = containsMember(voters, member)
  const isLearner = containsMember(learners, member)
  switch (change._tag) {
    case "AddLearner":
      if (isVoter || isLearner || voters.length + learners.length >= MEMBERS_MAX) return undefined
      return { voters, learners: [...learners, member] }
    case "PromoteLearner":
      // Rule 18: a node has one vote at most. A voter with this node's old directory must be removed first.
      if (!isLearner || voters.some((voter) => voter.node === member.node)) return undefined
      return { voters: [...voters, member], learners: learners.filter((one) => !sameMember(one, member)) }
    case "RemoveMember":
      if (!isVoter && !isLearner) return undefined
      if (isVoter && voters.length === 1) return undefined
      return {
        voters: voters.filter((one) => !sameMember(one, member)),
        learners: learners.filter((one) => !sameMember(one, member))
      }
  }
}

/**
 * Returns the number of voters that are in only one of the configurations. For successive configurations it is at most
 * 1 (dissertation 4.1).
 */
export function voterDifference(a: Configuration, b: Configuration): number {
  let difference = 0
  for (const voter of a.voters) if (!containsMember(b.voters, voter)) difference++
  for (const voter of b.voters) if (!containsMember(a.voters, voter)) difference++
  return difference
}
