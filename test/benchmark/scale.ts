/**
 * Measures what a large cluster costs each of its nodes: `npm run bench -- scale --nodes 100 --partitions 100000`.
 *
 * The metadata, the controller and one node with its replicas run in one process, without disk, network or records.
 * Node 1 fails, the controller elects new leaders, and node 2 applies the changes. Times are CPU time. "longest" is the
 * longest single step, which blocks the event loop.
 */
import { parseArgs } from "node:util"
import { pack } from "msgpackr"
import { Prng } from "../../packages/core/src/base/Prng.ts"
import { Controller } from "../../packages/core/src/controller/Controller.ts"
import { defaultControllerOptions } from "../../packages/core/src/controller/ControllerOptions.ts"
import type { ControllerReady, PromiseRequest, PromiseResponse } from "../../packages/core/src/controller/Messages.ts"
import type { Command } from "../../packages/core/src/metadata/Command.ts"
import { decodeCommand, encodeCommand } from "../../packages/core/src/metadata/CommandCodec.ts"
import { emptyImage, type MetadataImage } from "../../packages/core/src/metadata/MetadataImage.ts"
import { replay } from "../../packages/core/src/metadata/Replay.ts"
import { encodeSnapshot } from "../../packages/core/src/metadata/Snapshot.ts"
import type { ReplicaShell } from "../../packages/core/src/node/HostedReplica.ts"
import { HostedReplicas } from "../../packages/core/src/node/HostedReplicas.ts"
import { defaultReplicaOptions } from "../../packages/core/src/replication/Assignment.ts"

const { values } = parseArgs({
  options: { nodes: { type: "string", default: "100" }, partitions: { type: "string", default: "100000" } }
})
const NODES = Number(values.nodes)
const PARTITIONS = Number(values.partitions)
const TOPIC = 100
const SELF = 2

/** Measures the CPU time of this thread: the total and the longest single step. */
class Stopwatch {
  totalMs = 0
  longestMs = 0

  run<A>(work: () => A): A {
    const start = process.threadCpuUsage()
    const result = work()
    const { user, system } = process.threadCpuUsage(start)
    const ms = (user + system) / 1_000
    this.totalMs += ms
    this.longestMs = Math.max(this.longestMs, ms)
    return result
  }
}

const say = (what: string, value: string): void => console.log(`${what.padEnd(64)} ${value.padStart(22)}`)
const sayTime = (what: string, watch: Stopwatch): void =>
  say(what, `${watch.totalMs.toFixed(0)} ms, longest ${watch.longestMs.toFixed(0)}`)
const kib = (bytes: number): string => `${Math.round(bytes / 1024).toLocaleString("en")} KiB`

let image = emptyImage("scale")
const apply = (command: Command) => {
  const replayed = replay(image, command, image.offset + 1)
  image = replayed.image
  return replayed
}

const build = (): void => {
  for (let nodeId = 1; nodeId <= NODES; nodeId++) {
    apply({ _tag: "RegisterNode", nodeId, incarnation: 1, directoryId: `d${nodeId}`, endpoints: [], rack: null })
  }
  for (let made = 0; made < PARTITIONS; made += TOPIC) {
    const partitions = Array.from({ length: Math.min(TOPIC, PARTITIONS - made) }, (_, i) => {
      const replicas = [0, 1, 2].map((next) => 1 + ((made + i + next) % NODES))
      return { replicas, isr: replicas, leader: replicas[0]! }
    })
    const topicId = `topic-${made}`.padEnd(22, "x")
    apply({ _tag: "CreateTopic", name: `t${made}`, topicId, internal: false, partitions, configs: [] })
  }
}

/** A log without records whose writes are durable at once. */
class Shell implements ReplicaShell<never> {
  written = 0
  write(sequence: number): void {
    this.written = sequence
  }
  tailOffset = () => 0
  read = () => ({ batches: [], bytes: 0 })
  startState = () => undefined
  committed(): void {}
  leads(): void {}
  epochCommitted(): void {}
  leftEpoch(): void {}
  confirmed(): void {}
  dropped(): void {}
}

const hostedReplicasOf = (): HostedReplicas<never, Shell> => {
  const markers = [{ epoch: 0, offset: 0, unclean: false }]
  const recovered = { markers, logStartOffset: 0, logEndOffset: 0, highWatermark: 0, promised: 0 }
  return new HostedReplicas<never, Shell>(
    { node: SELF, directoryId: `d${SELF}`, incarnation: 1, nowMs: () => 0, send: () => {}, cover: () => {} },
    defaultReplicaOptions,
    {
      open: () => ({ shell: new Shell(), recovered }),
      opened: () => {},
      since: () => 0,
      created: () => {},
      dropped: () => {},
      send: () => {},
      minInSync: () => 1
    },
    image
  )
}

