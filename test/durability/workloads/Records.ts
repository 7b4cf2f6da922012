/**
 * Records, commits and transactions on three nodes. Every acknowledged record must be in the log exactly once, in order
 * and at its offset, and reads and writes must resume after each fault.
 *
 * `cluster/Writer` measures each partition's unavailability and checks each response. `cluster/Clients` runs producers
 * and consumer groups as users would, and `cluster/Bank` processes their records in transactions.
 */
import { setTimeout as pause } from "node:timers/promises"
import { NODES } from "../../support/cluster/Nodes.ts"
import { type AbandonedTransaction, ACCOUNTS_TOPIC, Bank } from "../cluster/Bank.ts"
import { CLIENTS_PARTITIONS, CLIENTS_TOPIC, Clients } from "../cluster/Clients.ts"
import { makeTopic, makeWriters, untilHealthy, viewsOf } from "../cluster/Cluster.ts"
import { FAULTS } from "../cluster/Faults.ts"
import { ACCOUNTS_PARTITIONS } from "../cluster/Ledger.ts"
import { Outages } from "../cluster/Outages.ts"
import { TOPIC } from "../cluster/Reassignments.ts"
import { type Forget, forgetAll } from "../cluster/Receipts.ts"
import { verify } from "../cluster/Verify.ts"
import type { Writer } from "../cluster/Writer.ts"
import {
  fitWriter,
  hasMajority,
  hitBy,
  type Load,
  type Round,
  type Run,
  type Totals,
  WAIT_MS_MAX,
  type Workload
} from "./Workload.ts"

/** The pauses between two requests. */
const PACE_MS = { full: { writers: 5, clients: 20 }, light: { writers: 80, clients: 250 } }
const CALM_MS = 1_000
/** After an outage this long, each node's view is added to the history. */
const FLOWS_SOON_MS_MAX = 4_000
/** How long the cluster may take to resume after a fault, on a busy host. */
const FLOWS_AGAIN_MS_MAX = 30_000
/** Allows for a coordinator failure, and for the old sessions of consumers that rejoin with a new member id. */
const GROUPS_MS_MAX = 60_000
/** A transaction is abandoned before one in this many faults. */
const ABANDON_EVERY_ROUNDS = 8

const kindOf = ({ faults }: Round): string => faults.map(({ kind }) => kind).join(" + ")

class RecordLoad implements Load {
  readonly #outages = new Outages()
  readonly #run: Run
  readonly #writers: ReadonlyArray<Writer>
  readonly #clients: Clients
  readonly #bank: Bank
  readonly #running: Promise<unknown>
  #leaderChangesInCalm = 0
  /** The leader of each partition when the current measurement began. */
  #leaders: ReadonlyArray<number> = []
  #abandoned: AbandonedTransaction | undefined

  constructor(run: Run, writers: ReadonlyArray<Writer>, paceMs: number) {
    const { application } = run.nodes
    const seed = run.random.uint32()
    this.#run = run
    this.#writers = writers
    this.#clients = new Clients(application, paceMs, run.checksGroupsDuringFaults)
    this.#bank = new Bank({ ...application, input: CLIENTS_TOPIC, inputs: CLIENTS_PARTITIONS, seed, paceMs })
    this.#running = run.watch(Promise.all([...writers, this.#clients, this.#bank].map((one) => one.run(run.stopped))))
  }

