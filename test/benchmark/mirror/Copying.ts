/**
 * Copies a backlog of JSON events from one Kafka node to a new chronik-effect node. The start lasts until the target has
 * a record, and is not part of the other times. Only `mirror` verifies its copy, which its CPU time includes.
 */
import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { rmSync } from "node:fs"
import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { readBounds } from "@chronik-effect/transfer/mirror/source/Bounds.ts"
import { Effect } from "effect"
import { killAll } from "../../kafka/Children.ts"
import { type Candidate, createTopics, OURS, startOurs } from "../Candidates.ts"
import { type Events, KEY_DELIMITER } from "../Events.ts"
import { cpuMs, peakResidentMb, untilIdle } from "../Host.ts"
import type { Line } from "../Report.ts"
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

export const COPIERS: ReadonlyArray<Copier> = [
  { name: OURS, start: (route, topic) => startMirror(route, "--topic", topic) },
  { name: "mirrormaker", start: startMirrorMaker }
]

export const COPY_LINES: ReadonlyArray<Line> = [
  { name: "start", label: "start, s" },
  { name: "startCpu", label: "CPU of the start, s" },
  { name: "rate", label: "uncompressed MB/s", ratio: true },
  { name: "verifiedRate", label: "MB/s with verification" },
  { name: "warmRate", label: "MB/s of the second half", ratio: true },
  { name: "cpu", label: "CPU, s", ratio: true },
  { name: "warmCpu", label: "CPU after the first half, s", ratio: true },
  { name: "sourceCpu", label: "CPU of the source, s" },
  { name: "targetCpu", label: "CPU of the target, s" },
  { name: "memory", label: "peak memory, MiB" }
]

export async function fillBacklog({ source, topic, partitions, codec, batchBytes, events }: Backlog): Promise<void> {
  await createTopics(source, [[topic, partitions]])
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

export async function measureCopy(copier: Copier, backlog: Backlog, folder: string): Promise<Figures> {
  const { source, topic, codec, events } = backlog
  const target = await startOurs(folder, 1, { settings: {} })
  await untilIdle([...source.pids, ...target.pids])
  const running = await copier.start({ source, target, folder }, topic, codec)
  const pids = [running.child.pid!, ...source.pids, ...target.pids]
  const sample = () => ({ at: performance.now() / 1e3, cpu: pids.map((pid) => cpuMs(pid)! / 1e3) })
  const spawned = sample()
  const first = await untilRecords(running, target, backlog, 1)
  const started = sample()
  const half = await untilRecords(running, target, backlog, events.count / 2)
  const warm = sample()
  assert.equal(await untilRecords(running, target, backlog, events.count), events.count)
  const copied = sample()
  if (copier.name === OURS) await untilVerified(running)
  const done = sample()
  const memory = peakResidentMb(pids[0]!)
  await killAll([running.child])
  await target.stop()
  rmSync(folder, { recursive: true })
  const megabytesAfter = (count: number): number => events.megabytes * (1 - count / events.count)
  const used = (i: number): number => done.cpu[i]! - started.cpu[i]!
  return {
    start: started.at - spawned.at,
    startCpu: started.cpu[0]!,
    rate: megabytesAfter(first) / (copied.at - started.at),
    ...(copier.name === OURS && { verifiedRate: megabytesAfter(first) / (done.at - started.at) }),
    warmRate: megabytesAfter(half) / (copied.at - warm.at),
    cpu: used(0),
    warmCpu: done.cpu[0]! - warm.cpu[0]!,
    sourceCpu: used(1),
    targetCpu: used(2),
    memory
  }
}
