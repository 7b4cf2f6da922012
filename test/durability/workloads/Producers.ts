/**
 * Producers on a single node that is killed. Every acknowledged record must be at its acknowledged offset.
 *
 * Idempotent producers on an unmodified client send single records with acks=all and record each acknowledgment. At a
 * random moment, the broker is killed and restarted. Then every partition is read from the start: each record
 * acknowledged in any round must be at its offset, with no duplicates and no gaps.
 */

import { globSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Producer, stringSerializers } from "@platformatic/kafka"
import { readPartition } from "../../support/readPartition.ts"
import { eventually } from "../../support/Until.ts"
import { ask } from "../cluster/Cluster.ts"
import type { Load, Run, Totals, Workload } from "./Workload.ts"

const TOPIC = "killed"
const PARTITIONS = 4
const PRODUCERS = 8
const LOAD_MS_MIN = 40
const LOAD_MS_MAX = 400
/** The minimum number of records acknowledged before each kill, even on a busy host. */
const ACKNOWLEDGED_MIN = 12

/** Makes a record too large to go through the WAL. */
const PADDING = "x".repeat(300_000)

/** The acknowledged values without their padding, by partition and offset. */
type Acknowledged = ReadonlyArray<Map<number, string>>

class ProducerLoad implements Load {
  readonly #acknowledged: Acknowledged = Array.from({ length: PARTITIONS }, () => new Map<number, string>())
  readonly #run: Run
  #running: Promise<unknown> | undefined
  #sent = 0
  #count = 0

  constructor(run: Run) {
    this.#run = run
  }

  async beforeFault(): Promise<void> {
    const due = this.#count + ACKNOWLEDGED_MIN
    this.#running = this.#run.watch(Promise.all(Array.from({ length: PRODUCERS }, (_, i) => this.#produce(i))))
    await pause(this.#run.random.between(LOAD_MS_MIN, LOAD_MS_MAX))
    await eventually("acknowledged records", () => this.#count >= due)
  }

  async duringFault(): Promise<void> {
    await this.#running
  }

  async afterFault(): Promise<void> {
    const { dataDir, bootstrap } = this.#run.nodes.processes[0]!
    const strays = globSync(`${dataDir}/**/*.stray`)
    if (strays.length > 0) throw new Error(`the kill has left the strays ${strays.join(", ")}`)
    await verify(bootstrap, this.#acknowledged)
  }

  async finish(): Promise<Totals> {
    return { acknowledged: this.#count }
  }

  /** Runs until the broker is killed. Only then may a send fail. */
  async #produce(index: number): Promise<void> {
    const { nodes, largeEvery = 0 } = this.#run
    const broker = nodes.processes[0]!
    const producer = new Producer({
      clientId: `kill-${index}`,
      bootstrapBrokers: [broker.bootstrap],
      idempotent: true,
      retries: 2,
      retryDelay: 5,
      timeout: 5_000,
      serializers: stringSerializers
    })
    try {
      while (broker.running) {
        const partition = this.#sent % PARTITIONS
        const isLarge = largeEvery > 0 && this.#sent % largeEvery === 0
        const value = `${index}:${this.#sent++}`
        const sent = isLarge ? value + PADDING : value
        const result = await producer.send({ messages: [{ topic: TOPIC, partition, value: sent }] })
        const at = result.offsets?.[0]
        if (at === undefined) throw new Error("an acknowledgment without an offset")
        this.#acknowledged[at.partition]!.set(Number(at.offset), value)
        this.#count++
      }
    } catch (failure) {
      if (broker.running) throw failure
    } finally {
      await producer.close(true).catch(() => undefined)
    }
  }
}

/** Checks the log against the acknowledgments. Throws at the first violation. */
const verify = async (bootstrap: string, acknowledged: Acknowledged): Promise<void> => {
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const read = await readPartition(bootstrap, TOPIC, partition)
    const values = read.map((value) => (value.endsWith(PADDING) ? value.slice(0, -PADDING.length) : value))
    const seen = new Set<string>()
    for (const [offset, value] of values.entries()) {
      if (seen.has(value)) throw new Error(`${value} is duplicated in partition ${partition}, at ${offset}`)
      seen.add(value)
    }
    for (const [offset, value] of acknowledged[partition]!) {
      if (values[offset] === value) continue
      throw new Error(
        `${value} was acknowledged at ${partition}/${offset}, but the log has ${values[offset] ?? "nothing"}`
      )
    }
  }
}

export const producers: Workload = {
  nodes: 1,
  settings: [],
  faults: ["killAll"],
  async start(run) {
    await ask(run.nodes.bootstrap, (client) => createTopic(client, { name: TOPIC, partitions: PARTITIONS }))
    return new ProducerLoad(run)
  }
}
