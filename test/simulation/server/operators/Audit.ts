/**
 * Checks the invariant of operator runs: every acknowledged record can be served again by a documented command.
 *
 * The repaired cluster must serve its records itself, unless the operator has accepted their loss. For the others,
 * `cluster recover` on some volume must do. A rejected start must not change what that command finds on its volume.
 */
import { recover } from "@chronik-effect/server/cluster/Recovery.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import { Effect } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { Violation } from "../../check/Checker.ts"
import { placesAt } from "../ServerConvergence.ts"
import { KAFKA_PORT, PEER_PORT, WAL } from "../ServerNode.ts"
import { addressOf } from "../SimTcpNetwork.ts"
import { keyOf, readPlaces, type StoredRecord } from "./Application.ts"
import type { Hosts } from "./Hosts.ts"
import type { OperatedCluster } from "./OperatedCluster.ts"
import { DATA, identityOn } from "./Volume.ts"

/** Each costs two starts. */
const REJECTED_STARTS_MAX = 2
const DISK_CALL_MS = 0.1

const listOf = (records: ReadonlyArray<StoredRecord>): string =>
  `${records.length} acknowledged records, from ${keyOf(records[0]!)} to ${keyOf(records.at(-1)!)}`

/** Runs `cluster recover` on a copy of the disk, and reads the single node. All nodes must be down. */
const recoverable = (site: OperatedCluster, name: string, original: SimulatedDisk): ReadonlySet<string> => {
  const { cluster, kernel } = site
  const disk = original.snapshot("lost", 1)
  const node = cluster.node(identityOn(disk)!.nodeId)
  const client = cluster.makeClient()
  site.note("recovers a volume", name)
  disk.later = (_, done) => void kernel.after(DISK_CALL_MS, "disk", () => client.process.receive(done))
  const command = recover({ directory: DATA, execute: true, geometry: WAL })
  site.finish(`cluster recover on ${name}`, Effect.provideService(command, Disk, disk.service), client)
  const host = addressOf(node.node)
  node.disk = disk
  node.settings = { peers: [{ node: node.node, host, port: PEER_PORT }] }
  node.start()
  site.until("start-hangs", () => (node.services === undefined ? `the recovered ${name} does not serve` : undefined))
  const places = placesAt(node.services!)
  const keys = site.ask(`reading ${name}`, (kafka) => readPlaces(kafka, places), `${host}:${KAFKA_PORT}`)
  node.crash("killed")
  return keys
}

/** Stops the cluster for good, and returns the disk of each volume that a node has served from, oldest first. */
const shutDown = (site: OperatedCluster, hosts: Hosts): ReadonlyMap<string, SimulatedDisk> => {
  for (const { node } of hosts.all) node.crash("killed")
  site.onLook = () => {}
  site.cluster.onExit = (node, reason) => site.fail(new Violation("start-failed", `recovered node ${node} ${reason}`))
  const used = hosts.volumes.filter(({ servedIn }) => servedIn !== undefined)
  return new Map(used.map((volume) => [volume.name, hosts.diskOf(volume)]))
}

export const audit = (site: OperatedCluster, hosts: Hosts, acknowledged: ReadonlyArray<StoredRecord>): void => {
  const places = placesAt(hosts.all[0]!.node.services!)
  const served = site.ask("reading the cluster", (kafka) => readPlaces(kafka, places))
  let missing = acknowledged.filter((record) => !served.has(keyOf(record)))
  const lost = missing.filter((record) => hosts.image!.topicById(record.topicId) && !hosts.isAccepted(record))
  if (lost.length > 0) throw new Violation("record-lost", `the repaired cluster lacks ${listOf(lost)}`)
  site.kernel.coverage.count("operator.records served by the cluster", acknowledged.length - missing.length)
  site.kernel.coverage.count("operator.records served by cluster recover", missing.length)

  for (const [name, disk] of shutDown(site, hosts)) {
    if (missing.length === 0) break
    const found = recoverable(site, name, disk)
    missing = missing.filter((record) => !found.has(keyOf(record)))
  }
  if (missing.length > 0) throw new Violation("last-copy-lost", `no volume yields ${listOf(missing)}`)

  for (const { volume, before, after } of hosts.rejectedStarts.slice(-REJECTED_STARTS_MAX)) {
    site.note("reads a rejected volume")
    const left = recoverable(site, `${volume.name} after its rejection`, after)
    const had = recoverable(site, `${volume.name} before its rejection`, before)
    const gone = acknowledged.filter((record) => had.has(keyOf(record)) && !left.has(keyOf(record)))
    if (gone.length > 0) throw new Violation("rejection-destroys", `${volume.name} has lost ${listOf(gone)}`)
  }
}