  /** Measures a period without faults. Leaders may change only to return to their preferred replica. */
  async beforeFault(round: number): Promise<void> {
    if (round === 1) await this.#clients.flows(GROUPS_MS_MAX)
    this.#abandoned = round % ABANDON_EVERY_ROUNDS === 1 ? await this.#bank.abandonTransaction() : undefined
    const changes = (): number => this.#writers.reduce((sum, { leaderChanges }) => sum + leaderChanges, 0)
    const before = changes()
    this.#mark()
    await pause(this.#run.random.below(CALM_MS))
    this.#leaderChangesInCalm += changes() - before
    this.#count("nothing", new Set())
    this.#mark()
  }

  async duringFault(round: Round): Promise<void> {
    // If the majority is down, the outage is not a failover time and does not count.
    if (!hasMajority(round)) return
    await this.#flows()
    await pause(Math.max(...round.faults.map(({ durationMs }) => durationMs)))
    if (this.#run.checksGroupsDuringFaults) await this.#groupsContinue()
    this.#count(kindOf(round), hitBy(round))
    this.#mark()
  }

  async afterFault(round: Round): Promise<void> {
    const { nodes, random, note } = this.#run
    await this.#flows()
    if (hasMajority(round)) this.#count(`${kindOf(round)}, ended`, hitBy(round))
    if (random.chance(0.3)) await this.#clients.flows(GROUPS_MS_MAX).then(() => this.#clients.checkCommits())
    if (this.#abandoned === undefined) return
    await untilHealthy(nodes.operator, WAIT_MS_MAX)
    const ageMs = await this.#bank.getsPast(this.#abandoned, hitBy(round).size === NODES)
    note(`consumers are past a transaction that was abandoned ${Math.round(ageMs)} ms ago`)
  }

  async audit(): Promise<Forget> {
    const writers = this.#writers.map((writer) => verify(this.#run.nodes.application, writer))
    const forgets = await Promise.all([...writers, this.#clients.verify(), this.#bank.audit()])
    await this.#clients.checkCommits()
    return forgetAll(forgets)
  }

  async finish(): Promise<Totals> {
    const { nodes, note } = this.#run
    await this.#running
    await untilHealthy(nodes.operator, WAIT_MS_MAX)
    for (const writer of this.#writers) await verify(nodes.application, writer)
    await this.#clients.verify()
    await this.#bank.verify()
    await this.#clients.checkCommits()
    if (this.#bank.committed === 0) throw new Error(`no transaction was committed: ${this.#bank.lastError}`)
    note(`outages in ms:\n${this.#outages.table()}`)
    return {
      acknowledged: this.#writers.reduce((sum, { count }) => sum + count, this.#clients.acknowledged),
      commits: this.#clients.commits,
      transactions: this.#bank.committed,
      leaderChangesInCalm: this.#leaderChangesInCalm
    }
  }

  /** The first commits may be for records from before the fault. */
  async #groupsContinue(): Promise<void> {
    const sinceMs = performance.now()
    await this.#clients.flows(GROUPS_MS_MAX)
    await this.#clients.flows(GROUPS_MS_MAX)
    this.#run.note(`the groups continue during the fault, after ${Math.round(performance.now() - sinceMs)} ms`)
  }

  #mark(): void {
    for (const writer of this.#writers) writer.mark()
    this.#leaders = this.#writers.map(({ leader }) => leader)
  }

  #count(kind: string, hit: ReadonlySet<number>): void {
    for (const [i, { silentMs }] of this.#writers.entries())
      this.#outages.add(kind, hit.has(this.#leaders[i]!), silentMs)
  }

  /** Waits until each partition has acknowledged another record. */
  async #flows(): Promise<void> {
    const { nodes, note } = this.#run
    const since = performance.now()
    for (let isNoted = false; ; await pause(5)) {
      const silent = this.#writers.filter(({ lastMs }) => lastMs <= since)
      if (silent.length === 0) return
      if (performance.now() - since > FLOWS_AGAIN_MS_MAX) {
        const partitions = silent.map(({ target }) => target.partition).join(", ")
        throw new Error(`nothing was acknowledged in partitions ${partitions} for ${FLOWS_AGAIN_MS_MAX} ms`)
      }
      if (isNoted || performance.now() - since < FLOWS_SOON_MS_MAX) continue
      isNoted = true
      note(`unavailable: ${silent.map(({ asked }) => asked).join("; ")}`)
      for (const [i, view] of (await viewsOf(nodes)).entries()) note(`node ${i + 1}: ${view}`)
    }
  }
}

export const records: Workload = {
  nodes: 3,
  settings: ["group.min.session.timeout.ms=1000", "min.insync.replicas=2"],
  faults: FAULTS,
  async start(run) {
    const { nodes, partitions = 12, slowdown = 1 } = run
    const paceMs = PACE_MS[run.light ? "light" : "full"]
    await makeTopic(nodes, TOPIC, partitions)
    await makeTopic(nodes, CLIENTS_TOPIC, CLIENTS_PARTITIONS)
    await makeTopic(nodes, ACCOUNTS_TOPIC, ACCOUNTS_PARTITIONS)
    const writers = await makeWriters(nodes, TOPIC, partitions, slowdown * paceMs.writers)
    for (const writer of writers) fitWriter(writer, run)
    return new RecordLoad(run, writers, slowdown * paceMs.clients)
  }
}
