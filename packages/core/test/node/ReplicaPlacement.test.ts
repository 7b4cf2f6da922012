import { expect, it } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import type { ReplicaShell } from "../../src/node/HostedReplica.ts"
import { ReplicaPlacement } from "../../src/node/ReplicaPlacement.ts"
import { defaultReplicaOptions } from "../../src/replication/Assignment.ts"

const ignore = (): void => {}

it.each(["command", "snapshot"])("remembers a replica that has moved away, until a %s deletes its topic", (by) => {
  const topicId = "t".repeat(22)
  const partitions = [0, 1].map(() => ({ replicas: [1], isr: [1], leader: 1 }))
  const commands: ReadonlyArray<Command> = [
    { _tag: "RegisterNode", nodeId: 1, incarnation: 1, directoryId: "d1", endpoints: [], rack: null },
    { _tag: "CreateTopic", name: "t", topicId, internal: false, partitions, configs: [] }
  ]
  const image = commands.reduce((before, command) => replay(before, command, before.offset).image, emptyImage("c"))
  const markers = [{ epoch: 0, offset: 0, unclean: false }]
  const recovered = { markers, logStartOffset: 0, logEndOffset: 0, highWatermark: 0, promised: 0 }
  // The replicas get no input, so only `dropped` is called.
  const shell = { dropped: ignore } as unknown as ReplicaShell<never>
  const ports = { open: () => ({ shell, recovered }), opened: ignore, since: () => 0, created: ignore, dropped: ignore }
  const placement = new ReplicaPlacement<never, ReplicaShell<never>>(
    { node: 1, directoryId: "d1" },
    defaultReplicaOptions,
    ports,
    { forget: ignore } as never
  )
  const topic = image.topicById(topicId)!
  for (const partition of topic.partitions) placement.place(topic, partition, 2, false)
  placement.drop(topicId, 0, 3)
  placement.deleteMissing(image)
  expect([placement.hosted.size, placement.memory]).toEqual([1, 4])
  if (by === "snapshot") placement.deleteMissing(replay(image, { _tag: "DeleteTopic", topicId }, 3).image)
  else for (const partition of [0, 1]) placement.delete(topicId, partition, 4)
  expect([placement.hosted.size, placement.memory]).toEqual([0, 0])
})
