/**
 * The history of requested and acknowledged offset commits, and the offsets that a reader may find afterward.
 *
 * A partition's committed offset is a register. A commit that ended before an acknowledged commit started can no longer
 * be read. A commit without a response may or may not have happened. So the offset read must belong to a requested
 * commit that no acknowledged commit follows.
 */
interface Commit {
  readonly offset: number
  readonly began: number
  /** The step after which the commit can no longer take effect. Infinite while it still can. */
  ended: number
  outcome: "asked" | "acknowledged" | "unknown"
}

export interface FoundOffset {
  readonly group: string
  readonly partition: number
  /** The committed offset, or -1 if there is none. */
  readonly offset: number
}

export class UnexplainedOffset extends Error {
  readonly found: FoundOffset

  constructor(found: FoundOffset, last: string) {
    super(`${found.group} is at offset ${found.offset} of partition ${found.partition}; its last commits are ${last}`)
    this.found = found
  }
}

export class CommitHistory {
  acknowledged = 0
  readonly #commits = new Map<string, ReadonlyArray<Commit>>()
  #step = 0
  #reading = false

  /** Runs `ask` and records the commit. Rejects if `ask` rejects. */
  async commit(group: string, partition: number, offset: number, ask: () => Promise<unknown>): Promise<void> {
    const key = `${group}/${partition}`
    const commit: Commit = { offset, began: this.#step++, ended: Number.POSITIVE_INFINITY, outcome: "asked" }
    this.#commits.set(key, [...(this.#commits.get(key) ?? []), commit])
    try {
      await ask()
    } catch (failure) {
      commit.outcome = "unknown"
      throw failure
    }
    commit.outcome = "acknowledged"
    commit.ended = this.#step++
    this.acknowledged++
    if (!this.#reading) this.#forget(key)
  }

  /**
   * Records that the broker process has exited. Commits that clients gave up on have happened by now, or never will.
   */
  brokerEnded(): void {
    for (const commits of this.#commits.values()) {
      for (const commit of commits)
        if (commit.outcome === "unknown" && commit.ended > this.#step) commit.ended = this.#step
    }
    this.#step++
  }

  /**
   * Throws if `read` returns an offset that no order of the commits explains. Commits may continue during the check.
   */
  async check(read: () => Promise<ReadonlyArray<FoundOffset>>): Promise<void> {
    this.#reading = true
    const found = await read()
    this.#reading = false
    for (const { group, partition, offset } of found) {
      const key = `${group}/${partition}`
      const commits = this.#commits.get(key) ?? []
      const never = offset === -1 && commits.every(({ outcome }) => outcome !== "acknowledged")
      if (!never && !commits.some((commit) => commit.offset === offset)) {
        const last = commits.map((commit) => `${commit.offset} (${commit.outcome})`).join(", ")
        throw new UnexplainedOffset({ group, partition, offset }, last)
      }
      this.#forget(key)
    }
  }

  #forget(key: string): void {
    const commits = this.#commits.get(key)
    if (commits === undefined) return
    let lastBegan = -1
    for (const { outcome, began } of commits) if (outcome === "acknowledged") lastBegan = Math.max(lastBegan, began)
    this.#commits.set(
      key,
      commits.filter(({ ended }) => ended >= lastBegan)
    )
  }
}
