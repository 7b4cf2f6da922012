/**
 * Faults that kill a node and restart it with a flipped bit in a segment file, or without that file. The start or the
 * scrub must detect the damage. The disk comparison at the end of the run reads every log.
 */
import { closeSync, existsSync, globSync, openSync, readSync, rmSync, statSync, writeSync } from "node:fs"
import { dirname } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect } from "effect"
import type { Nodes } from "../../support/cluster/Nodes.ts"
import { makeProducer } from "../../support/Producer.ts"
import { ask, makeTopic, untilHealthy } from "./Cluster.ts"
import type { Fault } from "./Faults.ts"

/** Settings for every node that make a scrub pass take about one second. */
export const QUICK_SCRUB = ["log.scrub.interval.ms=1000", "log.scrub.bytes.per.second=200000000"]

const TOPIC = "damaged"
/** Large enough for a direct write. The other topics have segment files only late in a run. */
const VALUE_BYTES = 300_000
const WHOLE_MS_MAX = 120_000
const FOUND_MS_MAX = 30_000

const withTopic = new WeakSet<Nodes>()

const writeFiles = async (nodes: Nodes): Promise<void> => {
  if (!withTopic.has(nodes)) await makeTopic(nodes, TOPIC, 1)
  withTopic.add(nodes)
  await ask(nodes.bootstrap, (client) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(client, { idempotent: true })
      for (let i = 0; i < 4; i++) yield* producer.send(TOPIC, 0, [{ value: new Uint8Array(VALUE_BYTES).fill(i) }])
    })
  )
  // The damaged replica must not be one of only two that hold a record.
  await untilHealthy(nodes.bootstrap, WHOLE_MS_MAX)
}

const flip = (path: string, random: Prng): void => {
  // Not in the last batch, which a start would take for a torn write.
  const position = random.below(Math.ceil(statSync(path).size / 2))
  const file = openSync(path, "r+")
  const byte = Buffer.alloc(1)
  readSync(file, byte, 0, 1, position)
  byte[0]! ^= 1 << random.below(8)
  writeSync(file, byte, 0, 1, position)
  closeSync(file)
}

const damage =
  (kind: string, harm: (path: string, random: Prng) => void) =>
  (nodes: Nodes, node: number, random: Prng): Omit<Fault, "hit"> => {
    const broker = nodes.processes[node]!
    return {
      kind,
      text: `kill -9 node ${node + 1}, which restarts with a ${kind}`,
      durationMs: 0,
      wipes: true,
      strike: async () => {
        await writeFiles(nodes)
        await broker.end("SIGKILL")
      },
      end: async () => {
        const paths = globSync("topics/*-*.*/*.log", { cwd: broker.dataDir }).map((name) => `${broker.dataDir}/${name}`)
        const filled = paths.sort().filter((path) => statSync(path).size > 0)
        if (filled.length === 0) return broker.start()
        const path = random.pick(filled)
        harm(path, random)
        await broker.start()
        // The rebuilt replica has a new directory. The old one stays if the file was already garbage.
        const endMs = performance.now() + FOUND_MS_MAX
        while (existsSync(dirname(path)) && performance.now() < endMs) await pause(50)
        const isOurs = path.includes(`/${TOPIC}-0.`)
        if (isOurs && existsSync(dirname(path))) throw new Error(`the ${kind} ${path} was not repaired`)
      }
    }
  }

export const flipBit = damage("flipped bit", flip)
export const deleteFile = damage("deleted file", (path) => rmSync(path))
