/**
 * Copies backlogs of JSON events from one Kafka node to a chronik-effect node. A copier keeps running, so that it gets warm,
 * and is suspended while its next backlog is written. Only `mirror` verifies its copy, which its CPU time includes.
 */
import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { rmSync } from "node:fs"
import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { readBounds } from "@chronik-effect/transfer/mirror/source/Bounds.ts"
import { Effect } from "effect"
import { killAll } from "../../support/Children.ts"
import { type Candidate, createTopics, deleteTopics, OURS, startOurs } from "../Candidates.ts"
import { type Method, runWarm } from "../Comparison.ts"
import { type Events, KEY_DELIMITER } from "../Events.ts"
import { peakResidentMb, untilIdle } from "../Host.ts"
import { type Line, type Rounds, WARM_UP_LINE } from "../Report.ts"
import type { Figures } from "../Rows.ts"
import {
  addressOf,
  type Route,
  type Running,
  startMirror,
  startMirrorMaker,
  untilVerified,
  waitFor,
  withClient
} from "./Processes.ts"

interface Backlog {
  readonly source: Candidate
  readonly topic: string
  readonly partitions: number
  readonly codec: string
  readonly batchBytes: number
  readonly events: Events
}

interface Copier {
  readonly name: string
  readonly start: (route: Route, topic: string, codec: string) => Running | Promise<Running>
}

const COPIERS: ReadonlyArray<Copier> = [
  { name: "mirrormaker", start: startMirrorMaker },
  { name: OURS, start: (route, topic) => startMirror(route, "--topic", topic) }
]

export const COPY_LINES: ReadonlyArray<Line> = [
  { name: "start", label: "start, s" },
  { name: "rate", label: "uncompressed MB/s", ratio: true },
  { name: "cpu", label: "CPU, s per GB, mean", mean: true, ratio: true },
  { name: "memory", label: "peak memory, MiB" },
  WARM_UP_LINE
]

function fillBacklog({ source, topic, codec, batchBytes, events }: Backlog): void {
  const settings = ["enable.idempotence=true", "linger.ms=100", `batch.size=${batchBytes}`].flatMap((one) => [
    "-X",
    one
  ])
  const input = ["-K", KEY_DELIMITER, "-z", codec, "-l", events.all]
  execFileSync("kcat", ["-P", "-b", addressOf(source), "-t", topic, ...settings, ...input])
}

/** Waits until the target has at least `count` records, and returns their number. */
const untilRecords = (running: Running, target: Candidate, { topic, partitions }: Backlog, count: number) =>
  withClient(target, (client) =>
    Effect.promise(async () => {
      await waitFor(running, async () =>
        (await Effect.runPromise(listTopics(client))).some(({ name }) => name === topic)
      )
      let records = 0
      await waitFor(running, async () => {
        const boundsOf = await Effect.runPromise(readBounds(client, [{ name: topic, partitions }]))
        records = Array.from({ length: partitions }, (_, i) => boundsOf(topic, i).end).reduce((sum, end) => sum + end)
        return records >= count
      })
      return records
    })
  )

/** A running copier. Its `pids` have only its own process. */
interface Copy extends Candidate {
  readonly prepare: () => Promise<void>
  readonly run: () => Promise<Figures>
}

/** The start lasts until the target has a record. */
async function startCopy({ name, start }: Copier, load: Omit<Backlog, "topic">, folder: string): Promise<Copy> {
  const backlog = { ...load, topic: `${name}-${load.codec}` }
  const { source, topic, partitions, codec, events } = backlog
  await createTopics(source, [[topic, partitions]])
  fillBacklog(backlog)
  const target = await startOurs(folder, 1, { settings: {} })
  await untilIdle([...source.pids, ...target.pids])
  const running = await start({ source, target, folder }, topic, codec)
  const spawnedMs = performance.now()
  await untilRecords(running, target, backlog, 1)
  const startMs = performance.now() - spawnedMs
  let written = events.count
  const untilCopied = async (): Promise<void> =>
    assert.equal(await untilRecords(running, target, backlog, written), written)
  await untilCopied()
  const pid = running.child.pid!
  const prepare = async (): Promise<void> => {
    await untilIdle([pid])
    running.child.kill("SIGSTOP")
    fillBacklog(backlog)
    written += events.count
  }
  const run = async (): Promise<Figures> => {
    const beganMs = performance.now()
    running.child.kill("SIGCONT")
    await untilCopied()
    const rate = (1_000 * events.megabytes) / (performance.now() - beganMs)
    if (name === OURS) await untilVerified(running)
    return { start: startMs / 1_000, rate, memory: peakResidentMb(pid) }
  }
  const stop = async (): Promise<void> => {
    await killAll([running.child])
    await target.stop()
    await deleteTopics(source, [topic])
    rmSync(folder, { recursive: true })
  }
  return { ...target, name, pids: [pid], prepare, run, stop }
}

export async function compareCopiers(
  load: Omit<Backlog, "topic">,
  method: Method,
  fresh: () => string
): Promise<Rounds> {
  const copies: Array<Copy> = []
  for (const copier of COPIERS) copies.push(await startCopy(copier, load, fresh()))
  const rounds = await runWarm(copies, method, {
    prepare: (copy) => copy.prepare(),
    run: (copy) => copy.run(),
    progressOf: ({ rate }) => ({ speed: rate!, work: load.events.megabytes })
  })
  for (const { stop } of copies) await stop()
  return rounds
}
