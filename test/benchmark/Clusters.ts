/**
 * The candidates as clusters of three processes on this machine. All partitions that are measured are led by the first node, which
 * the generators talk to: the others only follow, as in the floor's chain.
 */
import { execFileSync } from "node:child_process"
import { mkdirSync } from "node:fs"
import { join } from "node:path"
import * as Candidates from "./Candidates.ts"
import { PATHS, processorMs, residentMb } from "./Machine.ts"

export const NODES = 3

const sum = (pids: ReadonlyArray<number>, figure: (pid: number) => number | undefined): number | undefined =>
  pids.reduce<number | undefined>((all, pid) => {
    const one = figure(pid)
    return all === undefined || one === undefined ? undefined : all + one
  }, 0)

/** What all nodes of a candidate cost together. */
const costsOf = (pids: ReadonlyArray<number>) => ({
  residentMb: () => sum(pids, residentMb),
  processorMs: () => sum(pids, processorMs)
})

/** Ours, from its bundle. */
export async function startOurs(
  folder: string,
  port: number,
  name = "ours",
  bundle = PATHS.bundle
): Promise<Candidates.Candidate> {
  const nodes = Array.from({ length: NODES }, (_, i) => i)
  const peers = nodes.flatMap((i) => ["--peer", `${i + 1}@127.0.0.1:${port + NODES + i}`])
  const beganMs = performance.now()
  const children = nodes.map((i) => {
    const own = join(folder, `node-${i + 1}`)
    const args = [bundle, ...Candidates.serveArgs(own, port + i), "--node-id", String(i + 1), ...peers]
    return Candidates.spawnNode(own, args, { NODE_COMPILE_CACHE: join(folder, "..", "compile-cache") })
  })
  const stop = async () => void (await Promise.all(children.map((child) => Candidates.stopping(child)())))
  try {
    for (const i of nodes) await Candidates.firstAnswer(port + i, () => children[i]!.exitCode === null)
  } catch (error) {
    await stop()
    throw error
  }
  const startMs = performance.now() - beganMs
  return { name, port, startMs, ...costsOf(children.map(({ pid }) => pid!)), stop }
}

/** The floor's chain: a leader that answers when one of two followers has synced, too. */
export async function startFloor(folder: string, port: number): Promise<Candidates.Candidate> {
  const ports = [port + 1, port + 2]
  const followers = []
  for (const one of ports) followers.push(await Candidates.startFloor(folder, one, { ROLE: "follower" }))
  const leader = await Candidates.startFloor(folder, port, { FOLLOWERS: ports.join() })
  const all = [leader, ...followers]
  return {
    ...leader,
    residentMb: () => all.reduce((mb, one) => mb + (one.residentMb() ?? Number.NaN), 0),
    processorMs: () => all.reduce((ms, one) => ms + (one.processorMs() ?? Number.NaN), 0),
    stop: async () => {
      for (const one of all) await one.stop()
    }
  }
}

/** Apache Kafka, by the script of its own, which gives each node a port 10,000 above the last one's. */
export async function startKafka(folder: string, port: number): Promise<Candidates.Candidate> {
  mkdirSync(folder, { recursive: true })
  const peer = (...args: ReadonlyArray<string>): string =>
    execFileSync(PATHS.kafkaPeer, args, { encoding: "utf8", env: { ...process.env, PORT: String(port) } })
  const after = /after (\d+) ms/.exec(peer("up", folder, String(NODES), ...Candidates.KAFKA_RETENTION))
  const pids = peer("pids", folder).trim().split("\n").map(Number)
  return {
    name: "kafka",
    port,
    startMs: after === null ? undefined : Number(after[1]),
    ...costsOf(pids),
    stop: async () => {
      peer("down", folder)
    }
  }
}
