/**
 * `npm run bench:replicating`: the cost of replication without disk and sockets. Three nodes run in one thread, with
 * everything between a partition's log and a peer connection: `core/node/HostedReplicas`, its state machines, the codec and
 * the check of each batch. The load is the most expensive kind: many partitions, each with one small batch per request.
 *
 * Every counted record was committed on the leader and is stored by both followers.
 */
import { concatBytes } from "../../packages/core/src/base/Bytes.ts"
import type { Command } from "../../packages/core/src/metadata/Command.ts"
import { emptyImage, type MetadataImage } from "../../packages/core/src/metadata/MetadataImage.ts"
import { replay } from "../../packages/core/src/metadata/Replay.ts"
import { appendProblem } from "../../packages/core/src/node/AppendCheck.ts"
import type { HostedReplica, ReplicaShell } from "../../packages/core/src/node/HostedReplica.ts"
import { HostedReplicas } from "../../packages/core/src/node/HostedReplicas.ts"
import {
  decodeReplicaMessages,
  encodeReplicaMessage,
  encodeSenderAndReceiver
} from "../../packages/core/src/peer/ReplicaCodec.ts"
import { Writer } from "../../packages/core/src/protocol/Writer.ts"
import { buildBatch } from "../../packages/core/src/record/BatchBuilder.ts"
import { setBaseOffset, setPartitionLeaderEpoch } from "../../packages/core/src/record/RecordBatch.ts"
import type { Batch, ReplicaMessage } from "../../packages/core/src/replication/AppendRequest.ts"
import { defaultReplicaOptions } from "../../packages/core/src/replication/Assignment.ts"
import type { ReplicaWrite } from "../../packages/core/src/replication/Output.ts"
import type { SendPlan } from "../../packages/core/src/replication/SendPlan.ts"

const NODES = [1, 2, 3]
const PARTITIONS = 64
const TOPIC_ID = "AbCdEfGhIjKlMnOpQrStUg"

type Data = Uint8Array
type Held = HostedReplica<Data, MemoryLog>

/** Each batch has one record, so its offset is its index. */
class MemoryLog implements ReplicaShell<Data> {
  readonly batches: Array<Batch<Data>> = []
  committedOffset = 0
  written = 0

  write(sequence: number, write: ReplicaWrite<Data>): void {
    if (write._tag === "Batches") this.batches.push(...write.batches)
    this.written = sequence
  }
  read({ from, limit }: SendPlan) {
    const batches = this.batches.slice(from, limit)
    return { batches, bytes: batches.length * 170 }
  }
  committed(offset: number): void {
    this.committedOffset = offset
  }
  tailOffset(): number {
    return 0
  }
  startState(): undefined {}
  leads(): void {}
  epochCommitted(): void {}
  leftEpoch(): void {}
  confirmed(): void {}
  dropped(): void {}
}

const writer = new Writer()

class BenchNode {
  readonly hostedReplicas: HostedReplicas<Data, MemoryLog>
  readonly held: Array<Held> = []
  readonly #touched = new Set<Held>()
  #out = new Map<number, Array<ReplicaMessage<Data>>>()
  nowMs = 0

  constructor(node: number, image: MetadataImage) {
    const host = {
      node,
      directoryId: `AbCdEfGhIjKlMnOpQrStU${node}`,
      incarnation: 1,
      nowMs: () => this.nowMs,
      send: () => {},
      cover: () => {}
    }
    this.hostedReplicas = new HostedReplicas<Data, MemoryLog>(
      host,
      defaultReplicaOptions,
      {
        open: () => ({
          shell: new MemoryLog(),
          recovered: {
            markers: [{ epoch: 0, offset: 0, unclean: false }],
            logStartOffset: 0,
            logEndOffset: 0,
            highWatermark: 0,
            promised: 0
          }
        }),
        opened: (hosted) => void this.held.push(hosted),
        since: () => 0,
        created: () => {},
        dropped: () => {},
        send: (message) => {
          const staged = this.#out.get(message.to.node)
          if (staged === undefined) this.#out.set(message.to.node, [message])
          else staged.push(message)
        },
        minInSync: () => 1
      },
      image
    )
    this.hostedReplicas.restored(image)
  }