const responsesTo = ({ nodeId, partitions }: PromiseRequest): ReadonlyArray<PromiseResponse> =>
  partitions.map((one) => ({
    ...one,
    directoryId: `d${nodeId}`,
    answer: { _tag: "Position", position: { epoch: 0, offset: 0 } }
  }))

const failOver = (hostedReplicas: HostedReplicas<never, Shell>): void => {
  const controller = new Controller(defaultControllerOptions, new Prng(1))
  const deciding = new Stopwatch()
  const applying = new Stopwatch()
  const promising = new Stopwatch()
  let [commands, bytes, nowMs] = [0, 0, 0]
  controller.activate(nowMs, image)
  const carry = ({ promises, commands: decided }: ControllerReady): void => {
    for (const request of promises) {
      if (request.nodeId === 1) continue
      if (request.nodeId === SELF) {
        promising.run(() => {
          for (const { topicId, partition, epoch } of request.partitions)
            hostedReplicas.promise(topicId, partition, epoch, () => {})
        })
      }
      deciding.run(() => controller.onPromiseResponses(nowMs, request.nodeId, responsesTo(request)))
    }
    for (const { ticket, command } of decided) {
      const encoded = encodeCommand(command)
      commands++
      bytes += encoded.length
      const { delta, result } = applying.run(() => {
        const replayed = apply(decodeCommand(encoded))
        hostedReplicas.applied(replayed.image, replayed.delta)
        hostedReplicas.pump()
        return replayed
      })
      while (applying.run(() => hostedReplicas.pump()));
      deciding.run(() => {
        controller.applied(nowMs, image, delta)
        controller.commandEnded(nowMs, ticket, result)
      })
    }
  }
  const leaderless = (): number => ledBy(image, 1)
  const lost = leaderless()
  for (; leaderless() > 0 && nowMs < 60_000; nowMs += 50) {
    for (let nodeId = 2; nodeId <= NODES; nodeId++) {
      const heartbeat = { nodeId, directoryId: `d${nodeId}`, incarnation: 1, askedMs: 0, appliedOffset: image.offset }
      controller.heartbeat(nowMs, { ...heartbeat, wantsToStop: false, partitions: [] })
    }
    controller.tick(nowMs)
    for (;;) {
      const ready = deciding.run(() => controller.ready())
      if (ready === undefined) break
      carry(ready)
    }
  }
  if (leaderless() > 0) throw new Error("The controller did not replace every leader.")
  say(`node 1 fails: ${lost.toLocaleString("en")} partitions get a new leader, commands`, `${commands}, ${kib(bytes)}`)
  sayTime("  the controller decides", deciding)
  sayTime(`  node ${SELF} promises the new epochs`, promising)
  sayTime("  each node applies the metadata and updates its replicas", applying)
}

const ledBy = (metadata: MetadataImage, node: number): number => {
  let count = 0
  for (const topic of metadata.topics()) for (const one of topic.partitions) if (one.leader === node) count++
  return count
}

const building = new Stopwatch()
building.run(build)
say(
  `${NODES} nodes, ${PARTITIONS.toLocaleString("en")} partitions: a snapshot of the metadata`,
  kib(encodeSnapshot(image).length)
)
const hostedReplicas = hostedReplicasOf()
const starting = new Stopwatch()
starting.run(() => hostedReplicas.restored(image))
while (hostedReplicas.pump());
sayTime(`a node opens its ${hostedReplicas.hosted.size.toLocaleString("en")} replicas`, starting)
const reporting = new Stopwatch()
const told = (): { readonly reports: number; readonly bytes: number } => {
  const reports = reporting.run(() => hostedReplicas.reports())
  return { reports: reports.length, bytes: pack(reports).length }
}
let [reports, bytes, heartbeats] = [0, 0, 0]
const led = [...hostedReplicas.hosted.values()].filter(({ leads }) => leads !== undefined).length
for (hostedReplicas.reportAll(); reports < led; heartbeats++) {
  const one = told()
  reports += one.reports
  bytes += one.bytes
}
say(`  a new controller receives in ${heartbeats} heartbeats: ${reports.toLocaleString("en")} reports`, kib(bytes))
sayTime("  creating the reports", reporting)
const idle = told()
const perSecond = 1_000 / defaultControllerOptions.heartbeatMs
say(`  a heartbeat of an idle node: ${idle.reports} reports`, `${idle.bytes} bytes`)
say("  heartbeats of all nodes at the controller", `${kib(idle.bytes * perSecond * NODES)}/s`)
failOver(hostedReplicas)
