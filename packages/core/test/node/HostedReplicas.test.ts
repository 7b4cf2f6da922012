import { expect, it } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import type { ReplicaShell } from "../../src/node/HostedReplica.ts"
import { HostedReplicas } from "../../src/node/HostedReplicas.ts"
import { PROBES_MAX } from "../../src/node/ReplicaSender.ts"
import { defaultReplicaOptions } from "../../src/replication/Assignment.ts"

const PARTITIONS = 2 * PROBES_MAX + 10
const nobody = (): void => {}

const EMPTY_LOG: ReplicaShell<never> = {
  tailOffset: () => 0,
  read: () => ({ batches: [], bytes: 0 }),
  startState: () => undefined,
  write: nobody,
  committed: nobody,
  leads: nobody,
  epochCommitted: nobody,
  leftEpoch: nobody,
  confirmed: nobody,
  dropped: nobody
}

/** Node 1, which leads all partitions. `ask` makes it send node 2 an append request for one partition. */
const leaderOfAll = (ask: (partition: number) => void, reaches = () => true) => {
  const partitions = Array.from({ length: PARTITIONS }, () => ({ replicas: [1, 2], isr: [1, 2], leader: 1 }))
  const commands: ReadonlyArray<Command> = [
    { _tag: "RegisterNode", nodeId: 1, incarnation: 1, directoryId: "d1", endpoints: [], rack: null },
    { _tag: "RegisterNode", nodeId: 2, incarnation: 1, directoryId: "d2", endpoints: [], rack: null },
    { _tag: "CreateTopic", name: "t", topicId: "t".repeat(22), internal: false, partitions, configs: [] }
  ]
  const image = commands.reduce((before, command) => replay(before, command, before.offset + 1).image, emptyImage("c"))
  const markers = [{ epoch: 0, offset: 0, unclean: false }]
  const recovered = { markers, logStartOffset: 0, logEndOffset: 0, highWatermark: 0, promised: 0 }
  const hostedReplicas = new HostedReplicas<never, ReplicaShell<never>>(
    { node: 1, directoryId: "d1", incarnation: 1, nowMs: () => 0, send: nobody, cover: nobody },
    defaultReplicaOptions,
    {
      open: () => ({ shell: EMPTY_LOG, recovered }),
      opened: nobody,
      since: () => 0,
      created: nobody,
      dropped: nobody,
      send: (message) => ask(message._tag === "Frame" ? message.partition : -1),
      reaches,
      minInSync: () => 1
    },
    image
  )
  hostedReplicas.restored(image)
  return hostedReplicas
}

it("many leaders probe a peer in slices, each due immediately, until all are done", () => {
  const asked = new Set<number>()
  const hostedReplicas = leaderOfAll((partition) => asked.add(partition))
  const slices = Array.from({ length: 3 }, () => {
    hostedReplicas.pump()
    return [asked.size, hostedReplicas.nextDeadline()]
  })
  expect(slices).toEqual([
    [PROBES_MAX, 0],
    [2 * PROBES_MAX, 0],
    [PARTITIONS, defaultReplicaOptions.retryMs]
  ])
})

it("a disconnected peer costs no request or timer, and is probed each time that it connects", () => {
  let asked = 0
  let isConnected = false
  const hostedReplicas = leaderOfAll(
    () => asked++,
    () => isConnected
  )
  for (const times of [0, 1]) {
    isConnected = false
    hostedReplicas.senderTo(2).disconnected()
    hostedReplicas.pump()
    expect(asked).toBe(times * PARTITIONS)
    expect(hostedReplicas.nextDeadline()).toBeGreaterThanOrEqual(defaultReplicaOptions.retryMs)
    isConnected = true
    while (hostedReplicas.pump());
    expect(asked).toBe((times + 1) * PARTITIONS)
  }
})

it("a response between a peer's disconnects does not count for its next process", () => {
  const asked = new Set<number>()
  const hostedReplicas = leaderOfAll((partition) => asked.add(partition))
  while (hostedReplicas.pump());
  hostedReplicas.senderTo(2).disconnected()
  hostedReplicas.receive({
    _tag: "Acknowledgement",
    topicId: "t".repeat(22),
    partition: 0,
    from: { node: 2, directoryId: "d2" },
    to: { node: 1, directoryId: "d1" },
    epoch: 0,
    session: 0,
    verified: { epoch: 0, offset: 0 },
    highWatermark: 0,
    logStartOffset: 0
  })
  hostedReplicas.senderTo(2).disconnected()
  asked.clear()
  while (hostedReplicas.pump());
  expect(asked.size).toBe(PARTITIONS)
})

it("a new controller learns of an unfinished election from the first heartbeat, however many partitions are led", () => {
  const hostedReplicas = leaderOfAll(nobody)
  const partition = PARTITIONS - 1
  while (hostedReplicas.pump());
  hostedReplicas.promise("t".repeat(22), partition, 1, nobody)
  while (hostedReplicas.pump());
  // The controller that requested the promise gets a full report.
  for (let heartbeat = 0; heartbeat < 10; heartbeat++) hostedReplicas.reports()
  hostedReplicas.reportAll()
  expect(hostedReplicas.reports()).toContainEqual(
    expect.objectContaining({ partition, report: { _tag: "PromiseAhead", promised: 1 } })
  )
})
