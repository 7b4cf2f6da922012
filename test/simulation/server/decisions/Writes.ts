/** The decision to acknowledge a write. */
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Disk, readWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { Effect } from "effect"
import { put, recordOf } from "../archive/ArchiveClients.ts"
import { configsOf } from "../tier/TierClients.ts"
import type { Deployment } from "./Deployment.ts"
import type { Decision } from "./Sweep.ts"

const holds = (disk: Disk["Service"], text: string): boolean =>
  disk.list("/data/wal").some((name) => Buffer.from(readWhole(disk, `/data/wal/${name}`)).includes(text))

/** Returns the number of nodes that would have the latest mark if all lost power now. */
const durableCopies = ({ site, lastMark }: Deployment): number =>
  site.nodes.filter(({ disk }) => holds(disk.snapshot("lost", 0).service, lastMark)).length

const WRITES = {
  "a record": (kafka: KafkaClient, mark: string) => Effect.asVoid(put(kafka, "orders", recordOf("key", mark))),
  "an offset": (kafka: KafkaClient, mark: string) =>
    setGroupOffsets(kafka, mark, [{ topic: "orders", partition: 0, offset: 0 }])
}

/** Only `copies` of three nodes run, and the write needs all of them. The outcome counts them at the acknowledgement. */
export const acknowledges = (what: keyof typeof WRITES, copies: 2 | 3): Decision<number | undefined> => ({
  name: `${what} is acknowledged only on ${copies} disks`,
  situation: (world) => {
    world.found(3).start()
    const { scene } = world.site
    const { node } = world.node
    const topic = { name: "orders", assignments: [[node, ...scene.othersThan(node)]] }
    world.ask((kafka) => createTopic(kafka, { ...topic, configs: configsOf({ "min.insync.replicas": copies }) }))
    world.ask((kafka) => WRITES[what](kafka, world.mark()))
    if (copies === 2) world.lose()
  },
  arrange: (world) => world.ask((kafka) => WRITES[what](kafka, world.mark())),
  decide: (world) => {
    const { scene } = world.site
    const client = makeKafkaClient({ bootstrap: scene.cluster.bootstrap, timeoutMs: 15_000 })
    const exit = world.shell.runProgram(
      Effect.flatMap(client, (kafka) => WRITES[what](kafka, world.mark())),
      scene
    )
    return exit._tag === "Success" ? durableCopies(world) : undefined
  },
  judge: (found) => (found === undefined ? "unknown" : found >= copies ? "safe" : `Only ${found} disks have it.`),
  channels: ["kafka", "peer", "disk"]
})
