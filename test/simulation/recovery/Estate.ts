/** The operator's clusters. Every start, change and stop goes into the ledger, and every restore is compared with it. */
import { isDeepStrictEqual } from "node:util"
import { parseEntryName, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { planOf } from "@chronik-effect/server/restore/Plan.ts"
import { Cause, Context } from "effect"
import type { StoreFault } from "../server/archive/SimObjectStore.ts"
import { type PointFlags, wordsOf } from "./Advice.ts"
import { ARCHIVE, expiredIn, must, pointAt, timelinesIn } from "./Audit.ts"
import { HostedCluster } from "./HostedCluster.ts"
import { type Change, changesAt, type History, Ledger, NEVER, type Topics, topicsAfter } from "./Ledger.ts"
import { checkOmissions } from "./Omissions.ts"
import type { Result, Shell } from "./Shell.ts"

export const RETENTION_MS = 10_000
const TERMS = ["--set", "archive.lag.max.ms=400", "--set", `archive.retention.ms=${RETENTION_MS}ms`]
/** More than the clocks' rounding, so that no point has the time of another step. */
const GAP_MS = 5

export const archiveFlags = (location = ARCHIVE): Array<string> => ["--archive", location, ...TERMS]

export interface Cluster {
  readonly site: HostedCluster
  /** Only the history of a cluster that writes to production's archive is in the ledger. */
  readonly history: History
}

export interface Launch {
  readonly role: History["role"]
  readonly flags: ReadonlyArray<string>
  readonly nodes: number
  /** The operator kills the node this long after its start, whether it is ready or not. */
  readonly killsAfterMs?: number
  /** How far the nodes' clocks are ahead. */
  readonly skewMs?: number
  /** What the store does to the requests of the start. */
  readonly fault?: StoreFault | undefined
}

export const textOf = (topics: Topics): string => JSON.stringify(Object.fromEntries(topics))

/** Checks that a restored cluster serves what the dry run has announced, and what its source had at that time. */
function checkPlan(
  { isSuccess, text }: Result,
  source: History,
  restored: ReadonlyArray<Change>,
  served: Topics
): void {
  const line = /.* restored as of (\S+Z).*/.exec(text)
  must("plan-differs", isSuccess && line !== null, `The restore works, but its dry run says: ${text}`)
  const planned = topicsAfter(changesAt(source, Date.parse(line![1]!)))
  const isAsPlanned = isDeepStrictEqual(served, planned) && isDeepStrictEqual(served, topicsAfter(restored))
  must("plan-differs", isAsPlanned, `The cluster has ${textOf(served)} instead of ${textOf(planned)}.`)
  const isListed = [...served.keys()].every((name) => line![0].includes(name))
  must("plan-differs", isListed, `The plan does not list the topics of ${textOf(served)}. ${text}`)
}

export class Estate {
  readonly ledger = new Ledger(RETENTION_MS)
  readonly #shell: Shell
  #sites = 0

  constructor(shell: Shell) {
    this.#shell = shell
  }

  found(): Cluster {
    const site = new HostedCluster(this.#shell, "production", archiveFlags(), 1)
    must("start-failed", site.start(), `${site.error}`)
    return this.#enter(site, { role: "production", origin: "new", parent: undefined, changes: [] })
  }

  /** Returns the error of a restore that is rejected, and undefined for one that the operator has cut short. */
  async restore(
    { role, flags, nodes, killsAfterMs, fault, skewMs }: Launch,
    point: PointFlags
  ): Promise<Cluster | string | undefined> {
    const shell = this.#shell
    const words = [...flags, "--restore-from", ARCHIVE, ...wordsOf(point, "--restore-")]
    const dryRun = await shell.run(["serve", ...words, "--dry-run", "--log-level", "error"])
    if (dryRun.isSuccess) {
      const { timeline, name } = pointAt(shell, {
        atMs: point.at ? Date.parse(point.at) : undefined,
        timeline: point.timeline
      })
      const source = this.ledger.find(timeline)
      if (source) checkOmissions(shell, this.ledger, dryRun.text, topicsAfter(changesAt(source, name.timeMs)))
    }
    const startedMs = shell.nowMs
    const site = new HostedCluster(shell, `${role} ${++this.#sites}`, words, nodes)
    for (const node of site.nodes) node.wallOffsetMs = skewMs ?? 0
    const known = timelinesIn(shell)
    const killedMs = shell.nowMs + (killsAfterMs ?? NEVER)
    if (fault !== undefined) shell.bucket(ARCHIVE).faults.add(fault)
    const isReady = site.start(() => shell.nowMs >= killedMs)
    shell.bucket(ARCHIVE).release()
    if (site.error !== undefined) site.kill()
    if (site.error !== undefined) return site.error
    if (!isReady) return void site.kill()
    const plan = planOf(Context.get(site.nodes[0]!.services!, MetadataStore).image())!
    const parent = this.ledger.find(plan.timeline)!
    must("wrong-point", parent !== undefined, `The restore uses ${plan.timeline}, which no cluster has served.`)
    const changes = changesAt(parent, parseEntryName(plan.entry)!.timeMs)
    checkPlan(dryRun, parent, changes, site.read())
    this.#checkChoice(changes, point)
    const start = { role, origin: "restore", parent, changes, skewMs } as const
    // The error of a cluster that finds an earlier one in its own archive has advice too.
    const synced = flags.includes(ARCHIVE) ? undefined : site.trySync()
    if (synced?._tag === "Failure") {
      site.kill()
      return String(Cause.squash(synced.cause))
    }
    if (killsAfterMs === undefined) return this.#enter(site, start, startedMs)
    site.scene.pass(Math.max(0, killedMs - shell.nowMs))
    site.kill()
    site.scene.pass(GAP_MS)
    for (const timeline of timelinesIn(shell).keys())
      if (!known.has(timeline))
        this.ledger.histories.push({
          ...start,
          timeline,
          startedMs,
          hasPoint: false,
          stoppedMs: shell.nowMs,
          retiredMs: NEVER
        })
    return undefined
  }

  #checkChoice(restored: ReadonlyArray<Change>, { at, timeline }: PointFlags): void {
    const atMs = at === undefined ? NEVER : Date.parse(at)
    const content = textOf(topicsAfter(restored))
    must("wrong-point", (restored.at(-1)?.beganMs ?? 0) <= atMs, `${content} has changes after ${at}.`)
    const isLatest =
      timeline !== undefined || this.ledger.isLatest(restored, atMs, expiredIn(this.#shell), this.#shell.nowMs)
    must("wrong-point", isLatest, `${content} lacks the last write before ${at ?? "now"}.`)
  }

  /** Copies the data directories to new disks, and starts the nodes there with the same flags. */
  move(old: Cluster): Cluster {
    this.stop(old)
    const { history } = old
    const site = new HostedCluster(
      this.#shell,
      `${history.role} ${++this.#sites}, moved`,
      old.site.flags,
      old.site.nodes.length
    )
    for (const [index, node] of site.nodes.entries()) node.disk = old.site.nodes[index]!.disk
    must("start-failed", site.start(), `${site.error}`)
    return this.#enter(site, { role: history.role, origin: "move", parent: history, changes: [...history.changes] })
  }

  /** Copies the data directories now. The result starts a cluster on that copy, with the same flags. */
  copy({ site: { flags, nodes }, history: parent }: Cluster): () => Cluster {
    const disks = nodes.map(({ disk }, index) => disk.snapshot("lost", index))
    const changes = [...parent.changes]
    return () => {
      const site = new HostedCluster(this.#shell, `copy ${++this.#sites}`, flags, nodes.length)
      for (const [index, node] of site.nodes.entries()) node.disk = disks[index]!
      must("start-failed", site.start(), `${site.error}`)
      return this.#enter(site, { role: "staging", origin: "copy", parent, changes })
    }
  }

  /** Starts a stopped cluster again on its own disks. */
  resume({ site, history }: Cluster): void {
    must("start-failed", site.start(), `${site.error}`)
    must("timeline-changed", site.sync() === history.timeline, `The cluster has left timeline ${history.timeline}.`)
    history.stoppedMs = NEVER
    site.scene.pass(GAP_MS)
  }

  stop({ site, history }: Cluster): void {
    site.kill()
    history.stoppedMs = this.#shell.nowMs
    site.scene.pass(GAP_MS)
  }

  /** Records a change that `action` makes, once the archive has it. The action returns undefined if it changes nothing. */
  async change(cluster: Cluster, isWrite: boolean, action: () => Promise<Topics | undefined>): Promise<void> {
    const { site, history } = cluster
    const startMs = this.#shell.nowMs
    const topics = await action()
    if (topics === undefined) return
    const beganMs = Math.max(startMs, this.#beforeDeletionMs(history, topics) + 1)
    must("timeline-changed", site.sync() === history.timeline, `The cluster has left timeline ${history.timeline}.`)
    site.scene.pass(GAP_MS)
    history.changes.push({ by: history, beganMs, archivedMs: this.#shell.nowMs, topics, isWrite })
    // A cluster that writes cancels its retirement.
    history.retiredMs = NEVER
    this.#shell.say(`${history.timeline} has ${textOf(topics)}`)
    site.scene.pass(GAP_MS)
  }

  /** A command looks at a topic before it deletes it. Returns the time of the newest point, if that still has the topic. */
  #beforeDeletionMs({ timeline, changes }: History, topics: Topics): number {
    const deleted = [...topicsAfter(changes).keys()].find((name) => !topics.has(name))
    if (deleted === undefined || this.ledger.find(timeline) === undefined) return 0
    const { name, catalog } = pointAt(this.#shell, { timeline })
    return catalog.state.topics.some((one) => one.name === deleted) ? name.timeMs : 0
  }

  #enter(
    site: HostedCluster,
    start: Pick<History, "role" | "origin" | "parent" | "changes" | "skewMs">,
    startedMs = this.#shell.nowMs
  ): Cluster {
    const hasPoint = !site.flags.includes("archive.read.only=true")
    const timeline = hasPoint ? site.sync() : "no timeline"
    const history = { ...start, timeline, startedMs, hasPoint, stoppedMs: NEVER, retiredMs: NEVER }
    if (this.#shell.bucket(ARCHIVE).objects.has(TIMELINES + timeline)) this.ledger.histories.push(history)
    this.#shell.say(`  ready in ${timeline} with ${textOf(topicsAfter(history.changes))}`)
    site.scene.pass(GAP_MS)
    return { site, history }
  }
}