  append(partition: number, data: Data): void {
    const hosted = this.held[partition]!
    const result = hosted.replica.append(this.nowMs, 1, data.length, true)
    if (result._tag !== "Appended") throw new Error(`An append was rejected: ${result.reason}`)
    const { baseOffset, sequence } = result
    const batch = data.slice()
    setBaseOffset(batch, 0, baseOffset)
    setPartitionLeaderEpoch(batch, 0, 0)
    hosted.shell.batches.push({ epoch: 0, baseOffset, endOffset: baseOffset + 1, data: batch })
    hosted.shell.written = sequence
    this.hostedReplicas.touched(hosted)
    this.#touched.add(hosted)
  }

  receive(bytes: Data): void {
    decodeReplicaMessages(bytes, 0, bytes.length, (message) => {
      if (message._tag === "Frame") {
        const problem = appendProblem(message)
        if (problem !== undefined) throw new Error(problem)
        this.#touched.add(this.held[message.partition]!)
      }
      this.hostedReplicas.receive(message)
    })
  }

  /** Marks all writes as durable. */
  sync(): void {
    for (const hosted of this.#touched) this.hostedReplicas.durable(hosted, hosted.shell.written)
    this.#touched.clear()
  }

  /** Ends a round, and returns the bytes to send to each peer. */
  round(): ReadonlyArray<readonly [number, Data]> {
    this.hostedReplicas.pump()
    this.hostedReplicas.nextDeadline()
    const out = [...this.#out]
    this.#out = new Map()
    return out.map(([to, messages]) => {
      encodeSenderAndReceiver(writer, messages[0]!)
      for (const message of messages) encodeReplicaMessage(writer, message)
      return [to, concatBytes(writer.finish())] as const
    })
  }
}

const imageOf = (): MetadataImage => {
  let image = emptyImage("bench")
  const commands: ReadonlyArray<Command> = [
    ...NODES.map((nodeId) => ({
      _tag: "RegisterNode" as const,
      nodeId,
      incarnation: 1,
      directoryId: `AbCdEfGhIjKlMnOpQrStU${nodeId}`,
      endpoints: [],
      rack: null
    })),
    {
      _tag: "CreateTopic",
      name: "bench",
      topicId: TOPIC_ID,
      internal: false,
      partitions: Array.from({ length: PARTITIONS }, () => ({ replicas: NODES, isr: NODES, leader: 1 })),
      configs: []
    }
  ]
  for (const [i, command] of commands.entries()) image = replay(image, command, i + 1).image
  return image
}

class Trio {
  readonly nodes: ReadonlyArray<BenchNode>
  readonly #data = buildBatch([{ value: new Uint8Array(100).fill(97) }])
  #next = 0
  bytes = 0

  constructor() {
    const image = imageOf()
    this.nodes = NODES.map((node) => new BenchNode(node, image))
    this.runUntilIdle()
  }

  /** Runs the nodes until no message is in flight. */
  runUntilIdle(): void {
    for (let busy = true; busy; ) {
      busy = false
      for (const node of this.nodes) {
        node.sync()
        for (const [to, bytes] of node.round()) {
          busy = true
          this.bytes += bytes.length
          this.nodes[to - 1]!.receive(bytes)
        }
      }
    }
  }

  produce(requests: number, records: number): void {
    for (let request = 0; request < requests; request++) {
      for (const node of this.nodes) node.nowMs += 1
      for (let i = 0; i < records; i++) this.nodes[0]!.append(this.#next++ % PARTITIONS, this.#data)
      this.runUntilIdle()
    }
  }

  check(): void {
    let committed = 0
    for (const { shell } of this.nodes[0]!.held) committed += shell.committedOffset
    const held = this.nodes.every((node) =>
      node.held.every(
        ({ shell }, p) =>
          shell.batches.length >= Math.floor(this.#next / PARTITIONS) + (p < this.#next % PARTITIONS ? 1 : 0)
      )
    )
    if (committed !== this.#next || !held) throw new Error(`${committed} of ${this.#next} records were committed`)
  }
}

const ROUNDS = 5
for (const records of [1, 8, 64]) {
  const trio = new Trio()
  const requests = 8_000 / records
  trio.produce(requests / 2, records)
  const costs: Array<number> = []
  const before = trio.bytes
  for (let round = 0; round < ROUNDS; round++) {
    const start = process.threadCpuUsage()
    trio.produce(requests, records)
    const { user, system } = process.threadCpuUsage(start)
    costs.push((user + system) / (requests * records))
  }
  trio.check()
  const bytes = (trio.bytes - before) / (ROUNDS * requests * records)
  console.log(
    `${String(records).padStart(3)} records per request, each for a different partition: ` +
      `${Math.min(...costs).toFixed(2)} µs and ${bytes.toFixed(0)} B on the wire per record, over all three ` +
      "nodes"
  )
}
