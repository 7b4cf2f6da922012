/**
 * Injects faults into three nodes under load. Every acknowledged record must be in the log exactly once, in order and
 * at its offset. Reads and writes must resume, and at the end all nodes must hold the same data.
 *
 * Each round injects one fault, or sometimes two (`cluster/Faults`): kill -9, a lost disk, a paused node that wakes as
 * a stale leader, a graceful shutdown, a full or stalled disk, or cut and slow links. `cluster/Writer` measures each
 * partition's unavailability and checks each response. `cluster/Clients` runs producers and consumer groups as users
 * would, and `cluster/Bank` processes their records in transactions. At the end, when every replica is in sync, the
 * nodes are killed and `cluster/Disks` compares their disks byte for byte.
 *
 *   npm run kill:cluster -- [--minutes 10 | --rounds N] [--seed N] [--faults kill,sleep] [--stands-ms 40000]
 *     [--partitions 12]
 */

import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ACCOUNTS_TOPIC, Bank } from "./cluster/Bank.ts"
import { CLIENTS_PARTITIONS, CLIENTS_TOPIC, Clients } from "./cluster/Clients.ts"
import { ask, describeStatus, makeTopic, makeWriters, statusOf, untilHealthy } from "./cluster/Cluster.ts"
import { QUICK_SCRUB } from "./cluster/Damage.ts"
import { FAULTY_NODE, STALL_MS } from "./cluster/DiskFaults.ts"
import { compareDisks } from "./cluster/Disks.ts"
import { drawFaults, FAULTS, type Fault, type FaultName } from "./cluster/Faults.ts"
import { ACCOUNTS_PARTITIONS } from "./cluster/Ledger.ts"
import { NODES, Nodes } from "./cluster/Nodes.ts"
import { Outages } from "./cluster/Outages.ts"
import { heldByAll } from "./cluster/Produced.ts"
import { TOPIC } from "./cluster/Reassignments.ts"
import { verify } from "./cluster/Verify.ts"
import type { Writer } from "./cluster/Writer.ts"

/** Failed members time out after one second. The offsets topic has three replicas, like every topic here. */
const BROKER = ["group.min.session.timeout.ms=1000", `default.replication.factor=${NODES}`, "min.insync.replicas=2"]
/** The pause between two records of a partition. */
const PACE_MS = 5
const CALM_MS = 1_000
/** After an outage this long, each node's view is added to the history. */
const FLOWS_SOON_MS_MAX = 4_000
/** How long the cluster may take to resume after a fault, on a busy host. */
const FLOWS_AGAIN_MS_MAX = 30_000
const WHOLE_MS_MAX = 120_000
/** Allows for a coordinator failure, and for the old sessions of consumers that rejoin with a new member id. */
const GROUPS_MS_MAX = 60_000
/** A transaction is abandoned before one in this many faults. */
const DESERTION_ROUNDS = 8
const TEARDOWN_MS_MAX = 30_000

export interface ClusterOptions {
  readonly seed: number
  /** The run ends after `rounds` faults or after `minutes`. */
  readonly rounds: number
  readonly minutes: number
  readonly partitions: number
  readonly faults: ReadonlyArray<FaultName>
  readonly durationMsMax: number
  readonly say?: (line: string) => void
}

export interface ClusterReport {
  readonly rounds: number
  readonly acknowledged: number
  readonly commits: number
  /** The number of committed bank transactions. */
  readonly transactions: number
  readonly leaderChangesInCalm: number
  readonly metadataEntries: number
  readonly silences: Outages
}

class FaultRun {
  readonly silences = new Outages()
  readonly history: Array<string> = []
  rounds = 0
  leaderChangesInCalm = 0
  readonly #nodes: Nodes
  readonly #writers: ReadonlyArray<Writer>
  readonly #clients: Clients
  readonly #random: Prng
  readonly #options: ClusterOptions
  readonly #startMs = performance.now()

  constructor(nodes: Nodes, writers: ReadonlyArray<Writer>, clients: Clients, options: ClusterOptions) {
    this.#nodes = nodes
    this.#writers = writers
    this.#clients = clients
    this.#options = options
    this.#random = new Prng(options.seed)
  }

  note(line: string): void {
    const text = `${((performance.now() - this.#startMs) / 1_000).toFixed(2).padStart(8)} s  ${line}`
    this.history.push(text)
    this.#options.say?.(text)
  }

  get goesOn(): boolean {
    const { rounds, minutes } = this.#options
    return this.rounds < rounds && performance.now() - this.#startMs < minutes * 60_000
  }

