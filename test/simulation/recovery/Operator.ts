/** An operator in a hurry, who makes the usual mistakes of a recovery and follows the advice of every message. */

import { isDeepStrictEqual } from "node:util"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect } from "effect"
import { deleteRecords } from "../../support/DeleteRecords.ts"
import { lastStableOffset } from "../../support/Offsets.ts"
import { commit, put, recordOf } from "../server/archive/ArchiveClients.ts"
import { type StoreFault, TROUBLES } from "../server/archive/SimObjectStore.ts"
import { configsOf } from "../server/tier/TierClients.ts"
import { commandsIn, demandsTimeline, flagsAfter, type PointFlags, wordsOf } from "./Advice.ts"
import { ARCHIVE, audit, defaultTimeline, expiredIn, must, timelinesIn } from "./Audit.ts"
import { archiveFlags, type Cluster, Estate, type Launch, RETENTION_MS, textOf } from "./Estate.ts"
import { type Change, changesAt, NEVER, ownWrites, topicsAfter } from "./Ledger.ts"
import type { Shell } from "./Shell.ts"
import type { Step } from "./Steps.ts"

const STAGING_ARCHIVE = "s3://backups/staging"
const TIERED = configsOf({ "remote.storage.enable": true, "local.retention.bytes": 0, "segment.ms": 1 })
const TOPICS = ["orders", "users", "tiered"]
const PASSING_TROUBLES = ["slow", "down", "lost", "late"] as const
const TRIES_MAX = 4
/** Covers the retention, the objection to a notice, and a few sweeps. */
const EXPIRY_MS = 2 * RETENTION_MS
/** Within this time, a cluster looks at the other timelines. */
const REVIEW_MS = 2_000
const OUTAGE_MS = 2_000
const SKEW_MS = 3_000
/** The time that a restore takes to choose its point. */
const MARGIN_MS = 1_000

const timeOf = (ms: number): string => new Date(ms).toISOString()

const msOf = (at: string | undefined): number => (at === undefined ? NEVER : Date.parse(at))

export class Operator {
  readonly #shell: Shell
  readonly #estate: Estate
  #production: Cluster
  #staging: Cluster | undefined
  /** Counts the prefixes that staging has used. */
  #prefixes = 0
  /** The cluster that the last restore has replaced. */
  #previous: Cluster | undefined
  /** The flags of the last restore, which stay in the node's settings. */
  #leftover: PointFlags = {}
  #random = new Prng(0)
  #records = 0
  /** Whether producers follow production wherever it runs. They create a deleted topic again. */
  #hasClients = false
  /** Whether the store fails some requests of each restored cluster's start. */
  #isFlaky = false

  constructor(shell: Shell) {
    this.#shell = shell
    this.#estate = new Estate(shell)
    this.#production = this.#estate.found()
  }

  async play(steps: ReadonlyArray<Step>): Promise<void> {
    for (const topic of TOPICS) await this.#write(this.#production, topic)
    for (const step of steps) {
      this.#shell.say(`--- ${step.kind}`)
      this.#random = new Prng(step.seed)
      await this.#perform(step)
      await this.#runClients()
      audit(this.#shell, this.#estate.ledger)
    }
    this.#shell.say("--- the end")
    await this.#finish()
  }

  async #perform({ kind }: Step): Promise<void> {
    const random = this.#random
    switch (kind) {
      case "write":
        return this.#write(this.#production, random.pick(TOPICS))
      case "delete":
        return this.#delete(this.#production, random.pick(TOPICS))
      case "trim":
        return this.#trim(random.pick(TOPICS))
      case "undelete":
        return this.#undelete()
      case "restore":
        return this.#replace({})
      case "restore-at":
        return this.#replace(this.#earlierPoint())
      case "restore-same":
        return this.#replace(this.#leftover)
      case "abandon":
        return this.#replace({}, random.between(1, 70))
      case "rehearse":
        return this.#rehearse()
      case "staging":
        return this.#refreshStaging()
      case "move":
        this.#production = this.#estate.move(this.#production)
        return
      case "go-back":
        return this.#goBack()
      case "stale-copy":
        return this.#startStaleCopy()
      case "look-back":
        return this.#lookBack()
      case "fast-clock":
        return this.#replaceAfterFastClock()
      case "fast-rival":
        return this.#startFastRival()
      case "consume":
        return this.#consume()
      case "retire":
        return this.#retireAttempt()
      case "doctor":
        return this.#doctor(this.#staging && random.chance(0.5) ? this.#staging : this.#production)
      case "clients":
        this.#hasClients = true
        return
      case "flaky-store":
        this.#isFlaky = true
        return
      case "overlap":
        return this.#overlap()
      case "outage":
        return this.#write(this.#production, random.pick(TOPICS), () => random.pick(TROUBLES))
      case "wait":
        return this.#pass(random.pick([500, 3_000, EXPIRY_MS, EXPIRY_MS]))
    }
  }

