/**
 * Topics that retention leaves alone: a tiered and a compacted one. Each partition has one `cluster/Writer`, so record
 * `n` is at offset `n`, and its whole history can be checked without remembering it.
 */

import { EARLIEST_LOCAL } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Contact } from "../../support/cluster/Contact.ts"
import { NODES } from "../../support/cluster/Nodes.ts"
import { listOffset } from "../../support/Offsets.ts"
import { readPartition } from "../../support/readPartition.ts"
import { eventually, untilSuccess } from "../../support/Until.ts"
import { ask, makeTopic, makeWriters } from "../cluster/Cluster.ts"
import { forgetAll } from "../cluster/Receipts.ts"
import { verify } from "../cluster/Verify.ts"
import type { Writer } from "../cluster/Writer.ts"
import { fitWriter, type Load, type Run, type Workload } from "./Workload.ts"

export const TIERED_TOPIC = "tiered"
export const COMPACTED_TOPIC = "compacted"
const TIERING = {
  "remote.storage.enable": "true",
  "retention.ms": "-1",
  "local.retention.ms": "5000",
  "segment.ms": "5000"
}
const COMPACTION = { "cleanup.policy": "compact", "segment.ms": "5000", "min.cleanable.dirty.ratio": "0.01" }
const PACE_MS = 250
const KEYS_PER_AGE = 4

interface Writing extends Pick<Load, "afterFault"> {
  readonly writers: ReadonlyArray<Writer>
  readonly running: Promise<unknown>
}

async function write(run: Run, topic: string, configs: object, keyOf?: Writer["keyOf"]): Promise<Writing> {
  await makeTopic(run.nodes, topic, NODES, Object.entries({ "min.insync.replicas": "2", ...configs }))
  const writers = await makeWriters(run.nodes, topic, NODES, (run.slowdown ?? 1) * PACE_MS)
  for (const writer of writers) {
    fitWriter(writer, run)
    if (keyOf !== undefined) writer.keyOf = keyOf
  }
  return {
    writers,
    running: run.watch(Promise.all(writers.map((writer) => writer.run(run.stopped)))),
    afterFault() {
      const sinceMs = performance.now()
      return eventually(`records in ${topic}`, () => writers.every(({ lastMs }) => lastMs > sinceMs))
    }
  }
}

/**
 * Reads a partition from its start. Each record must be at its offset, and each acknowledged one must be there unless
 * `mayLack` it. Returns the number of those that are missing.
 */
async function verifyHistory(contact: Contact, writer: Writer, mayLack = (_record: number) => false): Promise<number> {
  const { count, target } = writer
  const name = `${target.topic}-${target.partition}`
  const values = await readPartition(contact, target.topic, target.partition)
  if (values.length > writer.count + 1) throw new Error(`${name} has more records than were sent`)
  let missing = 0
  for (let record = 0; record < count; record++) {
    const there = values[record]
    if (there === undefined && mayLack(record)) missing++
    else if (there !== writer.valueFor(record))
      throw new Error(`${name} has ${there ?? "nothing"} for record ${record}`)
  }
  return missing
}

const sum = (numbers: ReadonlyArray<number>): number => numbers.reduce((total, one) => total + one, 0)

/** Its nodes need an archive. */
export const tiered: Workload = {
  nodes: 3,
  settings: [],
  faults: [],
  async start(run) {
    const { application } = run.nodes
    const { writers, running, afterFault } = await write(run, TIERED_TOPIC, TIERING)
    const offloaded = async ({ target: { topic, partition } }: Writer): Promise<number> => {
      const localStart = await ask(application, (client) => listOffset(client, topic, partition, EARLIEST_LOCAL))
      if (localStart === 0) throw new Error(`no record of ${topic}-${partition} has left the disk`)
      return localStart
    }
    const audit = async () => forgetAll(await Promise.all(writers.map((writer) => verify(application, writer))))
    return {
      afterFault,
      audit,
      async finish() {
        await running
        const cold = await untilSuccess(() => Promise.all(writers.map(offloaded)))
        await audit()
        for (const writer of writers) await verifyHistory(application, writer)
        return { acknowledged: sum(writers.map(({ count }) => count)), readFromArchive: sum(cold) }
      }
    }
  }
}

/** Returns how many records later a record's key is used again. These distances double, so keys of all ages survive. */
function reuseOf(record: number): number {
  const turn = Math.floor(record / KEYS_PER_AGE) + 1
  return 2 * (turn & -turn) * KEYS_PER_AGE
}

export const compacted: Workload = {
  nodes: 3,
  settings: ["log.cleaner.backoff.ms=200"],
  faults: [],
  async start(run) {
    const keyOf = (record: number): Uint8Array => Buffer.from(`${reuseOf(record)}/${record % KEYS_PER_AGE}`)
    const { writers, running, afterFault } = await write(run, COMPACTED_TOPIC, COMPACTION, keyOf)
    /** The record in flight may have replaced an older one too. */
    const removedFrom = (writer: Writer): Promise<number> =>
      verifyHistory(run.nodes.application, writer, (record) => record + reuseOf(record) <= writer.count)
    return {
      afterFault,
      async audit() {
        await Promise.all(writers.map(removedFrom))
        return () => {
          for (const writer of writers) writer.forget(writer.count)
        }
      },
      async finish() {
        await running
        const removed = await Promise.all(writers.map(removedFrom))
        if (removed.includes(0)) throw new Error(`a partition of ${COMPACTED_TOPIC} was never compacted`)
        return { acknowledged: sum(writers.map(({ count }) => count)), removed: sum(removed) }
      }
    }
  }
}