  async round(): Promise<void> {
    this.rounds++
    await this.#calm()
    const { controller } = await statusOf(this.#nodes.bootstrap)
    const faults = drawFaults(this.#options.faults, this.#nodes, this.#random, this.#options)
    const hit = new Set(faults.flatMap((fault) => fault.hit))
    const ledBefore = this.#writers.map(({ leader }) => leader)
    const who = hit.has(controller - 1) ? "" : ", not the controller"
    this.note(`round ${this.rounds}: ${faults.map(({ text }) => text).join("; ")}${who}`)
    const kind = faults.map((fault) => fault.kind).join(" + ")
    for (const writer of this.#writers) writer.mark()
    await Promise.all(faults.map(({ strike }) => strike()))
    const quorumLives = hit.size <= 1 || faults.length === 1
    if (quorumLives) await this.#flows()
    await pause(Math.max(...faults.map(({ durationMs }) => durationMs)))
    if (quorumLives) this.#count(kind, ledBefore, hit)
    this.note("over")
    for (const writer of this.#writers) writer.mark()
    const ledThen = this.#writers.map(({ leader }) => leader)
    await Promise.all(faults.map((fault) => fault.end()))
    await this.#flows()
    // If the majority was down, the outage is not a failover time and does not count.
    if (quorumLives) this.#count(`${kind}, ended`, ledThen, hit)
    await this.#recovers(faults)
  }

  /** Measures a period without faults. Leaders may change only to return to their preferred replica. */
  async #calm(): Promise<void> {
    for (const writer of this.#writers) writer.mark()
    const before = this.#leaderChanges()
    await pause(this.#random.below(CALM_MS))
    this.leaderChangesInCalm += this.#leaderChanges() - before
    this.#count("nothing", [], new Set())
  }

  #leaderChanges(): number {
    return this.#writers.reduce((sum, { leaderChanges }) => sum + leaderChanges, 0)
  }

  #count(kind: string, led: ReadonlyArray<number>, hit: ReadonlySet<number>): void {
    for (const [i, { silentMs }] of this.#writers.entries()) this.silences.add(kind, hit.has(led[i] ?? -1), silentMs)
  }

  async #recovers(faults: ReadonlyArray<Fault>): Promise<void> {
    const mustBeWhole = faults.some(({ wipes, isAlone }) => wipes || isAlone) || this.#random.chance(0.5)
    if (mustBeWhole) await untilHealthy(this.#nodes.bootstrap, WHOLE_MS_MAX)
    if (!this.#random.chance(0.3)) return
    await this.#clients.flows(GROUPS_MS_MAX)
    await this.#clients.checkCommits()
  }

  async #tellSilence(since: number): Promise<void> {
    const silent = this.#writers.filter(({ lastMs }) => lastMs <= since)
    this.note(`unavailable: ${silent.map(({ asked }) => asked).join("; ")}`)
    for (const [i, view] of (await viewsOf(this.#nodes)).entries()) this.note(`node ${i + 1}: ${view}`)
  }

  /** Waits until each partition has acknowledged another record. */
  async #flows(): Promise<void> {
    const since = performance.now()
    let told = false
    while (this.#writers.some(({ lastMs }) => lastMs <= since)) {
      if (!told && performance.now() - since > FLOWS_SOON_MS_MAX) {
        told = true
        await this.#tellSilence(since)
      }
      if (performance.now() - since > FLOWS_AGAIN_MS_MAX) {
        const silent = this.#writers.filter(({ lastMs }) => lastMs <= since).map(({ target }) => target.partition)
        throw new Error(`nothing was acknowledged in partitions ${silent.join(", ")} for ${FLOWS_AGAIN_MS_MAX} ms`)
      }
      await pause(5)
    }
  }
}

/** Returns each node's view of the cluster. */
const viewsOf = (nodes: Nodes): Promise<ReadonlyArray<string>> =>
  Promise.all(
    nodes.bootstraps.map((bootstrap) =>
      statusOf(bootstrap, 3_000).then(describeStatus, (failure: unknown) => `no response (${failure})`)
    )
  )

const settled = async (nodes: Nodes, writers: ReadonlyArray<Writer>, clients: Clients, bank: Bank) => {
  const { clusterId } = await untilHealthy(nodes.bootstrap, WHOLE_MS_MAX)
  for (const writer of writers) await verify(nodes.bootstrap, writer)
  await clients.verify()
  await bank.verify()
  await clients.checkCommits()
  // In sync does not mean up to date: the last transactions have only just ended.
  const topics = [
    [TOPIC, writers.length],
    [CLIENTS_TOPIC, CLIENTS_PARTITIONS],
    [ACCOUNTS_TOPIC, ACCOUNTS_PARTITIONS]
  ] as const
  for (const [topic, partitions] of topics) {
    await ask(nodes.bootstrap, (client) => heldByAll(client, topic, partitions), WHOLE_MS_MAX)
  }
  // Leaders that move back write epoch start records, so wait for that to finish before comparing the disks.
  await untilHealthy(nodes.bootstrap, WHOLE_MS_MAX)
  await Promise.all(nodes.processes.map((node) => node.end("SIGKILL")))
  return compareDisks(
    nodes.processes.map(({ dataDir }) => dataDir),
    clusterId
  )
}

export const clusterRounds = async (options: ClusterOptions): Promise<ClusterReport> => {
  const stall = options.faults.includes("stalledDisk") ? [`disk.stall.timeout.ms=${STALL_MS}`] : []
  const args = [...BROKER, ...QUICK_SCRUB, ...stall].flatMap((setting) => ["--set", setting])
  const nodes = await Nodes.make({ links: true, args, entry: FAULTY_NODE })
  const stopped = new AbortController()
  let hunt: FaultRun | undefined
  let running: Promise<unknown> = Promise.resolve()
  try {
    await nodes.start()
    await makeTopic(nodes, TOPIC, options.partitions)
    await makeTopic(nodes, CLIENTS_TOPIC, CLIENTS_PARTITIONS)
    const writers = await makeWriters(nodes, TOPIC, options.partitions, PACE_MS)
    for (const writer of writers) writer.expectsDiskFaults = options.faults.some((fault) => fault.endsWith("Disk"))
    const clients = new Clients(nodes.bootstraps)
    await makeTopic(nodes, ACCOUNTS_TOPIC, ACCOUNTS_PARTITIONS)
    const { seed } = options
    const bank = new Bank({ bootstrap: nodes.bootstrap, input: CLIENTS_TOPIC, inputs: CLIENTS_PARTITIONS, seed })
    running = Promise.all([...writers, clients, bank].map((one) => one.run(stopped.signal)))
    hunt = new FaultRun(nodes, writers, clients, options)
    const hunting = (async () => {
      await clients.flows(GROUPS_MS_MAX)
      while (hunt.goesOn) {
        const desertion = hunt.rounds % DESERTION_ROUNDS === 0 ? await bank.abandonTransaction() : undefined
        await hunt.round()
        if (desertion === undefined) continue
        await untilHealthy(nodes.bootstrap, WHOLE_MS_MAX)
        hunt.note("whole")
        hunt.note(
          `consumers are past a transaction that was abandoned ${Math.round(await bank.getsPast(desertion))} ms ago`
        )
      }
    })()
    // The first violation ends the run.
    await Promise.race([hunting, Promise.all([running, hunting])])
    stopped.abort()
    await running
    const { metadataEntries } = await settled(nodes, writers, clients, bank)
    return {
      rounds: hunt.rounds,
      acknowledged: writers.reduce((sum, { offsets }) => sum + offsets.length, clients.acknowledged),
      commits: clients.commits,
      transactions: bank.committed,
      leaderChangesInCalm: hunt.leaderChangesInCalm,
      metadataEntries,
      silences: hunt.silences
    }
  } catch (error) {
    throw new Error(await reportOf(error, options, nodes, hunt?.history ?? []), { cause: error })
  } finally {
    stopped.abort()
    await nodes.dispose()
    // A client that hangs must not block the failure report.
    await Promise.race([running.catch(() => undefined), pause(TEARDOWN_MS_MAX)])
  }
}

const HISTORY_LINES_MAX = 60
const OUTPUT_CHARACTERS_MAX = 6_000

const reportOf = async (
  error: unknown,
  { seed }: ClusterOptions,
  nodes: Nodes,
  history: ReadonlyArray<string>
): Promise<string> => {
  const views = await viewsOf(nodes)
  const said = nodes.processes.map(
    ({ output }, i) => `--- node ${i + 1}: ${views[i]}\n${output.slice(-OUTPUT_CHARACTERS_MAX)}`
  )
  return [`seed ${seed}: ${error}`, ...history.slice(-HISTORY_LINES_MAX), ...said].join("\n")
}

const isFault = (name: string): name is FaultName => (FAULTS as ReadonlyArray<string>).includes(name)

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      minutes: { type: "string", default: "10" },
      rounds: { type: "string", default: "1000000" },
      seed: { type: "string", default: String(Date.now() % 1_000_000) },
      faults: { type: "string", default: FAULTS.join(",") },
      "stands-ms": { type: "string", default: "40000" },
      partitions: { type: "string", default: "12" }
    }
  })
  const say = (line: string): void => void process.stdout.write(`${line}\n`)
  say(`seed ${values.seed}, ${NODES} nodes`)
  const { silences, ...report } = await clusterRounds({
    seed: Number(values.seed),
    rounds: Number(values.rounds),
    minutes: Number(values.minutes),
    partitions: Number(values.partitions),
    faults: values.faults.split(",").filter(isFault),
    durationMsMax: Number(values["stands-ms"]),
    say
  })
  say(`${JSON.stringify(report)}\n${silences.table()}`)
  process.exit(0)
}