  #pass(ms: number): void {
    this.#shell.outside.pass(ms)
    // A running cluster has had the time to cancel its retirement.
    if (ms >= EXPIRY_MS)
      for (const one of this.#estate.ledger.histories) if (one.stoppedMs === NEVER) one.retiredMs = NEVER
  }

  async #runClients(): Promise<void> {
    if (this.#hasClients) await this.#write(this.#production, this.#random.pick(TOPICS))
  }

  /** With a `fault`, the store has it from before the write until a while after it. */
  #write(cluster: Cluster, name: string, fault?: StoreFault): Promise<void> {
    const topics = topicsAfter(cluster.history.changes)
    const record = `record-${++this.#records}.`
    const topic = { name, partitions: 1, ...(name === "tiered" && { configs: TIERED }) }
    const store = this.#shell.bucket(ARCHIVE)
    return this.#estate.change(cluster, true, async () => {
      if (fault !== undefined) store.faults.add(fault)
      cluster.site.ask((kafka) =>
        Effect.andThen(
          topics.has(name) ? Effect.void : createTopic(kafka, topic),
          put(kafka, name, recordOf("k", record))
        )
      )
      if (fault !== undefined) this.#pass(OUTAGE_MS)
      store.release()
      return new Map([...topics, [name, [...(topics.get(name) ?? []), record]]])
    })
  }

  #delete(cluster: Cluster, name: string): Promise<void> {
    const topics = new Map(topicsAfter(cluster.history.changes))
    return this.#estate.change(cluster, false, async () => {
      if (!topics.delete(name)) return undefined
      const { site } = cluster
      const { isSuccess, text } = await this.#shell.run(["topic", "delete", name, "--yes", ...site.address], site.scene)
      must("command-failed", isSuccess, text)
      return topics
    })
  }

  /** Deletes a topic's records, or all but its last one. */
  #trim(name: string): Promise<void> {
    const { site, history } = this.#production
    const topics = topicsAfter(history.changes)
    const records = topics.get(name) ?? []
    const kept = this.#random.chance(0.5) ? [] : records.slice(1).slice(-1)
    return this.#estate.change(this.#production, false, async () => {
      if (records.length === 0) return undefined
      site.ask((kafka) =>
        Effect.flatMap(lastStableOffset(kafka, name, 0), (end) => deleteRecords(kafka, name, 0, end - kept.length))
      )
      return new Map([...topics, [name, kept]])
    })
  }

  #consume(): Promise<void> {
    const { site, history } = this.#production
    const topics = topicsAfter(history.changes)
    const [name] = topics.keys()
    return this.#estate.change(this.#production, false, async () => {
      if (name === undefined) return undefined
      site.ask((kafka) => commit(kafka, `group-${history.changes.length}`, name, 1))
      return topics
    })
  }

  /** Tidies up the timeline of a stopped cluster that took no writes. */
  async #retireAttempt(): Promise<void> {
    const attempts = this.#estate.ledger.unretired.filter(
      (one) => one.stoppedMs !== NEVER && ownWrites(one).length === 0
    )
    if (attempts.length === 0) return
    const attempt = this.#random.pick(attempts)
    const { isSuccess, text } = await this.#shell.run([
      "archive",
      "retire",
      ARCHIVE,
      "--timeline",
      attempt.timeline,
      "--yes"
    ])
    must("command-failed", isSuccess, text)
    attempt.retiredMs = this.#shell.nowMs
  }

  /** The cluster that the last restore has replaced, if its timeline will still be there for a while. */
  get #intactPrevious(): Cluster | undefined {
    const previous = this.#previous
    if (previous?.history.retiredMs !== NEVER || previous.history.stoppedMs < this.#shell.nowMs - RETENTION_MS / 2)
      return undefined
    return expiredIn(this.#shell).has(previous.history.timeline) ? undefined : previous
  }

  /** An outdated copy of production's disks starts by itself, and a producer finds it. */
  async #startStaleCopy(): Promise<void> {
    const start = this.#estate.copy(this.#production)
    await this.#write(this.#production, this.#random.pick(TOPICS))
    const copy = start()
    await this.#write(copy, this.#random.pick(TOPICS))
    this.#estate.stop(copy)
  }

  /** Looks at the replaced cluster's data, on a copy of its disks or in a rehearsal, and forgets `archive.read.only`. */
  async #lookBack(): Promise<void> {
    const previous = this.#intactPrevious
    if (previous === undefined) return
    const launch = { role: "staging", flags: archiveFlags(), nodes: 1 } as const
    const visitor = this.#random.chance(0.5)
      ? this.#estate.copy(previous)()
      : await this.#restore(launch, { timeline: previous.history.timeline })
    this.#estate.stop(visitor!)
  }

  /** The first attempt runs on a host whose clock is ahead, and takes a write. The second one becomes production. */
  async #replaceAfterFastClock(): Promise<void> {
    const old = this.#production
    this.#estate.stop(old)
    const attempt = (await this.#restore({ role: "staging", flags: archiveFlags(), nodes: 1, skewMs: SKEW_MS }, {}))!
    await this.#write(attempt, this.#random.pick(TOPICS))
    this.#estate.stop(attempt)
    const launch = { role: "production", flags: archiveFlags(), nodes: 1 } as const
    this.#production = (await this.#restore(launch, { timeline: old.history.timeline }))!
    this.#previous = old
    await this.#write(this.#production, this.#random.pick(TOPICS))
  }

  /** A test cluster whose clock is ahead restores the replaced cluster, and takes a write. Production goes on. */
  async #startFastRival(): Promise<void> {
    const previous = this.#intactPrevious
    if (previous === undefined) return
    const launch = { role: "staging", flags: archiveFlags(), nodes: 1, skewMs: SKEW_MS } as const
    const rival = (await this.#restore(launch, { timeline: previous.history.timeline }))!
    await this.#write(rival, this.#random.pick(TOPICS))
    this.#estate.stop(rival)
    this.#pass(REVIEW_MS)
    await this.#write(this.#production, this.#random.pick(TOPICS))
  }

  /** Gives up the restored cluster, because the old one's disks turn out to be intact. */
  #goBack(): void {
    const previous = this.#intactPrevious
    if (previous === undefined) return
    this.#estate.stop(this.#production)
    this.#estate.resume(previous)
    this.#previous = this.#production
    this.#production = previous
  }

  /** The changes of production whose points must still exist. */
  get #retained(): ReadonlyArray<Change> {
    const { ledger } = this.#estate
    return ledger.unretired
      .filter(({ role }) => role === "production")
      .flatMap((history) => ledger.retained(history, this.#shell.nowMs + MARGIN_MS))
  }

  #earlierPoint(): PointFlags {
    const changes = this.#retained
    return changes.length === 0 ? {} : { at: timeOf(this.#random.pick(changes).archivedMs) }
  }

  /** Gives up production, and restores it until a cluster runs. */
  async #replace(point: PointFlags, killsAfterMs?: number): Promise<void> {
    const flags = [...archiveFlags(), ...(this.#random.chance(0.15) ? ["--hold-upgrade"] : [])]
    const launch = { role: "production", flags, nodes: this.#random.chance(0.06) ? 3 : 1 } as const
    this.#estate.stop(this.#production)
    this.#previous = this.#production
    if (killsAfterMs !== undefined)
      await this.#restore({ ...launch, killsAfterMs }, this.#random.chance(0.5) ? this.#earlierPoint() : {})
    this.#production = (await this.#restore(launch, point))!
  }

  /** Restores production while it still runs, moves the clients, and stops the old cluster later. */
  async #overlap(): Promise<void> {
    const old = this.#production
    this.#production = (await this.#restore({ role: "production", flags: archiveFlags(), nodes: 1 }, {}))!
    this.#previous = old
    await this.#write(this.#production, this.#random.pick(TOPICS))
    this.#pass(3_000)
    this.#estate.stop(old)
  }

  async #restore(launch: Launch, first: PointFlags): Promise<Cluster | undefined> {
    let point = first
    let { flags } = launch
    const random = this.#random
    const fault = this.#isFlaky ? () => (random.chance(0.05) ? random.pick(PASSING_TROUBLES) : undefined) : undefined
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const result = await this.#estate.restore({ ...launch, flags, fault }, point)
      if (launch.role === "production") this.#leftover = point
      if (typeof result !== "string") return result
      // Staging's own archive may belong to an earlier staging cluster.
      if (result.includes(STAGING_ARCHIVE) && result.includes("an empty prefix")) {
        flags = archiveFlags(`${STAGING_ARCHIVE}-${++this.#prefixes}`)
        continue
      }
      this.#checkRejection(result, point)
      point = await this.#followError(result, point, launch.role === "production")
    }
    must("advice-fails", false, `The advice of ${TRIES_MAX} errors has led to no cluster.`)
  }

  /** A restore may be rejected only for rivals, for a point that is gone, or for flags that leave out a later cluster. */
  #checkRejection(error: string, { at, timeline }: PointFlags): void {
    const { ledger } = this.#estate
    if (demandsTimeline(error)) return must("needless-question", ledger.hasRivals(msOf(at)), error)
    if (timeline !== undefined) return
    const change = this.#retained.find(({ archivedMs }) => timeOf(archivedMs) === at)
    const isOwed = change !== undefined && !ledger.isOvertaken(change) && !ledger.precedesRetired(change)
    must("needless-rejection", at !== undefined && !isOwed, error)
  }

  /** Returns the flags of the next try. Without advice, the operator asks for the newest point. */
  async #followError(error: string, point: PointFlags, isProduction: boolean): Promise<PointFlags> {
    if (demandsTimeline(error)) {
      const named = this.#estate.ledger.unretired.filter(({ timeline }) => error.includes(timeline))
      const expired = expiredIn(this.#shell)
      const wanted = this.#retained.find(({ archivedMs }) => timeOf(archivedMs) === point.at)?.by
      const usable = named.filter(({ timeline }) => !expired.has(timeline))
      const choice = usable.find((one) => one === wanted) ?? usable.findLast(({ role }) => role === "production")
      must("advice-fails", usable.length > 0, `The error names no timeline to choose. ${error}`)
      return { ...point, timeline: (choice ?? usable[0]!).timeline }
    }
    const suggested = flagsAfter(error, point)
    const hasCommands = commandsIn(error, ARCHIVE).some((words) => words[1] === "retire")
    if (!hasCommands || (suggested.length > 0 && this.#random.chance(0.7)))
      return suggested.length === 0 ? {} : this.#random.pick(suggested)
    await this.#runCommandsIn(error, isProduction)
    return point
  }

  async #runCommandsIn(message: string, isProduction: boolean): Promise<void> {
    const commands = commandsIn(message, ARCHIVE).filter(([first]) => first === "archive")
    for (const words of commands) {
      const named =
        words[1] === "retire" ? this.#estate.ledger.find(words[words.indexOf("--timeline") + 1]!) : undefined
      // A cluster that has taken no writes looks like an abandoned attempt.
      const isLive = named === this.#production.history && named.stoppedMs === NEVER && ownWrites(named).length > 0
      must("harmful-advice", isProduction || !isLive, `A test cluster advises to retire production. ${message}`)
      const { isSuccess, text } = await this.#shell.run(words[1] === "retire" ? [...words, "--yes"] : words)
      must("advice-fails", isSuccess || words[1] !== "retire", text)
      if (named !== undefined) named.retiredMs = Math.min(named.retiredMs, this.#shell.nowMs)
    }
  }

  async #doctor(cluster: Cluster): Promise<void> {
    const { site } = cluster
    this.#pass(REVIEW_MS)
    const { isSuccess, text } = await this.#shell.run(["doctor", ...site.address], site.scene)
    const location = site.flags[site.flags.indexOf("--archive") + 1]
    const { timeline } = cluster.history
    const isAmbiguous = location === ARCHIVE && cluster.history.hasPoint && defaultTimeline(this.#shell) === undefined
    must("doctor-silent", !isAmbiguous || !isSuccess, `A restore would ask, but doctor succeeds. ${text}`)
    if (location === ARCHIVE && ownWrites(cluster.history).length > 0) {
      const chosen = this.#estate.ledger.find(defaultTimeline(this.#shell) ?? "")
      const isUsed = chosen?.changes.includes(ownWrites(cluster.history).at(-1)!) === true
      const isSaid = text.includes(`needs --restore-timeline ${timeline}`)
      must(
        "doctor-silent",
        isUsed || isSaid || cluster.history.retiredMs !== NEVER,
        `A restore would not use ${timeline}. ${text}`
      )
    }
    if (location === ARCHIVE) await this.#runCommandsIn(text, cluster === this.#production)
  }

  /** Half of the rehearsals forget `archive.read.only`. */
  async #rehearse(): Promise<void> {
    const readOnly = this.#random.chance(0.5) ? ["--set", "archive.read.only=true"] : []
    const point = this.#random.chance(0.3) ? this.#earlierPoint() : {}
    const rehearsal = (await this.#restore(
      { role: "staging", flags: [...archiveFlags(), ...readOnly], nodes: 1 },
      point
    ))!
    await this.#runClients()
    this.#pass(this.#random.pick([0, 2_000]))
    await this.#doctor(rehearsal)
    this.#estate.stop(rehearsal)
  }

  /** Staging has an archive of its own, or production's settings. */
  async #refreshStaging(): Promise<void> {
    const random = this.#random
    if (this.#staging !== undefined) this.#estate.stop(this.#staging)
    const flags = archiveFlags(random.chance(0.5) ? ARCHIVE : `${STAGING_ARCHIVE}-${this.#prefixes}`)
    this.#staging = (await this.#restore({ role: "staging", flags, nodes: 1 }, {}))!
    if (random.chance(0.6)) await this.#write(this.#staging, random.pick(TOPICS))
    if (random.chance(0.3)) await this.#delete(this.#staging, random.pick(TOPICS))
  }

  /** Brings back a deleted topic by the steps of docs/backup.md, which take one command unless its name was reused. */
  async #undelete(): Promise<void> {
    const { ledger } = this.#estate
    const { site, history } = this.#production
    const topics = topicsAfter(history.changes)
    const name = TOPICS.find((one) => !topics.has(one))
    const last = history.changes.findLastIndex((change) => change.topics.has(name ?? ""))
    if (name === undefined || last < 0) return
    const deletion = history.changes[last + 1]!
    const isOwed = this.#retained.includes(deletion) && !ledger.hasRivals()
    const isReused = history.changes
      .slice(0, last)
      .some(({ topics }, i) => topics.has(name) && !history.changes[i + 1]!.topics.has(name))
    await this.#estate.change(this.#production, true, async () => {
      let point: PointFlags = {}
      for (let tries = 0; tries < TRIES_MAX; tries++) {
        const words = ["restore", ARCHIVE, "--topic", name, ...wordsOf(point), "--json", ...site.address]
        const { isSuccess, stdout, text } = await this.#shell.run(words, site.scene)
        if (isSuccess) return new Map([...topics, [name, this.#restoredTopic(name, JSON.parse(stdout))]])
        const error = text.split("\n").findLast((line) => line.includes("error:")) ?? text
        const [next] = flagsAfter(error, point)
        must("needless-rejection", !isOwed || isReused, error)
        if (demandsTimeline(error)) must("needless-question", ledger.hasRivals(msOf(point.at)), error)
        else if (next === undefined) return void must("topic-not-found", !isOwed, error)
        point = next ?? (await this.#followError(error, point, true))
      }
      must("advice-fails", false, `The advice of ${TRIES_MAX} errors has not restored ${name}.`)
    })
  }

  #restoredTopic(name: string, { time, timeline }: { time: string; timeline: string }): ReadonlyArray<string> {
    const served = this.#production.site.read()
    const planned = topicsAfter(changesAt(this.#estate.ledger.find(timeline)!, Date.parse(time)))
    const message = `${name} in ${textOf(served)} differs from ${textOf(planned)}.`
    must("plan-differs", isDeepStrictEqual(served.get(name), planned.get(name)), message)
    return served.get(name)!
  }

  /** Checks that old timelines expire or are reported, and that deleted records leave once the operator retires the rest. */
  async #finish(): Promise<void> {
    const shell = this.#shell
    const { ledger } = this.#estate
    const { site, history } = this.#production
    if (this.#staging !== undefined) this.#estate.stop(this.#staging)
    this.#pass(EXPIRY_MS)
    audit(shell, ledger)
    const kept = [...timelinesIn(shell)].flatMap(([id, isExpired]) =>
      isExpired || id === history.timeline ? [] : [id]
    )
    for (const { timeline } of ledger.fullyRestoredBy(history))
      must("timeline-stays", !kept.includes(timeline), `Timeline ${timeline} was fully restored, but has not expired.`)
    const { text } = await shell.run(["doctor", ...site.address], site.scene)
    for (const timeline of kept) {
      const isShown = text.includes(timeline) || text.includes("further timelines")
      must("timeline-hidden", isShown, `Timeline ${timeline} stays, but doctor does not name it.`)
      const retired = await shell.run(["archive", "retire", ARCHIVE, "--timeline", timeline, "--yes"])
      must("command-failed", retired.isSuccess, retired.text)
    }
    for (const one of ledger.unretired) if (kept.includes(one.timeline)) one.retiredMs = shell.nowMs
    for (const topic of TOPICS) await this.#delete(this.#production, topic)
    audit(shell, ledger)
    this.#pass(EXPIRY_MS)
    const left = [...shell.bucket(ARCHIVE).objects].flatMap(([key, bytes]) => (bytes.includes("record-") ? [key] : []))
    must("records-stay", left.length === 0, `Deleted records are still in ${left.join(", ")}.`)
    this.#estate.stop(this.#production)
  }
}
