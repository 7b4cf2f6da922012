/** Compares what one plan has stated with the cluster before and after the change. */
import { isDeepStrictEqual } from "node:util"
import type { ChangePlan, PlanEffect } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { type Fact, holdsState, type Snapshot } from "./Snapshot.ts"

export interface Snapshots {
  readonly before: Snapshot
  /** Once the replicas have stopped moving. */
  readonly atOnce: Snapshot
  /** For a change of configs, once its undo minute has ended. Otherwise the same as `atOnce`. */
  readonly after: Snapshot
  /** After the next periodic rounds of retention and compaction. */
  readonly later: Snapshot
  /** After the last time that the plan names. */
  readonly atLast: Snapshot
  /** Returns `later` of the same run without this plan. */
  readonly ordinary: () => Snapshot
}

export class Account {
  readonly plan: ChangePlan
  readonly snapshots: Snapshots
  readonly before: Snapshot
  readonly after: Snapshot
  readonly faults: Array<string> = []
  readonly #stated = new Set<string>()
  readonly #lost = new Set<string>()

  constructor(plan: ChangePlan, snapshots: Snapshots) {
    this.plan = plan
    this.snapshots = snapshots
    this.before = snapshots.before
    this.after = snapshots.after
  }

  equal(what: string, stated: unknown, real: unknown): void {
    if (!isDeepStrictEqual(stated, real))
      this.faults.push(`${what}: stated ${JSON.stringify(stated)}, real ${JSON.stringify(real)}`)
  }

  /** Marks the facts at or below a path as stated, and returns those that have changed. */
  covers(path: string): ReadonlyArray<string> {
    const paths = [...new Set([...this.before.under(path), ...this.after.under(path)])]
    for (const one of paths) this.#stated.add(one)
    return paths.filter((one) => this.before.get(one) !== this.after.get(one))
  }

  /** Checks a fact against the figures of an effect. Null stands for no fact, and undefined for no statement. */
  moves(
    path: string,
    { from, to }: { readonly from?: Fact | null | undefined; readonly to?: Fact | null | undefined }
  ): void {
    const text = (fact: Fact | null | undefined): string | null => fact?.toString() ?? null
    this.covers(path)
    if (from !== undefined) this.equal(`${path} before`, text(from), text(this.before.get(path)))
    if (to !== undefined) this.equal(`${path} afterward`, text(to), text(this.after.get(path)))
  }

  /** Checks that there were facts at or below a path, and that all are gone. */
  deletes(path: string): void {
    this.equal(`${path} is deleted`, true, this.covers(path).length > 0 && this.after.under(path).length === 0)
  }

  /** Checks a log's new start. */
  trims({ topic, partition, from, to, count }: PlanEffect): void {
    const path = `topics/${topic}/${partition}`
    this.moves(`${path}/start`, { from, to })
    this.covers(`${path}/open`)
    // The deleted segments may have kept expired ones behind them.
    this.losesRecords(path)
    this.equal(`the deleted records of ${path}`, count, Number(to) - Number(from))
    for (const one of this.before.under(`${path}/records`))
      if (Number(one.split("/").at(-1)) < Number(to)) this.deletes(one)
  }

  /** Marks any loss of records below a path as stated, also in the periodic rounds. */
  losesRecords(path: string): void {
    for (const one of this.before.under(path)) if (/\/(start|open|records\/\d+)$/.test(one)) this.#lost.add(one)
  }

  /** Reports the changes that no effect has stated, and that do not happen without the plan. */
  checkTheRest(): void {
    const { before, after, later, ordinary } = this.snapshots
    const paths = [...new Set([before, after, later].flatMap(({ facts }) => [...facts.keys()]))]
      .filter((path) => (this.#stated.has(path) ? after : before).get(path) !== later.get(path))
      .filter((path) => !this.#lost.has(path) && !this.#follows(path))
      .filter((path) => later.get(path) !== ordinary().get(path))
    const changes = paths.map((path) => `${path} from ${before.get(path)} to ${later.get(path)}`)
    if (changes.length > 0) this.faults.push(`unstated: ${changes.join(", ")}`)
  }

  /**
   * Returns whether a change follows from others. A cluster creates its internal topics on first use, a group ends with its
   * last offset, and a share group is never behind the start of a log.
   */
  #follows(path: string): boolean {
    const { before, later } = this.snapshots
    const [root, name = "", , topic, partition] = path.split("/")
    if (root === "topics") return holdsState(name) && !before.image.topic(name)
    if (root !== "groups") return false
    if (topic === undefined) return !later.get(path) && before.under(`groups/${name}/offsets`).length > 0
    const start = later.get(`topics/${topic}/${partition}/start`)
    return (
      later.get(`groups/${name}/type`) === "share" &&
      later.get(path) === start &&
      Number(before.get(path)) < Number(start)
    )
  }
}
