/**
 * Keeps records flowing through an exactly-once application while a case injects faults, and checks its output topic.
 *
 * A read_uncommitted consumer sets the pace: as soon as it sees the end of one batch, the application gets the next.
 * The application therefore always has a batch in progress. A read_committed consumer checks each record.
 */
import { equal, ok } from "node:assert/strict"
import { eventually, untilSuccess } from "../../../support/Until.ts"
import { type Case, Cases, type Context, Skip } from "../Suite.ts"
import { isRecord, Ledger } from "./Ledger.ts"
import { Workspace } from "./Workspace.ts"

const CONSUMER = "org.apache.kafka.tools.consumer.ConsoleConsumer"
const CRASHES_MIN = 2
const CRASHES_MAX = 6

export interface Application {
  /** The output topic, which must exist. */
  readonly topic: string
  /** Converts a value of that topic to the form of the expected records. */
  readonly decode: (value: string) => string
  /** The records that the application writes before it gets a batch. */
  readonly initial: ReadonlyArray<string>
  /** Gives the application a batch of input with every key, and returns the records that it must write for it. */
  readonly feed: () => ReadonlyArray<string>
  /** Makes the application fail, so that it recovers from its last commit. */
  readonly crash: () => Promise<void>
  /** Checks more than the output topic, after the last batch. */
  readonly checkEnd?: () => Promise<void>
}

class Pipeline {
  readonly #application: Application
  readonly #ledger: Ledger
  readonly #written = new Set<string>()
  /** The record that triggers the next batch. */
  #trigger: string | undefined
  /** Whether a record was written twice, which shows that a transaction was aborted. */
  hasAborted = false

  constructor(workspace: Workspace, application: Application) {
    this.#application = application
    this.#ledger = new Ledger(workspace.log)
    this.#ledger.expect(application.initial)
    this.#read(workspace, "read_committed", (record) => this.#ledger.receive(record))
    this.#read(workspace, "read_uncommitted", (record) => {
      if (this.#written.has(record)) this.hasAborted = true
      this.#written.add(record)
      if (record === this.#trigger) this.#trigger = this.#feed()
    })
  }

  /** Waits for the initial records and for one batch, and leaves the records flowing. */
  async start(): Promise<void> {
    await this.#ledger.received()
    this.#trigger = this.#feed()
    await this.#ledger.received()
  }

  /** Waits until the application writes another record, so that a fault is likely to hit an open transaction. */
  nextWrite(): Promise<void> {
    const before = this.#written.size
    return eventually("the application's next record", () => this.#written.size > before)
  }

  /** Waits until a record is committed whose input the application has yet to get. */
  advance(): Promise<void> {
    return this.#ledger.received(this.#ledger.size + 1)
  }

  /** Ends the flow. The last batch has every key and follows all faults, so any duplicate arrives before its end. */
  async finish(): Promise<void> {
    this.#trigger = undefined
    this.#feed()
    await this.#ledger.received()
    await this.#application.checkEnd?.()
  }

  /** Returns the batch's last record. */
  #feed(): string | undefined {
    const records = this.#application.feed()
    this.#ledger.expect(records)
    return records.at(-1)
  }

  #read(workspace: Workspace, isolation: string, receive: (record: string) => void): void {
    const { topic, decode } = this.#application
    const consumer = workspace.tools.start(CONSUMER, [
      ...["--bootstrap-server", workspace.broker.bootstrap, "--topic", topic, "--from-beginning"],
      ...["--isolation-level", isolation, "--formatter-property", "print.key=true"]
    ])
    workspace.adopt(consumer).onLine((line) => {
      if (isRecord(line)) receive(line.replace(/(?<=\t).*/, decode))
    })
  }
}

type Start = (workspace: Workspace) => Promise<Application>

/** A crash can fall between two transactions, so the crashes continue until one of them has aborted a transaction. */
async function crashApplication(workspace: Workspace, start: Start): Promise<void> {
  const application = await start(workspace)
  const pipeline = new Pipeline(workspace, application)
  await pipeline.start()
  for (let crashes = 0; crashes < CRASHES_MIN || !pipeline.hasAborted; crashes++) {
    ok(crashes < CRASHES_MAX, `None of ${crashes} crashes aborted a transaction.`)
    await pipeline.nextWrite()
    await application.crash()
    await pipeline.advance()
  }
  await pipeline.finish()
}

/** Kills each node in turn, so that the partitions' leaders and the coordinators are among the killed nodes. */
async function killNodes(workspace: Workspace, start: Start): Promise<void> {
  const { cluster } = workspace.broker
  if (cluster === undefined) throw new Skip("This case kills nodes, so it cannot run with --bootstrap.")
  const order = async (action: string, node: number): Promise<void> => {
    const { code, stderr } = await cluster.order(action, node)
    equal(code, 0, stderr)
  }
  const pipeline = new Pipeline(workspace, await start(workspace))
  await pipeline.start()
  for (let node = 1; node <= cluster.nodes; node++) {
    await pipeline.nextWrite()
    await order("kill", node)
    await pipeline.advance()
    await order("restart", node)
    await untilSuccess(async () => {
      const { stdout } = await cluster.run("cluster", "status", "--json")
      ok(JSON.parse(stdout).healthy, `the cluster is not healthy after the restart of node ${node}: ${stdout}`)
    })
  }
  await pipeline.finish()
}

export interface CaseNames {
  /** The case in which the application crashes. */
  readonly crashes: string
  /** The case in which the nodes are killed. */
  readonly kills: string
}

/** Runs both cases of an exactly-once application, each on its own broker. */
export async function exactlyOnceCases(context: Context, names: CaseNames, start: Start): Promise<ReadonlyArray<Case>> {
  const cases = new Cases(context)
  await cases.add(names.crashes, () => Workspace.use(context, 1, (workspace) => crashApplication(workspace, start)))
  await cases.add(names.kills, () => Workspace.use(context, 3, (workspace) => killNodes(workspace, start)))
  return cases.all
}
